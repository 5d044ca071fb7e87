// Idempotent batches of kafkajs whose sequence numbers do not follow the last ones.
import { test } from 'tap'
import {
  actionFor,
  GAP_MS,
  hasSameRecords,
  type NewBatch
} from '../../../../broker/features/kafkajs/failover/sequence-rules.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { byForm } from '../../../form.ts'
import { until } from '../../../harness/waiting.ts'
import { Brokers, SPREAD, write } from './fixture.ts'
import { Scene, TOPIC } from './simulated.ts'

const NOW_MS = 1_800_000_000_000
const KILLS = byForm({ short: 3, long: 12 })
const STALL_MS = 400
const ASK_AGAIN = [ErrorCode.REQUEST_TIMED_OUT, -1]
const numbered = (baseSequence: number, more = {}) => ({ producerId: 7, producerEpoch: 0, baseSequence, ...more })

test('a retry has the same keys, values and headers, and may have a later time of its send', async t => {
  const record = { timestamp: NOW_MS - 500, key: Buffer.from('k'), value: Buffer.from('v') }
  const batchOf = (changes: object[]) => buildBatch({ records: changes.map(each => ({ ...record, ...each })) })
  const isRetry = (stored: object[], sent: object[]) => hasSameRecords(batchOf(stored), batchOf(sent), NOW_MS)
  const now = { timestamp: NOW_MS }
  t.ok(isRetry([{}, {}], [now, now]))
  t.ok(isRetry([{ timestamp: 5 }, {}], [{ timestamp: 5 }, now]))
  for (const change of [{ key: null }, { value: Buffer.from('w') }, { headers: [{ key: 'h', value: null }] }])
    t.notOk(isRetry([{}, {}], [{}, change]), JSON.stringify(change))
  t.notOk(isRetry([{}], [{}, {}]), 'compaction has removed a record')
  t.notOk(isRetry([now], [{}]), 'an earlier time')
  t.notOk(isRetry([{ timestamp: 5 }], [{ timestamp: 6 }]), 'times of events')
  t.ok(isRetry([{}, {}], [now, { timestamp: NOW_MS + 1 }]), 'the clock is read for each record')
})

test('a new batch is appended unless it may be delayed or early', async t => {
  const actionOf = (batch: Partial<NewBatch>, sequences = [4, 5]) => {
    const known = sequences.map(lastSequence => ({ lastSequence, lastOffset: 0, offsetDelta: 0, timestamp: NOW_MS }))
    const route = { id: 2, isForwarded: false }
    const usual = {
      sequence: 5,
      timestamp: NOW_MS,
      route,
      lastRoute: route,
      refusedForMs: 0,
      isOfEndedTransaction: false
    }
    return actionFor({ ...usual, ...batch }, known)
  }
  t.equal(actionOf({}), 'append')
  t.equal(actionOf({ lastRoute: undefined }), 'append')
  t.equal(actionOf({ lastRoute: { id: 1, isForwarded: false } }), 'append')
  t.equal(actionOf({ lastRoute: { id: 3, isForwarded: true } }), 'append')
  const routes = [{ route: { id: 1, isForwarded: false } }, { route: { id: 3, isForwarded: true } }]
  for (const delayed of [...routes, { timestamp: NOW_MS - 1 }, { sequence: 3 }, { isOfEndedTransaction: true }])
    t.strictSame([actionOf(delayed), actionOf({ ...delayed, refusedForMs: 240 })], ['ask-again', 'append'])
  t.equal(actionOf({ sequence: 7, refusedForMs: GAP_MS - 1 }), 'await-gap')
  t.equal(actionOf({ sequence: 7, refusedForMs: GAP_MS }), 'append')
  t.equal(actionOf({ sequence: 1 }, [2 ** 31 - 1]), 'await-gap')
  t.equal(actionOf({ sequence: 2 ** 31 - 1 }, [2 ** 31 - 1, 0]), 'append')
})

