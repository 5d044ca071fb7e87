// A recovered topic replaces the topic that has its name, on the broker of the test kit.
// Runs alone: it changes the free space that all brokers of the process see.
import { pathToFileURL } from 'node:url'
import { type Test, test } from 'tap'
import { deletedTopics } from '../../../../clients/operations/deleted-topics.ts'
import { Requests } from '../../../../clients/operations/replace/requests.ts'
import { restoreInPlace } from '../../../../clients/operations/replace/restore.ts'
import { forecastUndelete, undeleteOrReplace } from '../../../../clients/operations/replace/undelete.ts'
import { committedOffsets } from '../../../../clients/operations/requests/groups.ts'
import { storeJob } from '../../../../clients/operations/store/jobs.ts'
import { restoreTopic, setOffsets } from '../../../../clients/operations/store/restore.ts'
import { addPartitions, createEach, deleteEach } from '../../../../clients/operations/topics.ts'
import { queue } from '../../../../clients/queue/queue.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { partitionOfKey } from '../../../../protocol/records/partitioner.ts'
import { DiskSpace } from '../../../../storage/files/disk-space.ts'
import { brokerWith, run } from '../../../clients/commands/command-process.ts'
import { temporaryDirectory } from '../../../harness/directories.ts'
import { shows } from '../../../harness/shows.ts'
import { stockKafka } from '../../../harness/stock-kafkajs.ts'
import { until } from '../../../harness/waiting.ts'

const topic = 'orders'
const RESTORE = { topic, as: topic, acceptsLosses: false, keepsExpired: false }

async function setUp(t: Test, partitions = 1, settings = {}) {
  const { broker, remote } = await brokerWith(t, { [topic]: partitions }, { settings })
  return {
    broker,
    remote,
    async recreate(): Promise<void> {
      await deleteEach(remote, [topic])
      await createEach(remote, [{ name: topic, partitions: 1 }])
    },
    replace: (watch = {}) => undeleteOrReplace(remote, { name: topic, replaces: true }, watch),
    texts: async () => (await broker.records(topic)).map(each => each.text).join(''),
    commit: (groupId: string, offset: number) =>
      setOffsets(remote, { groupId, isShare: false, offsets: [{ topic, partition: 0, offset, metadata: '' }] }),
    offsetsOf: async (groupId: string) => (await committedOffsets(remote, groupId)).map(each => each.offset)
  }
}

const withStore = (t: Test) => setUp(t, 1, { 'moldau.remote.store': pathToFileURL(temporaryDirectory()).href })

function interruptedAtFirstCopy() {
  const controller = new AbortController()
  return { signal: controller.signal, onProgress: (text: string) => text.startsWith('appended') && controller.abort() }
}

test('each group continues at its first record without a commit', async t => {
  const { broker, remote, recreate, replace, texts, commit, offsetsOf } = await setUp(t)
  await broker.produce(topic, ['a', 'b', 'c'])
  await Promise.all([commit('current', 3), commit('stopped', 3), commit('behind', 1)])
  await recreate()
  await broker.produce(topic, ['d', 'e', 'f'])
  await Promise.all([commit('current', 2), commit('behind', 2), commit('new', 1)])
  await t.rejects(undeleteOrReplace(remote, { name: topic }), /add --replace/)
  shows(t, await replace(), { appended: 3, notes: [/group behind .* 2 later records a second time/] })
  t.equal(await texts(), 'abcdef')
  t.strictSame(await Promise.all(['current', 'stopped', 'behind', 'new'].map(offsetsOf)), [[5], [3], [1], [4]])
  shows(t, await deletedTopics(remote), [{ name: topic, isReplaced: true }])
  await t.rejects(replace(), /has been recovered already/)
})

test('a topic that was never written to is replaced without the option', async t => {
  const { broker, remote, recreate, texts } = await setUp(t)
  await broker.produce(topic, ['a'])
  await recreate()
  await undeleteOrReplace(remote, { name: topic })
  t.equal(await texts(), 'a')
})

test('keys return to their partitions, also those of a producer that knows the replaced topic', async t => {
  const { broker, recreate, replace } = await setUp(t, 3)
  await recreate()
  const keys = [...'abcdefgh']
  const producer = stockKafka(t, broker).producer({ transactionalId: 'shop' })
  await producer.connect()
  const write = async (): Promise<void> => {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: keys.map(key => ({ key, value: key })) })
    await transaction.commit()
  }
  await write()
  await replace()
  await write()
  const found = (await broker.records(topic)).map(each => `${each.text} ${each.partition}`)
  t.strictSame(found.sort(), [...keys, ...keys].map(key => `${key} ${partitionOfKey(key, 3)}`).sort())
})

