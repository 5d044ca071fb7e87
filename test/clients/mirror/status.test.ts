// The status of a mirror from the reports of its brokers, and what `moldau doctor` and the metrics make of them.
import { test } from 'tap'
import { mirrorPieces } from '../../../broker/metrics/mirrors.ts'
import { mirrorFindings } from '../../../clients/operations/checks/mirrors.ts'
import { type MirrorStatus, statusOf } from '../../../clients/operations/mirror/status.ts'
import { troublesOf, troubleText } from '../../../clients/operations/mirror/troubles.ts'
import type { MirrorReport } from '../../../protocol/calls/mirror.ts'
import { shows } from '../../harness/shows.ts'
import { type Changes, GROUP_ROUND, MIRROR, PAUSED, ROUND, reportOf, stopped, surveyOf } from './reports.ts'

const status = (first?: Changes, second?: Changes): MirrorStatus => statusOf(surveyOf(first, second), 'old')!

test('lags in records are added up, and the longest time counts', async t => {
  const found = status(
    { partition: { sourceEndOffset: 15, lagMs: 300 }, groupRound: { ...GROUP_ROUND, ageMs: 7, notes: ['n'] } },
    { partition: { sourceEndOffset: 12, lagMs: 900 }, groupRound: { ...GROUP_ROUND, behind: 1, notes: ['n'] } }
  )
  shows(t, found, { state: 'copying', lagRecords: 7, lagMs: 900, copiedBytes: 200, notes: ['n'] })
  t.strictSame(found.groups, { count: 2, behind: 1, active: [], ageMs: 7 })
})

test('what no broker knows is not shown as zero', async t => {
  const unheard = { partition: { sourceEndOffset: -1 }, groupRound: { ...GROUP_ROUND, ageMs: -1 } }
  shows(t, status(unheard, unheard), { lagRecords: null, groups: { ageMs: null } })
  const silent = { answers: surveyOf().answers.slice(0, 1), silent: [{ nodeId: 2, reason: 'it hangs' }] }
  shows(t, statusOf(silent, 'old'), {
    state: 'waiting',
    failures: ['no report from broker 2: it hangs'],
    topics: [{ state: 'unknown', partitions: [{ leader: 1 }, { state: 'unknown', leader: null, lagRecords: null }] }]
  })
})

test('two leaders of a partition, and a late report of an earlier mirror, are not believed', async t => {
  const twice = status({}, { partitions: [...reportOf(1).partitions, ...reportOf(2).partitions] })
  t.strictSame(troublesOf(twice).map(troubleText), ['orders-0: the leader is changing'])
  const earlier = { ...stopped('dropped'), mirror: { ...MIRROR, id: 'id-0', createdMs: 1 } }
  shows(t, status(earlier), { state: 'waiting', mirror: { id: 'id-1' } })
})

test('each reason of a stop has a remedy that works for it', async t => {
  const remedies = (['truncated', 'recreated', 'dropped', 'compacted', 'old-format'] as const).map(reason => {
    const { remedy } = troublesOf(status({}, stopped(reason)))[0]!
    return [remedy?.includes("'moldau topic delete orders' on this cluster"), remedy?.includes('--accept-losses')]
  })
  const anew = [true, false]
  const accept = [false, true]
  const both = [true, true]
  t.strictSame(remedies, [anew, anew, accept, both, anew])
})

test('doctor has a finding for each trouble of a mirror, and none after the promotion', async t => {
  const waiting = { partition: { state: 'waiting', reason: 'the source is down', lagMs: 61_000 } } as const
  const cases: readonly (readonly [MirrorStatus, string, RegExp])[] = [
    [status(), 'ok', /^mirror old copies 1 topic, 0 records and 0s behind$/],
    [
      status(stopped('dropped'), stopped('truncated')),
      'problem',
      /in orders-0: it was dropped, and in 1 other partition$/
    ],
    [status(waiting, waiting), 'warning', /1m1s behind: orders-0, orders-1: the source is down$/],
    [status({ mirror: PAUSED }), 'warning', /is paused/],
    [status({ partition: { sourceEndOffset: 99, lagMs: 301_000 } }), 'warning', /is 89 records and 5m1s behind/],
    [status({ topicRound: { ...ROUND, obstacles: ['a name is in use'] } }), 'warning', /a name is in use/]
  ]
  for (const [found, level, text] of cases) shows(t, mirrorFindings(found), [{ level, text }])
  t.strictSame(mirrorFindings(status({}, { mirror: { ...MIRROR, promotedMs: 5 } })), [])
})

function samplesOf(report: MirrorReport): string[] {
  return [...mirrorPieces({ mirrors: { reports: () => [report] } })].join('').match(/^[^#\n].*/gm) ?? []
}

test('the metrics sum up the partitions by topic and by state', async t => {
  const partitions = [
    { sourceEndOffset: 15, lagMs: 1500 },
    { sourceEndOffset: 12, lagMs: 500, state: 'stopped' as const },
    { sourceEndOffset: -1, lagMs: 100, state: 'waiting' as const },
    { topic: 'gone', lagMs: 9000, state: 'deleted' as const }
  ].flatMap(partition => reportOf(1, { partition }).partitions)
  const topicRound = { ...ROUND, ageMs: 2500, obstacles: ['a name is in use'] }
  const groupRound = { ...GROUP_ROUND, ageMs: -1, failure: 'no coordinator' }
  t.strictSame(samplesOf(reportOf(1, { partitions, topicRound, groupRound })), [
    'moldau_mirror_lag_records{mirror="old",topic="orders"} 7',
    'moldau_mirror_lag_seconds{mirror="old",topic="orders"} 1.5',
    'moldau_mirror_partitions{mirror="old",state="copying"} 1',
    'moldau_mirror_partitions{mirror="old",state="waiting"} 1',
    'moldau_mirror_partitions{mirror="old",state="paused"} 0',
    'moldau_mirror_partitions{mirror="old",state="deleted"} 1',
    'moldau_mirror_partitions{mirror="old",state="stopped"} 1',
    'moldau_mirror_copied_bytes_total{mirror="old"} 100',
    'moldau_mirror_round_age_seconds{mirror="old",of="topics"} 2.5',
    'moldau_mirror_round_failing{mirror="old",of="topics"} 0',
    'moldau_mirror_round_failing{mirror="old",of="groups"} 1',
    'moldau_mirror_obstacles{mirror="old"} 1'
  ])
})

test('a promoted mirror has no metrics', async t => {
  t.strictSame(samplesOf(reportOf(1, { mirror: { ...MIRROR, promotedMs: 5 } })), [])
})