test('reused sequence numbers on three brokers', async t => {
  const brokers = await Brokers.start(t)
  const leaderOfNew = async (topic: string, replicas = [1, 2, 3]) => {
    await brokers.create(topic, [replicas])
    return await brokers.open(1)
  }

  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
    await t.test(`a new leader stores other records, and no retry, with the codec ${compression}`, async t => {
      const padding = compression === 'gzip' ? ' '.repeat(2_000_000) : ''
      const batch = numbered(0, { compression })
      await write(await leaderOfNew(compression), compression, `${padding}a`, batch)
      await brokers.move(compression, [2, 3, 1])
      const leader = await brokers.open(2)
      for (const [value, offset] of [
        ['a', 0],
        ['b', 1],
        ['b', 1],
        ['a', 0]
      ] as const)
        t.strictSame(await write(leader, compression, padding + value, batch), [0, offset])
      t.strictSame(await write(leader, compression, 'c', numbered(1)), [0, 2])
    })
  }

  await t.test('other clients get the responses of Apache Kafka', async t => {
    const leader = await leaderOfNew('java')
    const send = (value: string, sequence: number) => write(leader, 'java', value, numbered(sequence, { version: 9 }))
    await send('a', 0)
    t.strictSame(await send('b', 0), [0, 0])
    t.strictSame(await send('c', 2), [ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, -1])
  })

  await t.test('a request on an abandoned connection is not stored behind later ones', async t => {
    const abandoned = await leaderOfNew('delayed')
    await write(abandoned, 'delayed', 'a', numbered(0))
    const current = await brokers.open(1)
    await write(current, 'delayed', 'c', numbered(1))
    t.strictSame(await write(abandoned, 'delayed', 'b', numbered(1)), ASK_AGAIN)
    t.strictSame(await write(await brokers.open(2), 'delayed', 'b', numbered(1)), ASK_AGAIN)
    t.strictSame(await brokers.values('delayed'), ['a', 'c'])
  })

  await t.test('a gap that stays does not stop the producer, and batches in order cost no read', async t => {
    await brokers.create('gap', [[1]])
    // After a stall, a request may be older than the time at which the broker has accepted its connection.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS)
    const leader = await brokers.open(1)
    const reads = t.capture(brokers.services(1).partitions.locate('gap', null, 0).partition!.log, 'read')
    for (const [offset, sequence] of [0, 5, 6].entries())
      t.strictSame(await write(leader, 'gap', 'a', numbered(sequence)), [0, offset])
    t.equal(reads().length, 0)
  })

  await t.test('a restarted leader compares with its files', async t => {
    await write(await leaderOfNew('restart', [1]), 'restart', 'a', numbered(0))
    await brokers.cluster.kill(1)
    await brokers.cluster.restart(1)
    await until(() => brokers.services(1).partitions.locate('restart', null, 0).partition, 'the leader')
    const leader = await brokers.open(1)
    t.strictSame(await write(leader, 'restart', 'a', numbered(0)), [0, 0])
    t.strictSame(await write(leader, 'restart', 'b', numbered(0)), [0, 1])
  })
})

for (const size of [1, 10]) {
  test(`idempotent producers with concurrent sends of ${size} records continue after simulated kills`, t =>
    Scene.play(1, SPREAD, async scene => {
      for (let kills = 0; kills < KILLS; kills++) {
        for (let n = 0; n < 3; n++) await scene.send({ idempotent: true, lanes: 3, everyMs: 1, size, count: 25 })
        await scene.world.run(40)
        scene.world.node((kills % 3) + 1).kill()
        await scene.world.run(8000)
        await scene.world.start()
        await scene.world.run(5000)
      }
      const reader = await scene.read(scene.groupAt(1))
      await scene.finish()
      t.strictSame(scene.rejections, [])
      t.equal(scene.acknowledged.size, KILLS * 3 * 3 * 25 * size)
      if (size === 1)
        t.strictSame(
          [...scene.acknowledged.keys()].filter(each => !reader.handled.has(each)),
          []
        )
    }))
}

test('the attempts of an awaited send that have waited in a hung broker are stored once', t =>
  Scene.play(1, [[1, 2, 3]], async scene => {
    await scene.send({ idempotent: true, count: 20 })
    await scene.world.run(1000)
    scene.world.node(1).pause()
    await scene.world.run(130_000)
    scene.world.node(1).resume()
    await scene.world.run(15_000)
    const [end] = await scene.until(scene.kafka().admin().fetchTopicOffsets(TOPIC))
    t.strictSame([scene.acknowledged.size, end?.high], [20, '20'])
  }))
