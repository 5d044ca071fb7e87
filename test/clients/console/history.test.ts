// The last hour that brokers record, and the charts that the console makes of it.
import { test } from 'tap'
import { clientCounts } from '../../../broker/runtime/client-counts.ts'
import { LagHistory } from '../../../broker/runtime/lag-history.ts'
import { Measures } from '../../../broker/runtime/measures.ts'
import { joined, summedTraffic } from '../../../clients/console/api/cluster/history.ts'

const HOUR_MS = 3_600_000

function produce(measures: Measures, atMs: number, records: number): void {
  measures.trafficHistory.advance(atMs)
  measures.topic('orders').recordsIn += records
  measures.topic('orders').bytesIn += records * 100
  measures.timesOf('Produce').total.add(3)
}

test('a broker keeps the intervals with traffic for an hour', t => {
  const measures = new Measures()
  const seen = (nowMs: number) => measures.trafficHistory.intervals(nowMs).map(each => [each.ageMs, each.recordsIn])
  t.strictSame(seen(500), [])
  produce(measures, 1000, 10)
  produce(measures, 9999, 20)
  t.strictSame(seen(9999), [], 'the interval has not ended')
  produce(measures, 605_000, 5)
  measures.topicDeleted('orders')
  t.strictSame(seen(700_000), [
    [700_000, 30],
    [100_000, 5]
  ])
  t.strictSame(seen(HOUR_MS + 100_000), [[HOUR_MS - 500_000, 5]])
  t.end()
})

test('the chart adds up brokers whose clocks differ, and has zeros where nothing was written', t => {
  const first = new Measures()
  const second = new Measures()
  produce(first, 21_000, 100)
  produce(second, 7_021_000, 50)
  const points = summedTraffic(
    [
      { uptimeMs: 55_000, intervals: first.trafficHistory.intervals(55_000) },
      { uptimeMs: 40_000, intervals: second.trafficHistory.intervals(7_052_000) }
    ],
    100_000
  )
  t.strictSame(
    points.map(({ atMs, recordsIn, bytesIn, produceMedianMs }) => [atMs, recordsIn, bytesIn, produceMedianMs]),
    [
      [50_000, 0, 0, null],
      [60_000, 0, 0, null],
      [70_000, 15, 1500, 3.75],
      [80_000, 0, 0, null],
      [90_000, 0, 0, null]
    ]
  )
  t.end()
})

test('measured points replace the recorded points of their time, and older ones are dropped', t => {
  const at = (...times: number[]) => times.map(each => ({ atMs: HOUR_MS + each }))
  t.strictSame(
    joined(at(-HOUR_MS, 0, 10_000, 20_000), at(11_000, 16_000, 31_000)),
    at(0, 11_000, 16_000, 20_000, 31_000)
  )
  t.end()
})

test('a coordinator keeps the lag of its groups for an hour, and forgets other groups', t => {
  const history = new LagHistory()
  const lag = (amount: number) => [{ name: 'orders', lag: amount, behindMs: 0 }]
  history.add(
    new Map([
      ['billing', lag(1)],
      ['deleted', lag(1)]
    ]),
    0
  )
  history.add(new Map([['billing', lag(2)]]), 60_000)
  history.add(new Map([['billing', lag(3)]]), HOUR_MS + 1000)
  t.strictSame(history.of('billing', HOUR_MS + 2000), [
    { ageMs: HOUR_MS - 58_000, topics: lag(2) },
    { ageMs: 1000, topics: lag(3) }
  ])
  t.strictSame(history.of('deleted', HOUR_MS), [])
  t.end()
})

test('connections are counted by client id, user and address', t => {
  const from = (clientId: string | null, clientHost: string) => ({
    listenerName: 'A',
    clientId,
    caller: { principal: 'User:a', clientHost }
  })
  const counted = clientCounts([from(null, 'x'), from('app', 'x'), from('app', 'y'), from('app', 'x')])
  t.strictSame(
    counted.map(each => [each.clientId, each.host, each.connections]),
    [
      ['app', 'x', 2],
      ['', 'x', 1],
      ['app', 'y', 1]
    ]
  )
  t.end()
})
