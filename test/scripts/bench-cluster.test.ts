// Tests the calculations and the output of the benchmark with three brokers: the longest times without a response in
// all rounds, and brokers that were fenced although no fault had affected them.
import { test } from 'tap'
import { NOT_MEASURED } from '../../scripts/bench/load/measure.ts'
import { joined, reportOf } from '../../scripts/bench/report.ts'
import { clusterRows } from '../../scripts/bench/rows/cluster.ts'
import { FencingCount } from '../../scripts/bench/subjects/cluster.ts'
import { summaryOf } from '../../scripts/bench/summary.ts'
import { type Measured, NO_WORK } from '../../scripts/bench/workload.ts'

const round = (of: Partial<Measured>): Measured => ({ ...NO_WORK, ...NOT_MEASURED, seconds: 1, extra: {}, ...of })

test('the cluster benchmark reports a broker that is fenced although no fault was injected into it', t => {
  const count = new FencingCount()
  const fenced = (brokerId: number) =>
    count.onLine(1, JSON.stringify({ level: 'warn', brokerId, why: 'silent', msg: 'broker-session-expired' }))
  count.onLine(1, 'not a line of the log')
  count.onLine(1, JSON.stringify({ msg: 'broker-fenced', brokerId: 2 }))
  count.struck(2)
  fenced(2)
  t.strictSame(count.unexplained, [])
  fenced(3)
  t.strictSame(count.unexplained, ['broker 3 (silent, in the log of node 1)'])
  count.healed()
  fenced(2)
  t.equal(count.unexplained.length, 2)
  t.end()
})

test("the benchmark's median, 99th percentile and maximum cover all partitions in all rounds", t => {
  const mediansOf = (rounds: number[][]) =>
    Object.entries(summaryOf(rounds.map(gapsMs => round({ gapsMs })))).map(([name, { median }]) => `${name} ${median}`)
  const each = Array.from({ length: 200 }, (_, index) => 200 - index)
  t.strictSame(mediansOf([each.slice(0, 10), each.slice(10)]), ['p50Ms 101', 'p99Ms 199', 'longestMs 200'])
  t.strictSame(mediansOf([[7]]), ['p50Ms 7', 'p99Ms 7', 'longestMs 7'])
  t.end()
})

test("the benchmark's table has the results of all clusters side by side", t => {
  const rows = clusterRows({ faultPartitions: 1, loadPartitions: 1, idlePartitions: 0, idleSeconds: 1, perSecond: 1 })
  const result = (subject: string, name: string, of: Partial<Measured>, notes: string[] = []) => ({
    row: rows.find(each => each.name === name)!,
    figures: new Map([[subject, summaryOf([round(of)])]]),
    notes
  })
  const results = joined([
    result('moldau', 'idle', { extra: { cpuPercent: 1 } }),
    result('moldau', 'sigstop', { gapsMs: [100] }),
    result('kafka', 'idle', { extra: { cpuPercent: 4 } }),
    result('kafka', 'sigstop', { gapsMs: [200] }, ['a note']),
    result('third', 'idle', { extra: { cpuPercent: 5 } })
  ])
  t.strictSame(reportOf(results, ['moldau', 'kafka', 'third'], { json: false, markdown: true }).split('\n'), [
    '| workload | moldau | kafka | third | rate (or time), ratio | CPU, ratio | goal |',
    '|---|---|---|---|---|---|---|',
    '| three brokers without requests | 1.00 % of a core | 4.00 % of a core | 5.00 % of a core | - | 0.25 | reported |',
    '| a leader hangs | 100 ms p50, 100 p99, 100 at most | 200 ms p50, 200 p99, 200 at most | - | 0.50 | - | reported |',
    '',
    'sigstop: a note'
  ])
  t.end()
})
