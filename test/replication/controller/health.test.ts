// Which broker the controller blames, for how long, and what that broker gives up.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Cause, LinkTiming, Timing } from '../../../protocol/health.ts'
import { decideBalance } from '../../../replication/controller/elections/leaders.ts'
import { findCauses, type Observed } from '../../../replication/controller/health/causes.ts'
import { DegradedBrokers } from '../../../replication/controller/health/degraded-brokers.ts'
import { decideDemotions } from '../../../replication/controller/health/demotions.ts'
import { decideAlterPartition } from '../../../replication/controller/partitions/alter-partition.ts'
import { shows } from '../../harness/shows.ts'
import { type ControllerState, electLeaderless, partition, run, withTopic } from './cluster.ts'

const QUICK: Timing = { waitMs: 0, lowMs: 1, medianMs: 2 }

interface Seen extends Partial<Observed> {
  readonly peakMs?: number
  /** Both in milliseconds per second. */
  readonly busy?: number
  readonly cpu?: number
  readonly disk?: Partial<Timing>
  readonly links?: Readonly<Record<number, Partial<LinkTiming>>>
}

/** The causes among brokers with the ids from 1 on, as in "2 cut-off 1,3". Broker 1 is the controller. */
function causesAmong(...brokers: readonly Seen[]): string[] {
  const ids = brokers.map((_, index) => index + 1)
  const observed = brokers.map(({ peakMs = 5, busy = 0, cpu = 0, disk = {}, links = {}, ...rest }, index): Observed => {
    const brokerId = index + 1
    const others = ids.filter(id => id !== brokerId)
    const report = {
      intervalMs: 500,
      busyMsPerSecond: busy,
      cpuMsPerSecond: cpu,
      peakMs: Math.max(peakMs, disk.waitMs ?? 0),
      disk: { ...QUICK, ...disk },
      links: others.map(id => ({ brokerId: id, overdueMs: 0, ...QUICK, ...links[id] }))
    }
    const usual = { rack: null, machine: null, overdueMs: 0, load: 0, isDegraded: false, isController: brokerId === 1 }
    return { brokerId, report, ...usual, ...rest }
  })
  return [...findCauses(observed, 1500)].map(([id, { cause, peers }]) => `${id} ${cause} ${peers}`.trim())
}

const HANGS = { waitMs: 1500 }
const slow = (ms: number) => ({ lowMs: ms, medianMs: ms })

test('a disk hangs or is slow only in comparison with the disks of the other brokers', async t => {
  t.strictSame(causesAmong({}, { disk: { waitMs: 1499 } }, {}), [])
  t.strictSame(causesAmong({}, { disk: HANGS }, {}), ['2 disk-hangs'])
  t.strictSame(causesAmong({}, { disk: HANGS }, { peakMs: 400 }), [], 'another broker has paused lately')
  t.strictSame(causesAmong({}, { disk: HANGS }, { overdueMs: 400 }), [], 'another broker may be pausing')
  t.strictSame(causesAmong({ disk: { waitMs: 60_000 } }), [], 'a single broker')
  t.strictSame(causesAmong({}, { disk: slow(200) }, {}), ['2 disk-slow'])
  t.strictSame(causesAmong({}, { disk: slow(99) }, {}), [])
  t.strictSame(causesAmong({}, { disk: slow(200) }, { disk: slow(50) }), [])
  t.strictSame(causesAmong({}, { disk: slow(60), isDegraded: true }, {}), ['2 disk-slow'], 'well only below half')
})

test('a starved broker is slow although some of its pings are nearly quick', async t => {
  const seen = (lowMs: number, usualMs: number) =>
    causesAmong({ links: { 2: { medianMs: usualMs }, 3: { lowMs, medianMs: 200 } } }, {}, {})
  t.strictSame([seen(50, 2), seen(5, 2), seen(50, 200)], [['3 slow 1'], [], []])
})

