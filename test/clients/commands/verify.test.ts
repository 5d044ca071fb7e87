// moldau topic verify and topic rebuild, on three brokers whose replicas the test makes different.
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { rebuildReplica } from '../../../clients/operations/replicas/rebuild.ts'
import { verifyReplicas } from '../../../clients/operations/replicas/verify.ts'
import { ofTopic } from '../../../clients/operations/requests/configs.ts'
import { buildMarker } from '../../../protocol/cluster/marker.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { baseOffset, partitionLeaderEpoch } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { emptyBatch } from '../../../protocol/records/empty-batch.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { Site } from '../../broker/features/backup/fixture.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { run } from './command-process.ts'

const PRODUCER = { producerId: 7, producerEpoch: 0 }

/** `key=value`, or `key` for a tombstone. */
function batchOf(text: string, header = {}): Buffer {
  const [key = null, value = null] = text.split('=').map(part => Buffer.from(part))
  return buildBatch({ ...header, records: [{ timestamp: Date.now(), key, value }] })
}

async function createTopic(site: Site, topic: string, brokerIds: number[], policy: string) {
  const assignments = [{ partitionIndex: 0, brokerIds }]
  const configs = [{ name: 'cleanup.policy', value: policy }]
  const topics = [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await site.remote.any(createTopics, { topics, timeoutMs: 30_000 })
  const place = { topic, partition: 0 }
  const servicesOf = (id: number) => site.all.find(services => services.nodeId === id)!
  const logOf = (id: number) => servicesOf(id).catalog.get(place)!
  const leader = () => servicesOf(brokerIds[0]!).partitions.locate(topic, null, 0).partition!
  await until(() => brokerIds.every(logOf) && leader() !== null, `${topic} is open`)
  return {
    logOf,
    verify: () => verifyReplicas(site.remote, [place], { bytesPerSecond: Number.POSITIVE_INFINITY }),
    /** The followers in `lacking` get an empty batch instead. */
    async append(batch: Buffer, lacking: number[] = []) {
      for (const log of lacking.map(logOf)) {
        const { appendAsFollower } = log
        log.appendAsFollower = (records, epoch) => {
          log.appendAsFollower = appendAsFollower
          const offset = baseOffset(records, 0)
          log.appendAsFollower(emptyBatch(offset, offset + 1, partitionLeaderEpoch(records, 0)), epoch)
        }
      }
      leader().append(batch)
      await until(() => leader().highWatermark === leader().logEndOffset, 'the batch is committed')
    }
  }
}

test('replicas are compared and rebuilt', async t => {
  const site = await Site.start(
    t,
    null,
    { 'replica.fetch.wait.max.ms': 20, 'log.cleaner.backoff.ms': 100, 'log.initial.task.delay.ms': 0 },
    3
  )

  await t.test('a leader with a deleted key is named, and the printed command rebuilds it', async t => {
    const { append, verify } = await createTopic(site, 'users', [1, 2, 3], 'compact')
    await append(batchOf('deleted=1'), [2, 3])
    await append(batchOf('kept=1'), [2])
    await append(batchOf('kept=2'))
    const { code, out } = await run(site.cluster, ['topic', 'verify'])
    t.equal(code, 1)
    t.match(out, 'users:0: broker 1 differs from brokers 2, 3\n  the record at offset 0 is only here\n')
    const command = /to rebuild it: moldau (.*)/.exec(out)![1]!
    shows(t, await run(site.cluster, command.split(' ')), { code: 0, out: 'rebuilt users:0 on broker 1\n' })
    t.strictSame((await verify()).differences, [])
  })

  await t.test('two replicas have no majority, and a rebuild respects min.insync.replicas', async t => {
    const { append, logOf } = await createTopic(site, 'pair', [1, 2], 'delete')
    await append(batchOf('a=1'), [2])
    const { out } = await run(site.cluster, ['topic', 'verify', 'pair', '-o', 'json'])
    const replica = { topic: 'pair', partition: 0, broker: 2 }
    const details = ['the record at offset 0 is missing here']
    const command = 'moldau topic rebuild pair:0 --broker 2'
    t.strictSame(JSON.parse(out).differences, [{ ...replica, reference: [1], hasMajority: false, details, command }])
    await site.set(ofTopic('pair'), { 'min.insync.replicas': '2' })
    await until(() => logOf(2).config.minInsyncReplicas === 2, 'the setting has arrived')
    await t.rejects(rebuildReplica(site.remote, replica), /moldau topic alter pair --set min.insync.replicas=1/)
    await t.rejects(rebuildReplica(site.remote, { ...replica, broker: 3 }), /has no replica/)
  })

  await t.test('damage to the only other replica is repaired before a rebuild', async t => {
    const { append, logOf } = await createTopic(site, 'fragile', [1, 2], 'delete')
    await site.set(ofTopic('fragile'), { 'min.insync.replicas': '1' })
    await until(() => logOf(2).config.minInsyncReplicas === 1, 'the setting has arrived')
    await append(batchOf('a=intact'))
    const { tail, writer, segments } = logOf(1).state
    await writer.flush()
    const { path } = segments.first.file
    writeFileSync(path, readFileSync(path, 'latin1').replace('intact', 'broken'), { encoding: 'latin1', flag: 'r+' })
    tail.dropBefore(1)
    await rebuildReplica(site.remote, { topic: 'fragile', partition: 0, broker: 2 })
    t.match(readFileSync(path, 'latin1'), 'intact')
  })

  await t.test('a missed marker leaves a transaction open, and later shows its aborted record', async t => {
    const { append, verify } = await createTopic(site, 'payments', [1, 2, 3], 'delete')
    const marker = (commits: boolean) => buildMarker({ ...PRODUCER, coordinatorEpoch: 0, commits }, Date.now())
    const found = async () => (await verify()).differences.map(({ broker, details }) => `${broker}: ${details}`)
    await append(batchOf('a=1', { ...PRODUCER, baseSequence: 0, transactional: true }))
    t.strictSame(await found(), [])
    await append(marker(false), [3])
    t.strictSame(await found(), ['3: the transaction at offset 0 is open only here'])
    await append(marker(true))
    t.strictSame(await found(), ['3: the record at offset 0 is only here'])
  })

  await t.test(
    'an earlier compaction is a note, and records that one replica has deleted early are a difference',
    async t => {
      const { append, verify, logOf } = await createTopic(site, 'former', [1, 2, 3], 'delete')
      await append(batchOf('a=1'), [2])
      await append(batchOf('a=2'))
      const { differences, notes } = await verify()
      t.strictSame([differences, notes.length], [[], 1])
      logOf(3).advanceLogStartOffset(1)
      shows(t, (await verify()).differences[0], { broker: 3, details: ['the offsets 0 to 0 are deleted only here'] })
    }
  )

  await t.test('compaction has removed the last records before an open transaction', async t => {
    const { append, verify, logOf } = await createTopic(site, 'accounts', [1, 2, 3], 'compact')
    const header = { ...PRODUCER, baseSequence: 0, transactional: true }
    await append(batchOf('aborted=1', header))
    await append(batchOf('open=1', { ...header, producerId: 8 }))
    await append(batchOf('aborted=2', { ...header, baseSequence: 1 }))
    await append(buildMarker({ ...PRODUCER, coordinatorEpoch: 0, commits: false }, Date.now()))
    const { state } = logOf(1)
    const uncompacted = state.segments.first
    roll(state, Date.now())
    await until(() => state.segments.first !== uncompacted, 'the first segment is compacted')
    const { partitions, differences, unchecked } = await verify()
    t.strictSame({ partitions, differences, unchecked }, { partitions: 1, differences: [], unchecked: [] })
  })

  await t.test('a stopped broker is not compared', async t => {
    const { verify } = await createTopic(site, 'empty', [1, 2, 3], 'delete')
    await site.cluster.kill(3)
    const isOut = () =>
      site.all.every(({ metadata }) => metadata.image.partition(site.idOf('empty'), 0)!.isr.length === 2)
    await until(isOut, 'broker 3 is out of sync')
    shows(t, await verify(), {
      partitions: 1,
      unchecked: [{ topic: 'empty', partition: 0, text: 'broker 3 is out of sync' }]
    })
  })
})
