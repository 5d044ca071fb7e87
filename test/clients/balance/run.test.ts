// Runs of balance and drain on three real brokers: stopping, continuing, and the settings that remain.
import { test } from 'tap'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { type Rebalanced, type RebalanceOptions, rebalance } from '../../../clients/balance/run.ts'
import { runStateOf, stopRun } from '../../../clients/balance/run-state.ts'
import { measureLoads } from '../../../clients/balance/survey.ts'
import { startCluster } from '../../../clients/index.ts'
import { parseAddresses } from '../../../clients/remote/addresses.ts'
import { alterSettings, ofTopic, settingsOf } from '../../../clients/remote/configs.ts'
import { reassign, reassignmentsOf } from '../../../clients/remote/reassignments.ts'
import { Remote, ResponseError } from '../../../clients/remote/remote.ts'
import { topicsOf } from '../../../clients/remote/topics.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { run } from '../commands/command-process.ts'

const THROTTLED = { name: 'leader.replication.throttled.replicas', value: '0:1' }
const NO_STATE = { runId: null, partitions: [], rate: Number.POSITIVE_INFINITY }

const cluster = await startCluster()
const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'test') })
let runs = 0

async function create(name: string, brokers: readonly number[]): Promise<void> {
  const assignments = brokers.map((id, partitionIndex) => ({ partitionIndex, brokerIds: [id] }))
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [THROTTLED] }]
  await remote.any(createTopics, { topics, timeoutMs: 10_000 })
}

async function write(index: number): Promise<void> {
  const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.alloc(1000) }] })
  const request = { acks: -1, timeoutMs: 10_000, topicData: [{ name: 'a', partitionData: [{ index, records }] }] }
  const { responses } = await remote.to(1, produce, request, { upTo: 12 })
  const errorCode = responses[0]?.partitionResponses[0]?.errorCode ?? -1
  if (errorCode !== 0) throw new ResponseError(errorCode, 'produce')
}

function start(more: Partial<RebalanceOptions> = {}): Promise<Rebalanced> {
  const options = { runId: `run-${runs++}`, rate: Number.POSITIVE_INFINITY, measureMs: 0 }
  return rebalance({ remote, clock: systemClock }, { goal: { kind: 'balance' }, ...options, ...more })
}

/** Resolves when the moves of a run have begun. They make no progress, because the rate is 0. */
function blocked(more: Partial<RebalanceOptions> = {}): Promise<{ ended: Promise<Rebalanced> }> {
  return new Promise(resolve => {
    const ended = start({ rate: 0, onProgress: () => resolve({ ended }), ...more })
  })
}

async function partitions() {
  return (await topicsOf(remote, null)).flatMap(each => each.partitions)
}

test('the load is what clients cause during the measurement', async t => {
  await create('a', [1, 1, 1])
  for (const index of [0, 1, 2]) await write(index)
  const after = (_: number, done: () => void) => {
    void write(1).then(done)
    return { cancel() {} }
  }
  const loads = await measureLoads({ remote, clock: { ...systemClock, after, monotonicMs: () => 0 } }, 1000)
  t.same([loads.get('a:0')?.load, loads.get('a:1')], [0, { bytesIn: 1070, load: 1070 + 16_384 }])
})

test('a preview, an interrupt and a stop leave no reassignment and no setting behind', async t => {
  t.match(await run(cluster, ['cluster', 'balance', '--dry-run', '--measure', '0s']), { code: 0, out: /2 moves/ })
  const interrupt = new AbortController()
  for (const end of [() => stopRun(remote), () => interrupt.abort()]) {
    const { ended } = await blocked({ signal: interrupt.signal })
    t.equal((await reassignmentsOf(remote)).length, 2)
    await end()
    t.equal((await ended).outcome, 'stopped')
    t.same([await reassignmentsOf(remote), await runStateOf(remote)], [[], NO_STATE])
  }
  t.equal(await stopRun(remote), null)
})

test('a second run takes over the moves of the first, and the throttle settings of the operator stay', async t => {
  const { ended } = await blocked()
  await t.rejects(start({ goal: { kind: 'balance', replicationFactor: 4 } }), /needs 4 replicas/)
  const second = await blocked()
  t.equal((await ended).outcome, 'taken over')
  await alterSettings(remote, { type: 'broker', name: '' }, [], ['moldau.balance.rate'])
  t.match(await second.ended, { outcome: 'done', plan: { resumed: { length: 2 } } })
  t.same((await partitions()).map(each => `${each.replicas}`).sort(), ['1', '2', '3'])
  t.same(await runStateOf(remote), NO_STATE)
  t.match(await settingsOf(remote, [ofTopic('a')], [THROTTLED.name]), [[THROTTLED]])
})

test('a drain also moves topics that are created while it runs', async t => {
  const { ended } = await blocked({ goal: { kind: 'drain', nodes: [2, 3] } })
  await create('late', [3])
  await alterSettings(remote, { type: 'broker', name: '' }, [], ['moldau.balance.rate'])
  await ended
  t.same(
    (await partitions()).flatMap(each => each.replicas),
    [1, 1, 1, 1]
  )
})

test('a higher replication factor is reached, and the planned leaders are elected', async t => {
  await start({ goal: { kind: 'balance', replicationFactor: 2 } })
  for (const { leader, replicas, isr } of await partitions()) t.same([leader, isr.length], [replicas[0], 2])
  t.equal(new Set((await partitions()).map(each => each.leader)).size, 3)
})

test('a dead node is removed only after the partitions that have no other replica were deleted', async t => {
  await create('single', [3])
  await create('foreign', [1])
  await cluster.node(3).stop()
  await reassign(remote, [{ topic: 'foreign', partition: 0, to: [3] }])
  await t.rejects(start(), /another tool is moving foreign:0/)
  await reassign(remote, [{ topic: 'foreign', partition: 0, to: null }])
  await t.rejects(start({ goal: { kind: 'drain', nodes: [3] } }), /without a leader cannot be moved: single:0/)
  t.same(await runStateOf(remote), NO_STATE)
  await run(cluster, ['topic', 'delete', 'single'])
  const removed = await run(cluster, ['cluster', 'drain', '3', '--remove', '--measure', '0s'])
  t.match(`${removed.out}${removed.err}`, /node 3 is no longer a voter\nnode 3 is unregistered/)
  t.equal((await cluster.records('a')).length, 4)
}).finally(async () => {
  remote.close()
  await cluster.stop()
})
