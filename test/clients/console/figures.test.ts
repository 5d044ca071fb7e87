// What the console computes from counters, positions and settings.
import { test } from 'tap'
import { deletionOf } from '../../../clients/console/api/cluster/deletion.ts'
import { groupFindings } from '../../../clients/console/api/cluster/group-findings.ts'
import { Lags } from '../../../clients/console/api/cluster/lags.ts'
import { linkedFindings } from '../../../clients/console/api/cluster/linked-findings.ts'
import { type Measures, Traffic } from '../../../clients/console/api/cluster/traffic.ts'
import { filterOf } from '../../../clients/console/api/records/filters.ts'
import { bytesView } from '../../../clients/console/api/records/record-view.ts'
import { jobRates } from '../../../clients/console/contract/job-rates.ts'
import { filtersOf } from '../../../clients/console/page/text/conditions.ts'
import { duration, localInput, shortIds, utcOf, withLocalTimes } from '../../../clients/console/page/text/format.ts'
import { hexDump } from '../../../clients/console/page/text/hex.ts'
import { amountText } from '../../../clients/console/page/text/setting-value.ts'
import { commandLine } from '../../../clients/console/page/text/terminal.ts'
import { rebalancesOf } from '../../../clients/operations/rebalances.ts'
import { keyOf } from '../../../clients/operations/requests/topics.ts'
import { shows } from '../../harness/shows.ts'

const DAY_MS = 86_400_000

function measures(uptimeMs: number, records: number, counts: readonly number[] = []): Measures {
  return {
    brokerId: 1,
    version: '1',
    uptimeMs,
    cpuMs: uptimeMs / 10,
    residentBytes: 1,
    replicationBytesIn: 0,
    requests: [{ api: 'Produce', counts: [...counts] }],
    topics: [{ name: 'orders', recordsIn: records, bytesIn: records * 100, bytesOut: 0 }]
  }
}

test('the console computes rates as counter growth per second, even across a broker restart', t => {
  const traffic = new Traffic()
  traffic.add([measures(10_000, 1000)], 0)
  t.equal(traffic.ratesOfTopic('orders'), null, 'one measurement is not enough')
  traffic.add([measures(12_000, 1500, [10, 0, 0, 0, 0, 0, 0, 1])], 2000)
  shows(t, traffic.ratesOf(1), { recordsIn: 250, bytesIn: 25_000, cpu: 0.1 })
  shows(t, traffic.ratesOfTopic('other'), { recordsIn: 0 })
  traffic.add([measures(1000, 40)], 4000)
  shows(t, traffic.ratesOfTopic('orders'), { recordsIn: 20 }, 'the counters began at 0 again')
  traffic.add([measures(99_000, 40)], 100_000)
  traffic.add([measures(101_000, 42)], 102_000)
  const { atMs, recordsIn, produceMedianMs } = traffic.series()
  t.strictSame(recordsIn, [250, 20, null, 1], 'a long pause is a gap')
  t.equal(atMs.length, 4)
  t.ok((produceMedianMs[0] ?? 1) < 0.25)
  t.end()
})

test('the trend of a group is the growth of its lag per second', t => {
  const lags = new Lags()
  const at = { topic: 'orders', partition: 0 }
  const listed = (offset: number) => [
    { group: 'billing', state: 'Stable', type: 'classic', members: 1, committed: [{ ...at, offset, metadata: null }] }
  ]
  for (const [second, offset] of [0, 50, 100].entries()) {
    lags.add(listed(offset), new Map([[keyOf(at), { start: 0, end: 1000 + 200 * second }]]), second * 5000)
  }
  t.equal(lags.groups[0]?.lag, 1300)
  t.equal(lags.trendOf('billing'), 30)
  t.equal(lags.trendOf('other'), null)
  t.strictSame(lags.seriesOf('billing').lag, [1000, 1150, 1300])
  t.end()
})