test('brokers on one machine or in one rack are compared with those elsewhere', async t => {
  const hung = { disk: HANGS }
  t.strictSame(causesAmong({}, {}, {}, {}, hung, hung, hung), [], 'the three replicas of a busy partition')
  const found = ['5 disk-hangs', '6 disk-hangs', '7 disk-hangs']
  for (const place of [{ machine: 'a' }, { rack: 'a' }]) {
    const there = { ...hung, ...place }
    t.strictSame(causesAmong({}, {}, {}, {}, there, there, there), found)
  }
})

test('bad links are blamed on the fewest brokers, or on none', async t => {
  const to = (id: number, timing: Partial<LinkTiming> = HANGS): Seen => ({ links: { [id]: timing } })
  t.strictSame(causesAmong(to(2), {}, to(2)), ['2 unreachable 1,3'])
  t.strictSame(causesAmong({}, { links: { 1: HANGS, 3: HANGS } }, {}), ['2 cut-off 1,3'])
  t.strictSame(causesAmong(to(2), { overdueMs: 1000 }, to(2)), ['2 silent 1,3'])
  t.strictSame(causesAmong({}, { overdueMs: 5000 }, {}), [], 'only its heartbeats are missing')
  const unpinged = to(2, { overdueMs: 1500 })
  t.strictSame(causesAmong(unpinged, { overdueMs: 1000 }, unpinged), ['2 cut-off 1,3'], 'it opens no connections')
  t.strictSame(causesAmong(to(2), to(1), {}), ['2 cut-off 1'], 'the controller stays')
  t.strictSame(causesAmong({}, { ...to(3), isDegraded: true }, to(2)), ['2 cut-off 3'], 'the choice is kept')
  t.strictSame(causesAmong(to(2), to(3), to(1)), [], 'no single broker accounts for them')
})

test('a broker that answers late is degraded, unless all do or its load explains it', async t => {
  const late: Seen = { links: { 2: slow(200) } }
  t.strictSame(causesAmong(late, {}, late), ['2 slow 1,3'])
  t.strictSame(causesAmong({ links: { 2: slow(200), 3: slow(50) } }, {}, late), [])
  t.strictSame(causesAmong(late, { load: 50_000_000 }, { ...late, load: 1_000_000 }), [])
})

test('a busy broker is slow only if another one uses more CPU time, and gets it much faster', async t => {
  const seen = (own: Seen, others: Seen): string => {
    const late = { ...others, links: { 2: slow(400) } }
    return causesAmong(late, own, late).join()
  }
  const atLimit = { busy: 1000, cpu: 200 }
  t.equal(seen(atLimit, { busy: 40, cpu: 50 }), '', 'a hot partition; the others may have the same limit')
  t.equal(seen(atLimit, { busy: 280, cpu: 210 }), '', 'the others are close to that limit')
  t.equal(seen(atLimit, {}), '', 'the others run an older release')
  t.equal(seen({ busy: 1000, cpu: 1000, peakMs: 300 }, { busy: 300, cpu: 2000 }), '', 'the others have busy threads')
  t.equal(seen(atLimit, { busy: 300, cpu: 300 }), '2 slow 1,3', 'starved')
  t.equal(seen({ busy: 300, cpu: 300 }, { busy: 40, cpu: 50 }), '2 slow 1,3', 'slow links')
  t.equal(seen({ busy: 900, cpu: 900 }, {}), '2 slow 1,3', 'slow links, and short turns')
  t.equal(seen({ ...atLimit, isDegraded: true }, {}), '2 slow 1,3', 'still slow without leaderships')
})

test('the long turns of a busy broker are no slow disk, and do not hide a freeze', async t => {
  const busy = { busy: 1000, cpu: 200 }
  const waiting = { links: { 2: { waitMs: 1500 } } }
  t.strictSame(causesAmong(waiting, { ...busy, peakMs: 800, overdueMs: 1500 }, waiting), ['2 silent 1,3'])
  t.strictSame(causesAmong({}, { ...busy, disk: slow(200), links: { 1: slow(60) } }, {}), [])
  t.strictSame(causesAmong({}, { ...busy, disk: slow(200) }, {}), ['2 disk-slow'])
  t.strictSame(causesAmong({}, { ...busy, disk: HANGS }, {}), ['2 disk-hangs'])
})

