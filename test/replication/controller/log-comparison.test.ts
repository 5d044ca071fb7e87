// Which replica leads a partition that has no leader, and how long the election waits for answers.
import { test } from 'tap'
import {
  ANSWERS_MS,
  type LogDetails,
  type LogEnd,
  UNREADABLE
} from '../../../replication/controller/elections/best-log.ts'
import {
  type ComparedReplica,
  chooseLeader,
  comparisonWaitMs,
  hasTwoSoundCandidates,
  RECOVERY_MS,
  SECOND_LOG_MS
} from '../../../replication/controller/elections/log-comparison.ts'

type Replica = Omit<ComparedReplica, 'brokerId'>

/** Each digit is the leader epoch of one record. */
function log(records: string, more: Partial<LogDetails> = {}): LogEnd {
  const epochs = [...new Set(records)].map(digit => ({ epoch: Number(digit), startOffset: records.indexOf(digit) }))
  const details = { startOffset: 0, highWatermark: 0, epochs, wasInSync: false, isDamaged: false, ...more }
  return { lastEpoch: details.epochs.at(-1)?.epoch ?? -1, endOffset: records.length, details }
}

const candidate = (answer?: LogEnd): Replica => ({
  isCandidate: true,
  status: 'running',
  isDegraded: false,
  log: answer
})
const other = (answer?: LogEnd): Replica => ({ ...candidate(answer), isCandidate: false })
const degraded = (replica: Replica): Replica => ({ ...replica, isDegraded: true })
const absent = (replica: Replica): Replica => ({ ...replica, status: 'absent' })
const numbered = (replicas: Replica[]) => replicas.map((replica, index) => ({ ...replica, brokerId: index + 1 }))

const SHORT = candidate(log('11'))
const KEPT_RUNNING = candidate(log('11', { wasInSync: true }))

test('the best candidate leads, unless another log is proven to have all that it has committed', async t => {
  const cases: [what: string, replicas: Replica[], leader: number | undefined][] = [
    ['equal logs', [SHORT, SHORT], 1],
    ['a longer candidate', [SHORT, candidate(log('111'))], 2],
    ['a candidate with a later epoch', [candidate(log('111')), candidate(log('12'))], 2],
    ['a candidate that has deleted records', [SHORT, candidate(log('11', { startOffset: 1 }))], 2],
    ['a candidate without damage', [candidate(log('11', { isDamaged: true })), SHORT], 2],
    ['a candidate that reports only its end', [SHORT, candidate({ lastEpoch: -1, endOffset: 3 })], 2],
    ['another log continues the candidate', [SHORT, other(log('112'))], 2],
    ['an empty candidate', [candidate(log('')), other(log('1'))], 2],
    ['a former leader with uncommitted records', [SHORT, other(log('122', { highWatermark: 1 }))], 1],
    ['a former leader that never had the last epoch', [candidate(log('12')), other(log('113'))], 1],
    ['another log has committed different records', [SHORT, other(log('122', { highWatermark: 2 }))], 2],
    [
      'retention has passed the candidate',
      [SHORT, other(log('111', { startOffset: 3, highWatermark: 3, epochs: [] }))],
      2
    ],
    ['the longer log has missed a deletion', [candidate(log('11', { startOffset: 1 })), other(log('111'))], 1],
    ['a shorter log has a wrong last epoch', [candidate(log('1111')), other(log('13', { highWatermark: 2 }))], 1],
    ['the longer log is damaged', [SHORT, other(log('111', { isDamaged: true }))], 1],
    ['a candidate has kept running', [candidate(log('111')), KEPT_RUNNING], 2],
    ['a degraded broker is not needed', [degraded(KEPT_RUNNING), SHORT, SHORT], 2],
    ['a degraded broker is needed', [degraded(candidate(log('111'))), SHORT], 1],
    ['the only candidate does not answer', [other(log('1')), candidate()], 2],
    ['the only candidate is absent', [other(log('111')), absent(SHORT)], undefined],
    [
      'the only candidate is unreadable',
      [other(log('1')), candidate({ lastEpoch: -1, endOffset: UNREADABLE })],
      undefined
    ]
  ]
  for (const [what, replicas, leader] of cases) t.equal(chooseLeader(numbered(replicas))?.leader, leader, what)
})

test('a choice is in doubt if a log was not seen, or a later one was passed over', async t => {
  const isInDoubt = (...replicas: Replica[]) => chooseLeader(numbered(replicas))?.isInDoubt
  t.equal(isInDoubt(SHORT, other(log('1'))), false)
  t.equal(isInDoubt(KEPT_RUNNING, absent(candidate())), false)
  t.equal(isInDoubt(SHORT, SHORT, absent(other())), true)
  t.equal(isInDoubt(SHORT, other(log('12'))), true)
})

test('the wait is longest when one disk would decide alone', async t => {
  const waitMs = (...replicas: Replica[]) => comparisonWaitMs(numbered(replicas))
  t.equal(waitMs(SHORT, other(log(''))), 0)
  t.equal(waitMs(KEPT_RUNNING, candidate()), 0)
  t.equal(waitMs(degraded(KEPT_RUNNING), absent(candidate())), 0)
  t.equal(waitMs(degraded(KEPT_RUNNING), candidate()), ANSWERS_MS)
  t.equal(waitMs(SHORT, SHORT, absent(candidate())), ANSWERS_MS)
  t.equal(waitMs(SHORT, absent(other())), ANSWERS_MS)
  t.equal(waitMs(SHORT, absent(candidate())), SECOND_LOG_MS)
  t.equal(waitMs(SHORT, other(log('1')), { ...candidate(), status: 'starting' }), RECOVERY_MS)
  t.equal(waitMs(SHORT, { ...other(), status: 'starting' }), RECOVERY_MS)
})

test('a loss needs two bad disks only if two intact candidates were compared', async t => {
  const isSecond = (replica: Replica) => hasTwoSoundCandidates(numbered([SHORT, replica, absent(candidate())]))
  t.equal(isSecond(candidate(log('111'))), true)
  t.equal(isSecond(other(log('11'))), false)
  t.equal(isSecond(candidate(log('11', { isDamaged: true }))), false)
  t.equal(isSecond(candidate(log('111', { highWatermark: 3 }))), false)
})