test('a lag that varies around one level has no trend', t => {
  const trendOf = (lagsSeen: readonly number[], seconds = lagsSeen.map((_, index) => index * 5)): number | null => {
    const lags = new Lags()
    for (const [index, lag] of lagsSeen.entries()) {
      const committed = [{ topic: 'jobs', partition: 0, offset: 0, metadata: null }]
      const ends = new Map([[keyOf({ topic: 'jobs', partition: 0 }), { start: 0, end: lag }]])
      lags.add(
        [{ group: 'queue', state: 'Stable', type: 'share', members: 1, committed }],
        ends,
        seconds[index]! * 1000
      )
    }
    return lags.trendOf('queue')
  }
  t.equal(trendOf([3, 19]), null, 'two measurements are not enough')
  t.equal(trendOf([3, 5, 9]), 0)
  t.equal(trendOf([1000, 1020, 1045]), 0)
  t.equal(trendOf([10, 480, 30, 250, 20, 500]), 0, 'batches')
  t.equal(trendOf([10, 200, 150, 400, 350, 510]), 20)
  t.equal(trendOf([2900, 3700, 3750, 3790, 3780, 3900], [0, 80, 85, 90, 95, 100]), 10, 'no page was open for a while')
  t.equal(trendOf([0, 1, 2, 3, 4, 5].map(each => 1_000_000 + each * 50)), 10, 'a large lag grows slowly')
  t.equal(trendOf([90_010, 90_005, 90_000]), -1, 'a slow reader catches up')
  t.equal(trendOf([293, 270, 270, 250, 243]), -2.5, 'two measurements are equal')
  t.equal(trendOf([293, 270, 270, 270, 270, 270]), 0, 'the group has stopped')
  t.end()
})

test('the value of a setting is shown with its unit', t => {
  t.equal(amountText({ value: '604800000', unit: 'milliseconds' }), '7d')
  t.equal(amountText({ value: '36', unit: 'hours' }), '1d12h')
  t.equal(amountText({ value: '1073741824', unit: 'bytes' }), '1.0 GB')
  t.equal(amountText({ value: '9223372036854775807', unit: 'milliseconds' }), 'no limit')
  t.equal(amountText({ value: '-1', unit: 'bytes' }), null)
  t.equal(amountText({ value: '3', unit: null }), null)
  t.end()
})

test('the overview reports groups that are behind and do not catch up', t => {
  const group = {
    group: 'a',
    state: 'Stable',
    type: 'classic',
    members: 1,
    lag: 5,
    withoutLeader: 0,
    topics: new Map()
  }
  const found = (behindMs: number, trend: number | null, members = 1) =>
    groupFindings({ groups: [{ ...group, behindMs, members }], trendOf: () => trend }).map(each => each.text)
  shows(t, found(3_600_000, 2), ['group a is 1h behind, 5 records, and does not catch up'])
  shows(t, found(3_600_000, null, 0), [/has no running member/])
  shows(t, found(3_600_000, -2), [/and is catching up/])
  t.strictSame(found(30_000, 2), [], 'it is only a little behind')
  t.strictSame(
    groupFindings({ groups: [{ ...group, behindMs: 3_600_000, isPaused: true }], trendOf: () => 2 }),
    [],
    'it is paused'
  )
  t.end()
})

test('the console predicts when a topic next deletes records, from its cleanup policy, age and size', t => {
  const segment = { partitionBytes: 5000, segmentBytes: 1000, newestTimestamp: 10 * DAY_MS }
  const at = (policy: string, ms: number, bytes: number) => deletionOf({ policy, ms, bytes }, [segment], 12 * DAY_MS)
  shows(t, at('delete', 7 * DAY_MS, -1), {
    atMs: 17 * DAY_MS,
    why: '7d (retention.ms) after the newest record of their segment'
  })
  shows(t, at('delete', DAY_MS, -1), { atMs: 12 * DAY_MS }, 'never in the past')
  shows(t, at('delete', -1, -1), { atMs: null, why: /no record is deleted/ })
  shows(t, at('delete', -1, 4000), { atMs: 12 * DAY_MS, why: /retention\.bytes/ })
  shows(t, at('delete', -1, 4001), { atMs: null, why: /records are deleted when a partition grows/ })
  shows(t, at('compact', DAY_MS, 10), { atMs: null, why: /last record of each key/ })
  shows(t, deletionOf({ policy: 'delete', ms: 1, bytes: -1 }, [], 0), { atMs: null, why: /no records/ })
  t.end()
})