test('a transactional producer continues its sequence, and its open transaction delays the replacement', async t => {
  const { broker, recreate, replace, texts, commit, offsetsOf } = await setUp(t)
  const producer = stockKafka(t, broker).producer({ transactionalId: 'shop' })
  await producer.connect()
  const begin = async (value: string) => {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value }] })
    return transaction
  }
  await (await begin('a')).commit()
  await broker.records(topic)
  await commit('current', 1)
  await recreate()
  await (await begin('x')).abort()
  await (await begin('b')).commit()
  await commit('current', 3)
  const open = await begin('c')
  let committed: Promise<void> | undefined
  const onProgress = (text: string): void => {
    if (text.includes('a transaction is open')) committed ??= open.commit()
  }
  await replace({ onProgress })
  await committed
  await (await begin('d')).commit()
  t.equal(await texts(), 'abcd')
  t.strictSame(await offsetsOf('current'), [3], 'a marker is no unread record')
})

test('sequence numbers from before the deletion do not make new records count as duplicates', async t => {
  const { remote, recreate, replace, texts } = await setUp(t)
  const write = (value: string) => {
    const record = { timestamp: Date.now(), key: null, value: Buffer.from(value) }
    const records = buildBatch({ records: [record], producerId: 7, producerEpoch: 0, baseSequence: 0 })
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    return remote.any(produce, { acks: -1, timeoutMs: 30_000, topicData }, { upTo: 12 })
  }
  await write('a')
  await recreate()
  await replace()
  await write('b')
  await write('b')
  t.equal(await texts(), 'ab')
})

test('an interrupted replacement leaves the topic in use, and continues without duplicates', async t => {
  const { broker, remote, recreate, replace, texts } = await setUp(t)
  await broker.produce(topic, ['a'])
  await recreate()
  await broker.produce(topic, ['b'])
  await t.rejects(replace(interruptedAtFirstCopy()), /interrupted; .* repeat the command/)
  await broker.produce(topic, ['c'])
  t.equal(await texts(), 'bc')
  await t.rejects(restoreInPlace(remote, { ...RESTORE, command: 'other', dropsUntil: null }), /unfinished replacement/)
  await replace()
  t.equal(await texts(), 'abc')
})

test('the brokers refuse an incomplete copy and an earlier run, and end the pause of a run that has died', async t => {
  const { broker, remote, recreate, replace, texts } = await setUp(t)
  await recreate()
  await broker.produce(topic, ['a'])
  await t.rejects(replace(interruptedAtFirstCopy()))
  const requests = new Requests(remote, { name: topic })
  const { staged, present, progress } = await requests.inspect()
  const presentId = present!.topicId
  await t.rejects(requests.send('pause', staged!.topicId, { presentId }), /another command/)
  await requests.send('claim', staged!.topicId, { progress: progress! })
  t.strictSame(await requests.send('pause', staged!.topicId, { presentId }), [1])
  await broker.produce(topic, ['b'])
  shows(t, await requests.send('replace', staged!.topicId, { presentId, ends: [1] }), { obstacle: /not all/ })
  t.equal(await texts(), 'ab')
})

test('a running queue worker gets each job once', async t => {
  const { broker, remote } = await withStore(t)
  await broker.produce(topic, ['a'])
  await storeJob(remote, { action: 'backup' })
  const atMs = Date.now()
  await broker.produce(topic, ['b'])
  let seen = ''
  for await (const job of queue(topic, { group: 'kitchen', bootstrap: broker.bootstrap })) {
    await job.accept()
    seen += job.text
    if (seen.length === 3) break
    if (seen !== 'ab') continue
    await restoreInPlace(remote, { ...RESTORE, atMs, command: '', dropsUntil: null })
    await broker.produce(topic, ['c'])
  }
  t.equal(seen, 'abc')
})

test('a running queue worker skips no job of the topic that was created in between', async t => {
  const { broker, recreate } = await setUp(t, 1, {
    'group.share.heartbeat.interval.ms': 300,
    'group.share.min.heartbeat.interval.ms': 300
  })
  await broker.produce(topic, ['a'])
  let seen = ''
  for await (const job of queue(topic, { group: 'kitchen', bootstrap: broker.bootstrap })) {
    await job.accept()
    seen += job.text
    if (seen !== 'a') break
    await recreate()
    await broker.produce(topic, ['b'])
  }
  t.equal(seen, 'ab')
})