test('a ping to or from a busy broker has time for a new connection', async t => {
  const busy = { busy: 1000, cpu: 200, peakMs: 300 }
  t.strictSame(causesAmong({ links: { 2: { waitMs: 3000 } } }, busy, {}), [])
  t.strictSame(causesAmong({}, { ...busy, links: { 3: { waitMs: 3000 } } }, {}), [])
  t.strictSame(causesAmong({ links: { 2: { waitMs: 3600 } } }, busy, {}), ['2 unreachable 1'])
  const waiting = { ...busy, links: { 2: HANGS } }
  t.strictSame(causesAmong(waiting, { overdueMs: 1000 }, waiting), ['2 silent 1,3'], 'but not to a frozen one')
})

test('a new controller calls no broker slow before its first report', async t => {
  const late = { links: { 2: slow(400) } }
  t.strictSame(causesAmong(late, { report: null }, late), [])
})

function judged() {
  const degraded = new DegradedBrokers()
  const epochs = new Map([1, 2, 3].map(id => [id, id]))
  const live = new Map([1, 2, 3].map(id => [id, true]))
  const at = (nowMs: number, causes: Readonly<Record<number, Cause>> = {}): string[] => {
    const found = new Map(Object.entries(causes).map(([id, cause]) => [Number(id), { cause, peers: [] }]))
    const changes = degraded.judge({ nowMs, epochs, live, found, mayShrinkIsr: true })
    return changes.map(({ kind, degradation }) => `${degradation.brokerId} ${kind}`)
  }
  return { degraded, epochs, live, at }
}

test('a broker returns when it has been well for a time that doubles, and that is forgotten after ten minutes', async t => {
  const { at, degraded } = judged()
  let nowMs = 0
  const waitAfterFailure = (): number => {
    at(nowMs, { 2: 'silent' })
    at(nowMs)
    const waitMs = degraded.list(nowMs)[0]!.returnsInMs
    t.strictSame([at(nowMs + waitMs - 1), at(nowMs + waitMs)], [[], ['2 returned']])
    nowMs += waitMs
    return waitMs / 1000
  }
  t.strictSame(Array.from({ length: 7 }, waitAfterFailure), [5, 10, 20, 40, 80, 120, 120])
  nowMs += 600_000
  t.equal(waitAfterFailure(), 5)
})

test('the wait begins anew while the broker fails or is not heard, and ends with a restart', async t => {
  const { at, epochs, live } = judged()
  t.strictSame([at(0, { 2: 'silent' }), at(1000), at(5000, { 2: 'slow' }), at(6000)], [['2 degraded'], [], [], []])
  live.set(2, false)
  t.strictSame(at(11_000), [])
  epochs.set(2, 99)
  t.strictSame(at(11_001), ['2 returned'])
})

test('only one of three brokers is degraded, and one that is slow or waits makes room for one that fails', async t => {
  const { at } = judged()
  t.strictSame(at(0, { 2: 'disk-slow', 3: 'disk-slow' }), [])
  t.strictSame(at(1, { 2: 'disk-slow' }), ['2 degraded'])
  t.strictSame(at(2, { 2: 'disk-slow', 3: 'silent' }), ['2 returned', '3 degraded'])
  t.strictSame(at(3, { 1: 'disk-hangs', 3: 'silent' }), [])
  t.strictSame(at(4, { 1: 'disk-hangs' }), ['3 returned', '1 degraded'])
})

test('no broker returns early to make room for a slow one', async t => {
  const { at } = judged()
  at(0, { 2: 'silent' })
  t.strictSame([at(1000, { 3: 'slow' }), at(2000, { 3: 'disk-slow' })], [[], []])
  t.strictSame(at(6000, { 3: 'slow' }), ['2 returned', '3 degraded'])
})

test('a broker whose cut ends stays out of sync, unless it remains merely unreachable', async t => {
  const { at, degraded } = judged()
  at(0, { 2: 'cut-off' })
  at(4999, { 2: 'unreachable' })
  shows(t, degraded.list(4999)[0]!, { cause: 'cut-off', leavesIsr: true })
  at(5000, { 2: 'unreachable' })
  shows(t, degraded.list(5000)[0]!, { cause: 'unreachable', leavesIsr: false })
})