test('a rebalance is shown with its cause, its duration and the members that rejoined too late', t => {
  const change = (atMs: number, generationId: number, state: string, reason: string) => {
    return { atMs, generationId, state, reason }
  }
  const history = [
    change(100, 0, 'PreparingRebalance', 'new member a'),
    change(150, 1, 'CompletingRebalance', 'generation 1 begins'),
    change(160, 1, 'Stable', "the leader's assignment of generation 1 is stored"),
    change(400, 1, 'PreparingRebalance', 'new member d'),
    change(500, 1, 'PreparingRebalance', 'left the group: b (consumer poll timeout has expired.)'),
    change(900, 2, 'CompletingRebalance', 'generation 2 begins; did not rejoin in time: c')
  ]
  shows(t, rebalancesOf([...history].reverse()), [
    { atMs: 500, cause: /longer than max\.poll\.interval/, generation: 2, tookMs: null, note: /did not rejoin .*c/ },
    { atMs: 400, tookMs: 100, note: 'then the next one began' },
    { atMs: 100, cause: 'new member a', generation: 1, tookMs: 60, note: null }
  ])
  t.end()
})

test('the record list truncates large values at a character boundary', t => {
  t.strictSame(bytesView(Buffer.from('aé'.repeat(100)), 8), { size: 300, text: 'aéaéa' })
  t.strictSame(bytesView(Buffer.from([1, 255, 3, 4, 5]), 8), {
    size: 5,
    base64: Buffer.from([1, 255]).toString('base64')
  })
  t.strictSame(bytesView(Buffer.alloc(0), 8), { size: 0, text: '' })
  t.equal(bytesView(null, 8), null)
  t.end()
})

test('a record filter can match fields of a JSON value, or text anywhere in the record', t => {
  const record = (value: string) => ({
    offset: 0,
    timestamp: 0,
    key: Buffer.from('customer-7'),
    value: Buffer.from(value),
    headers: [{ key: 'source', value: Buffer.from('web') }]
  })
  const order = record('{"customer":{"id":7},"items":[{"sku":"a"},{"sku":"b"}],"note":null}')
  for (const filter of [
    'value.customer.id=7',
    'value.items.sku=b',
    'value.items.1.sku=b',
    'value.note=null',
    'any=*omer-7',
    'any=web'
  ]) {
    t.equal(filterOf([filter]).matches(order, 0), true, filter)
  }
  for (const filter of [
    'value.customer.id=70',
    'value.customer.name=7',
    'value.items.0.sku=b',
    'value.toString=*',
    'any=we'
  ]) {
    t.equal(filterOf([filter]).matches(order, 0), false, filter)
  }
  t.equal(filterOf(['value.customer=7']).matches(record('no JSON 7'), 0), false)
  t.equal(filterOf(['value~a.\\d{2,}']).matches(record('- a\n12 -'), 0), true)
  t.equal(
    filterOf(['value~^(.+)+!$']).matches(record('a'.repeat(200)), 0),
    false,
    'with backtracking, this search would not end'
  )
  t.throws(() => filterOf(['value~(']), { code: 'ERR_USAGE' })
  t.end()
})