test('a restore keeps a transaction that was open in the snapshot, and added partitions', async t => {
  const { broker, remote, texts } = await withStore(t)
  const producer = stockKafka(t, broker).producer({ transactionalId: 'shop' })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic, messages: [{ value: 'a' }] })
  await broker.produce(topic, ['b'])
  const { takenMs } = await storeJob(remote, { action: 'backup' })
  await transaction.commit()
  await addPartitions(remote, topic, 2)
  await broker.produce(topic, [{ value: 'c', partition: 1 }])
  await restoreInPlace(remote, { ...RESTORE, atMs: takenMs, command: '', dropsUntil: null })
  t.strictSame([...(await texts())].sort(), ['a', 'b', 'c'])
  shows(
    t,
    (await broker.records(topic)).find(each => each.text === 'c'),
    { partition: 1 }
  )
})

test('a restore joins later snapshots, and commits no transaction whose marker is lost', async t => {
  const { broker, remote, texts, commit, offsetsOf } = await withStore(t)
  const backUp = () => storeJob(remote, { action: 'backup' })
  const trim = () => run(broker, ['topic', 'trim', topic, '--before', 'end'])
  const producer = stockKafka(t, broker).producer({ transactionalId: 'shop' })
  await producer.connect()
  const begin = async (value: string) => {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value }] })
    return transaction
  }
  await broker.produce(topic, ['a', 'b'])
  await commit('billing', 0)
  const at = new Date((await backUp()).takenMs).toISOString()
  await commit('billing', 1)
  await broker.produce(topic, ['c'])
  const aborted = await begin('x')
  await backUp()
  await aborted.abort()
  await broker.records(topic)
  shows(t, await run(broker, ['restore', '--topic', topic, '--as', 'copy', '--dry-run']), {
    out: /1 offset from 3 on: those of transactions/
  })
  await trim()
  await (await begin('d')).commit()
  await commit('billing', 6)
  await backUp()
  await trim()
  const restore = ['restore', '--topic', topic, '--replace']
  shows(t, await run(broker, [...restore, '--dry-run']), {
    out: /^missing: .* 5 offsets from 0 on: deleted before this/m
  })
  const { out } = await run(broker, [...restore, '--at', at])
  shows(t, await run(broker, [...restore, '--at', at]), { code: 1, err: /has been replaced since that snapshot/ })
  t.match(out, /^reordered for group billing: partition 0 .* 5 offsets from 1 on/m)
  t.equal(await texts(), 'abcd')
  t.strictSame(await offsetsOf('billing'), [1])
})

test('the dry run of an undelete changes nothing, and names the records that a compacted topic refuses', async t => {
  const { broker, remote, recreate } = await setUp(t)
  await run(broker, ['config', 'set', `topic:${topic}`, 'cleanup.policy=compact'])
  await recreate()
  await broker.produce(topic, [{ key: 'k', value: 'a' }, 'b', 'c'])
  await t.rejects(forecastUndelete(remote, { name: topic }), /add --replace/)
  const { effects } = await forecastUndelete(remote, { name: topic, replaces: true })
  shows(t, effects[0], { kind: 'missing', records: { of: 'present', partition: 0, from: 1, to: 3 } })
  shows(t, await deletedTopics(remote), [{ name: topic }])
})

test('a restore passes over an unused topic of the name, and brings the offsets back', async t => {
  const { broker, remote, recreate, texts, commit, offsetsOf } = await withStore(t)
  await broker.produce(topic, ['a', 'b'])
  await commit('billing', 1)
  await storeJob(remote, { action: 'backup' })
  await recreate()
  await storeJob(remote, { action: 'backup' })
  await deleteEach(remote, [topic])
  await restoreTopic(remote, RESTORE)
  t.equal(await texts(), 'ab')
  t.strictSame(await offsetsOf('billing'), [1])
})

test('a restore that does not fit is refused, and one that runs out of space waits above the reserve', async t => {
  const { broker, remote, texts } = await withStore(t)
  await broker.produce(topic, ['a'])
  await storeJob(remote, { action: 'backup' })
  const spareBytes = t.intercept(DiskSpace.prototype, 'spareBytes', { value: 10 })
  const preview = await run(broker, ['restore', '--topic', topic, '--as', 'copy', '--dry-run'])
  shows(t, preview, { code: 1, err: /broker 1 needs about \d+ B for the records, and has 10 B to spare/ })
  const waits: string[] = []
  const restoring = restoreTopic(remote, { ...RESTORE, as: 'copy' }, { onWait: text => waits.push(text) })
  await until(() => waits.some(each => each.includes('too little free space')), 'the report of the leader')
  await broker.produce(topic, ['b'])
  t.equal(await texts(), 'ab')
  spareBytes.restore()
  await restoring
  shows(t, await broker.records('copy'), [{ text: 'a' }])
})
