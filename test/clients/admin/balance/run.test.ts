// Runs of balance and drain on three real brokers: stopping, continuing, and the settings that remain.
import { isDeepStrictEqual } from 'node:util'
import { test } from 'tap'
import { systemClock } from '../../../../broker/runtime/clock.ts'
import { Execution } from '../../../../clients/operations/balance/execution.ts'
import { type Rebalanced, type RebalanceOptions, rebalance } from '../../../../clients/operations/balance/run.ts'
import {
  addPartitions,
  beginRun,
  endRun,
  type RunState,
  runStateOf,
  stopRun
} from '../../../../clients/operations/balance/run-state.ts'
import { measureLoads } from '../../../../clients/operations/balance/survey.ts'
import { parseAddresses } from '../../../../clients/operations/requests/addresses.ts'
import { ALL_BROKERS, alterSettings, ofTopic, settingsOf } from '../../../../clients/operations/requests/configs.ts'
import { reassign, reassignmentsOf } from '../../../../clients/operations/requests/reassignments.ts'
import { Remote, ResponseError } from '../../../../clients/operations/requests/remote.ts'
import { topicsOf } from '../../../../clients/operations/requests/topics.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { startCluster } from '../../../harness/brokers.ts'
import { shows } from '../../../harness/shows.ts'
import { eventually, until } from '../../../harness/waiting.ts'
import { run } from '../../commands/command-process.ts'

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

/** A broker can answer with the old settings until it has read the controller's change. */
async function untilState(expected: RunState): Promise<void> {
  await eventually(
    () => runStateOf(remote),
    state => isDeepStrictEqual(state, expected)
  )
}

async function partitions() {
  return (await topicsOf(remote, null)).flatMap(each => each.partitions)
}

test('the load that a balance run measures equals the client traffic in the measurement period', async t => {
  await create('a', [1, 1, 1])
  for (const index of [0, 1, 2]) await write(index)
  const after = (_: number, done: () => void) => {
    void write(1).then(done)
    return { cancel() {} }
  }
  const loads = await measureLoads({ remote, clock: { ...systemClock, after, monotonicMs: () => 0 } }, 1000)
  t.strictSame([loads.get('a:0')?.load, loads.get('a:1')], [0, { bytesIn: 1070, load: 1070 + 16_384 }])
})

test('cluster balance leaves no reassignment or setting behind after a dry run, an interrupt or a stop', async t => {
  shows(t, await run(cluster, ['cluster', 'balance', '--dry-run', '--measure', '0s']), { code: 0, out: /2 moves/ })
  const interrupt = new AbortController()
  for (const end of [() => stopRun(remote), () => interrupt.abort()]) {
    const { ended } = await blocked({ signal: interrupt.signal })
    t.equal((await reassignmentsOf(remote)).length, 2)
    await end()
    t.equal((await ended).outcome, 'stopped')
    t.strictSame(await reassignmentsOf(remote), [])
    await untilState(NO_STATE)
  }
  t.equal(await stopRun(remote), null)
})

test("a second balance run takes over the first run's moves, and keeps the operator's throttle settings", async t => {
  const { ended } = await blocked()
  await t.rejects(start({ goal: { kind: 'balance', replicationFactor: 4 } }), /needs 4 replicas/)
  const second = await blocked()
  t.equal((await ended).outcome, 'taken over')
  await alterSettings(remote, { type: 'broker', name: '' }, [], ['moldau.balance.rate'])
  shows(t, await second.ended, { outcome: 'done', plan: { resumed: { length: 2 } } })
  t.strictSame((await partitions()).map(each => `${each.replicas}`).sort(), ['1', '2', '3'])
  await untilState(NO_STATE)
  shows(t, await settingsOf(remote, [ofTopic('a')], [THROTTLED.name]), [[THROTTLED]])
})

test('an earlier balance run neither overwrites nor removes the stored state of a later run', async t => {
  await beginRun(remote, 'later', 5)
  await addPartitions(remote, ['a:0'])
  await addPartitions(remote, ['a:1'])
  await untilState({ runId: 'later', partitions: ['a:0', 'a:1'], rate: 5 })
  t.equal(await endRun(remote, { runId: 'earlier' }), null)
  t.strictSame(await runStateOf(remote), { runId: 'later', partitions: ['a:0', 'a:1'], rate: 5 })
  await stopRun(remote)
})

test("without a run, --stop leaves the controller's copies and the operator's rate", async t => {
  const [{ replicas: from } = { replicas: [] }] = await partitions()
  const state = { runId: null, partitions: ['a:0'], rate: 0 }
  await alterSettings(remote, ALL_BROKERS, [{ name: 'moldau.balance.rate', value: '0' }], [])
  await addPartitions(remote, ['a:0'])
  await untilState(state)
  await reassign(remote, [{ topic: 'a', partition: 0, to: [1, 2, 3] }])
  shows(t, await run(cluster, ['cluster', 'balance', '--stop']), {
    code: 0,
    out: /^no balance, drain or replace is running\nthe controller continues to add replicas to 1 partition;/
  })
  t.strictSame([await runStateOf(remote), (await reassignmentsOf(remote)).length], [state, 1])
  await endRun(remote, { runId: null })
  await untilState(NO_STATE)
  await until(async () => isDeepStrictEqual((await partitions())[0]?.replicas, from))
})