test('the search field is parsed as field conditions if possible, and otherwise as free text', t => {
  t.strictSame(filtersOf(' '), [])
  t.strictSame(filtersOf('customer 7'), ['any="*customer 7*"'])
  t.strictSame(filtersOf('key=customer-7 and value.total=12'), ['key=customer-7 and value.total=12'])
  t.strictSame(filtersOf('salt and pepper'), ['any="*salt and pepper*"'])
  t.end()
})

test('the page shows durations, times and bytes in a readable form', t => {
  const cases: readonly [number, string][] = [
    [0, '0s'],
    [4.26, '4.3ms'],
    [822, '822ms'],
    [45_000, '45s'],
    [125_000, '2m5s'],
    [3_600_000, '1h'],
    [5.2 * DAY_MS, '5d4h']
  ]
  for (const [ms, text] of cases) t.equal(duration(ms), text)
  t.equal(utcOf(localInput('2026-12-18T14:00:00Z')), '2026-12-18T14:00:00Z')
  t.equal(localInput(utcOf('0002-12-18T14:00')), '0002-12-18T14:00', 'a year whose first digit has been typed')
  t.equal(utcOf('x'), '')
  const utc = new Date(2026, 11, 18, 14, 3, 5).toISOString()
  t.equal(withLocalTimes(`a record of ${utc}, and 'time ${utc}'`), `a record of 2026-12-18 14:03:05, and 'time ${utc}'`)
  t.equal(shortIds('left the group: app-0f0e1d2c-1111-2222-3333-444455556666'), 'left the group: app-0f0e')
  t.equal(hexDump('A\x00\xff'), `000000  41 00 ff${' '.repeat(41)}A..`)
  t.end()
})

test('the command line that the console shows for an action is quoted for a shell', t => {
  t.equal(commandLine('localhost:9092', ['topic', 'delete', 'orders']), 'moldau topic delete orders')
  t.equal(
    commandLine('host:1', ['replay', "it's"], { '--filter': ['a=1', 'b=2 3'], '--to': '', '--rate': undefined }),
    "moldau replay 'it'\\''s' --filter a=1 --filter 'b=2 3' -b host:1"
  )
  t.end()
})

test('a finding is a consequence only if the causes explain all of it', async t => {
  const finding = (check: string, text: string, about: object) => ({ check, text, about, level: 'warning' as const })
  const others = [
    finding('partitions', 'lacks 3', { topics: ['orders'], missingBrokers: [3] }),
    finding('partitions', 'lacks 1 and 3', { missingBrokers: [1, 3] }),
    finding('groups', 'cannot read', { group: 'a' }),
    finding('groups', 'is slow', { group: 'b' })
  ]
  const found = linkedFindings(others, {
    causes: [finding('disks', '2 is full', { brokers: [2] }), finding('addresses', '3 is down', { brokers: [3] })],
    nodes: [
      { id: 1, condition: 'running' },
      { id: 3, condition: 'down' }
    ],
    groups: [
      { group: 'a', withoutLeader: 1 },
      { group: 'b', withoutLeader: 0 }
    ]
  })
  t.strictSame(
    found.map(each => [each.text, each.causedBy, each.links?.[0]?.path.join('/')]),
    [
      ['2 is full', undefined, 'cluster/brokers/2'],
      ['3 is down', undefined, 'cluster/brokers/3'],
      ['lacks 3', 1, 'topics/orders/partitions'],
      ['lacks 1 and 3', undefined, 'topics'],
      ['cannot read', 1, 'groups/a'],
      ['is slow', undefined, 'groups/b']
    ]
  )
})

test('jobs per second are unknown across a change of the leader', async t => {
  const reading = (atMs: number, accepted: number, countedSinceMs: number) => ({
    atMs,
    partitions: [{ topic: 'a', partition: 0, countedSinceMs, accepted, returned: 0, failed: 0 }]
  })
  shows(t, jobRates(reading(0, 10, 0), reading(2000, 30, 0)), { accepted: 10, failed: 0 })
  shows(t, jobRates(reading(0, 10, 0), reading(2000, 3, 1000)), { accepted: null })
})
