// Tests the rule that ends a warm-up of the benchmark, and the tables that compare its results with the goals.
import { test } from 'tap'
import { comparisonTableOf, LIMITS, limitsTableOf } from '../../scripts/bench/goals-report.ts'
import { describeWarmUp, warmUp } from '../../scripts/bench/load/warm-up.ts'
import type { RowResult } from '../../scripts/bench/report.ts'
import { CLUSTER_LOADS } from '../../scripts/bench/rows/cluster.ts'
import { ROWS } from '../../scripts/bench/rows/index.ts'
import { figureOf } from '../../scripts/bench/summary.ts'

type Curve = (second: number) => number

async function warmed(cost: Curve, { isCold = true, compilerShare = (() => 0) as Curve } = {}) {
  let second = -1
  const next = async () => ({ seconds: 1, cost: cost(++second), compilerShare: compilerShare(second) })
  return await warmUp(next, { isCold, limitSeconds: 120 })
}

test('a warm-up lasts until the CPU cost has stopped falling', async t => {
  t.equal((await warmed(() => 5)).seconds, 14, 'a new process with a level cost')
  t.equal((await warmed(() => 5, { isCold: false })).seconds, 4, 'a process that has run another row')
  t.equal((await warmed(() => Number.NaN, { isCold: false })).seconds, 4, 'a process whose CPU time is not known')
  const halving: Curve = second => Math.max(1, 2 - second / 20)
  t.equal(describeWarmUp(await warmed(halving)), 'warmed up for 38 s, to 0.50 of its first CPU cost')
  t.ok((await warmed(second => (second === 13 ? 9 : halving(second)))).seconds > 20, 'one slow second does not end it')
})

test('a warm-up goes on while a JVM compiles, although its cost is level', async t => {
  t.equal((await warmed(() => 5, { compilerShare: second => (second < 50 ? 0.4 : 0.01) })).seconds, 58)
})

test('a warm-up ends at its time limit, and says so', async t => {
  t.equal(
    describeWarmUp(await warmed(second => 0.99 ** second, { compilerShare: () => 0.2 })),
    'warmed up for 120 s, to 0.30 of its first CPU cost; the time limit ended that, while its compiler took 20 %'
  )
})

const rowOf = (name: string) => [...ROWS, ...CLUSTER_LOADS].find(each => each.name === name)

function resultOf(name: string, subjects: Record<string, Record<string, number>>): RowResult {
  const figuresOf = (medians: Record<string, number>) =>
    Object.fromEntries(Object.entries(medians).map(([figure, median]) => [figure, figureOf([median])]))
  const figures = new Map(Object.entries(subjects).map(([subject, medians]) => [subject, figuresOf(medians)]))
  return { row: rowOf(name)!, figures, notes: [] }
}

test('the tables of the goals divide by the subject that each limit names', async t => {
  const results = [
    resultOf('kafkajs-singles', {
      moldau: { recordsPerSecond: 200, cpuMicrosPerRecord: 4 },
      'moldau page-cache': { recordsPerSecond: 300, cpuMicrosPerRecord: 2 },
      kafka: { recordsPerSecond: 100, cpuMicrosPerRecord: 10 }
    }),
    resultOf('produce-1p', { moldau: { recordsPerSecond: 70 }, 'floor: take-sync': { recordsPerSecond: 100 } }),
    resultOf('partitions-10k', { moldau: { restartMs: 900 } })
  ]
  t.strictSame(limitsTableOf(results).split('\n').slice(2), [
    '| kafkajs-singles | rate | moldau / kafka | >= 1.5 | 2.00 | met |',
    '| kafkajs-singles | cpu | moldau / kafka | <= 0.5 | 0.40 | met |',
    '| produce-1p | rate | moldau / floor: take-sync | >= 0.8 | 0.70 | not met |',
    '| produce-1p | cpu | moldau page-cache / floor: take-write | <= 1.25 | - | not measured |',
    '| partitions-10k | restartMs | moldau | <= 1000 | 900 | met |'
  ])
  t.strictSame(comparisonTableOf(results).split('\n').slice(2), [
    '| kafkajs-singles | 200 records/s; 4.00 us | 300 records/s; 2.00 us | 100 records/s; 10.0 us | 2.00; 0.40 | 3.00; 0.20 |'
  ])
})

test('each limit names a row of the benchmark', async t => {
  const unknown = LIMITS.filter(each => rowOf(each.row) === undefined)
  t.strictSame(unknown, [])
})