test('a move is skipped if the replicas of its partition changed after planning', async t => {
  const before = await partitions()
  const move = { topic: 'a', partition: 0, leader: 1, bytes: 0, bytesIn: 0, from: [1, 2], to: [2, 3] }
  const execution = new Execution({ remote, clock: systemClock }, [move], [], true)
  await execution.advance(0, [])
  t.strictSame([execution.hasSkipped, execution.isDone, await partitions()], [true, true, before])
})

test('stopping a drain restores the previous value of cordoned.log.dirs', async t => {
  const broker = { type: 'broker', name: '2' } as const
  const own = { name: 'cordoned.log.dirs', value: '' }
  await alterSettings(remote, broker, [own], [])
  const { ended } = await blocked({ goal: { kind: 'drain', nodes: [2] } })
  t.equal((await settingsOf(remote, [broker], [own.name]))[0]?.[0]?.value, '*')
  await stopRun(remote)
  await ended
  shows(t, await settingsOf(remote, [broker], [own.name]), [[{ value: /^$/, isSetHere: true }]])
})

test('drained brokers get no replicas until the operator uncordons them', async t => {
  const { ended } = await blocked({ goal: { kind: 'drain', nodes: [2, 3] } })
  await alterSettings(remote, ALL_BROKERS, [], ['moldau.balance.rate'])
  t.strictSame((await ended).cordoned.toSorted(), [2, 3])
  const late = { name: 'late', numPartitions: 3, replicationFactor: 1, assignments: [], configs: [] }
  await remote.any(createTopics, { topics: [late], timeoutMs: 10_000 })
  await start()
  t.strictSame(
    (await partitions()).flatMap(each => each.replicas),
    [1, 1, 1, 1, 1, 1]
  )
  for (const name of ['2', '3']) await alterSettings(remote, { type: 'broker', name }, [], ['cordoned.log.dirs'])
  // The controller learns of the change with the next heartbeats.
  const probe = { topics: [{ ...late, name: 'probe', replicationFactor: 3 }], timeoutMs: 10_000, validateOnly: true }
  await until(async () => (await remote.any(createTopics, probe)).topics[0]?.errorCode === 0)
})

test('a balance run raises the replication factor, and elects the planned leaders', async t => {
  await start({ goal: { kind: 'balance', replicationFactor: 2 } })
  for (const { leader, replicas, isr } of await partitions()) t.strictSame([leader, isr.length], [replicas[0], 2])
  t.equal(new Set((await partitions()).map(each => each.leader)).size, 3)
})

test('if too few in-sync replicas block a move, the progress report names the stopped broker', async t => {
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 3] }]
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  const topics = [{ name: 'pair', numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await remote.any(createTopics, { topics, timeoutMs: 10_000 })
  await create('single', [3])
  await create('foreign', [1])
  await cluster.node(3).stop()
  const move = { topic: 'pair', partition: 0, leader: 1, bytes: 0, bytesIn: 0, from: [1, 3], to: [2, 3] }
  const execution = new Execution({ remote, clock: systemClock }, [move], [], true)
  await beginRun(remote, 'blocked', Number.POSITIVE_INFINITY)
  await execution.advance(0, [])
  await until(async () => (await topicsOf(remote, ['pair']))[0]?.partitions[0]?.isr.includes(2))
  t.strictSame((await execution.progress()).missing, [3])
  t.equal(await stopRun(remote), 1)
})

test('a dead node cannot be removed while it has the only replica of a partition', async t => {
  await reassign(remote, [{ topic: 'foreign', partition: 0, to: [3] }])
  await t.rejects(start(), /another tool is moving foreign:0/)
  await reassign(remote, [{ topic: 'foreign', partition: 0, to: null }])
  await t.rejects(start({ goal: { kind: 'drain', nodes: [3] } }), /without a leader cannot be moved: single:0/)
  await untilState(NO_STATE)
  // The command does not wait for an earlier move that keeps the replica on that node.
  await beginRun(remote, 'earlier', Number.POSITIVE_INFINITY)
  await addPartitions(remote, ['single:0'])
  await reassign(remote, [{ topic: 'single', partition: 0, to: [3, 2] }])
  await untilState({ ...NO_STATE, runId: 'earlier', partitions: ['single:0'] })
  await t.rejects(start({ goal: { kind: 'drain', nodes: [3] } }), /without a leader cannot be moved: single:0/)
  await run(cluster, ['topic', 'delete', 'single'])
  const removed = await run(cluster, ['cluster', 'drain', '3', '--remove', '--measure', '0s'])
  t.match(`${removed.out}${removed.err}`, /node 3 is no longer a voter\nnode 3 is unregistered/)
  t.match(removed.err, /this leaves 2 voters/)
  t.equal((await cluster.records('a')).length, 4)
}).finally(async () => {
  remote.close()
  await cluster.stop()
})