test('a new controller goes on with the waits of the previous one', async t => {
  const before = judged()
  before.at(0, { 2: 'silent' })
  before.at(1000)
  const { degraded, at } = judged()
  degraded.inherit(before.degraded.list(3000), 50_000)
  t.strictSame([at(52_999), at(53_000)], [[], ['2 returned']])
})

function withDegraded(on: ControllerState, id: number, leavesIsr = true): ControllerState {
  const rules = { ...on.rules, isDegraded: (each: number) => each === id }
  return { ...on, rules: { ...rules, isKeptOutOfIsr: each => leavesIsr && each === id } }
}

function demote(on: ControllerState): number {
  const records = decideDemotions(on.image, on.rules)
  run(on, { records, response: null })
  return records.length
}

function propose(on: ControllerState, newIsr: number[]): number | undefined {
  const { leader: brokerId, leaderEpoch, partitionEpoch } = partition(on)
  const asked = { partitionIndex: 0, leaderEpoch, partitionEpoch, leaderRecoveryState: 0, newIsr, newIsrWithEpochs: [] }
  const topics = [{ topicId: on.image.topicsByName.get('a')?.topicId ?? '', partitions: [asked] }]
  const brokerEpoch = on.image.brokers.get(brokerId)?.brokerEpoch ?? -1
  const response = run(on, decideAlterPartition(on.image, { brokerId, brokerEpoch, topics }, on.rules))
  return response.topics?.[0]?.partitions?.[0]?.errorCode
}

const ofThree = (minIsr: number, more = {}) =>
  withTopic([1, 2, 3], [1, 2, 3], { 'min.insync.replicas': String(minIsr), ...more })

test('a degraded broker stops leading, and leaves an in-sync set only down to its minimum', async t => {
  const on = withDegraded(ofThree(2), 1)
  t.strictSame([demote(on), demote(on)], [1, 0])
  shows(t, partition(on), { leader: 2, isr: [2, 3], elr: [] })
  const strict = withDegraded(ofThree(3), 1)
  demote(strict)
  shows(t, partition(strict), { leader: 2, isr: [1, 2, 3] })
  const unreachable = withDegraded(ofThree(2), 1, false)
  demote(unreachable)
  shows(t, partition(unreachable), { leader: 2, isr: [1, 2, 3] })
  t.strictSame(decideBalance(unreachable.image, unreachable.rules).records, [], 'the leadership does not move back')
})

test('the successor is a broker that the former leader reaches, if there is one', async t => {
  const successorWith = (...badPeers: number[]): number => {
    const on = withDegraded(ofThree(2), 1)
    demote({ ...on, rules: { ...on.rules, badPeersOf: id => (id === 1 ? badPeers : []) } })
    return partition(on).leader
  }
  t.strictSame([successorWith(2), successorWith(3), successorWith(2, 3)], [3, 2, 2])
})

test('a degraded broker keeps a partition for which no other replica is known to be complete', async t => {
  const on = withDegraded(ofThree(1, { 'unclean.leader.election.enable': 'true' }), 1)
  propose(on, [1])
  t.equal(demote(on), 0)
})

test('a degraded leader that has removed its followers hands over to an eligible one', async t => {
  const on = ofThree(2)
  propose(on, [1])
  const degraded = withDegraded(on, 1, false)
  demote(degraded)
  electLeaderless(degraded)
  shows(t, partition(on), { leader: 2, isr: [2], elr: [1, 3], leaderRecoveryState: 0 })
})

test('a degraded broker joins an in-sync set only if the set is too small without it', async t => {
  const on = withDegraded(ofThree(2), 1)
  demote(on)
  t.equal(propose(on, [2, 3, 1]), ErrorCode.INELIGIBLE_REPLICA)
  propose(on, [2])
  t.equal(propose(on, [2, 1]), ErrorCode.NONE)
  t.equal(demote(on), 0)
})
