// Tests the calculations of the benchmark: quantiles, medians and ratios, sequences that are changed in an encoded
// batch, responses that arrive in pieces, and how a profile is read. No test expects a certain speed.
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { test } from 'tap'
import { encodeResponse } from '../../protocol/frame.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { Pipe } from '../../scripts/bench/client/pipe.ts'
import { batchOf, placesOf, produceFrame, SequencePatch, Slot } from '../../scripts/bench/client/request.ts'
import { Histogram } from '../../scripts/bench/histogram.ts'
import { turnMs, turnsIn } from '../../scripts/bench/load/turns.ts'
import { callsOf, selfTimes } from '../../scripts/bench/profile.ts'
import { jsonOf, markdownOf, notesOf, tableOf } from '../../scripts/bench/report.ts'
import { FETCH_VERSION, recordBytesOf } from '../../scripts/bench/rows/fetch.ts'
import { ALIASES, ROWS } from '../../scripts/bench/rows/index.ts'
import { figureOf, ratiosOf, summaryOf, verdictOf } from '../../scripts/bench/summary.ts'
import type { Measured, Row } from '../../scripts/bench/workload.ts'
import { listen } from '../harness/ports.ts'
import { until } from '../harness/waiting.ts'

test("the benchmark's quantiles are within one percent of the recorded values", async t => {
  for (const scale of [0.001, 0.1, 3, 1000, 36_000]) {
    const histogram = new Histogram()
    for (let n = 1; n <= 1000; n++) histogram.record(n * scale)
    for (const quantile of [0.001, 0.5, 0.99, 0.999, 1]) {
      const right = quantile * 1000 * scale
      const off = Math.abs(histogram.at(quantile) - right)
      t.ok(
        off <= Math.max(right * 0.01, 0.001),
        `quantile ${quantile} at scale ${scale}: ${histogram.at(quantile)}, expected ${right}`
      )
    }
  }
  const few = new Histogram()
  t.ok(Number.isNaN(few.at(0.5)), 'without values there is no median')
  few.record(7)
  few.record(-1)
  t.equal(few.at(0), 0, 'a negative time counts as 0')
  t.equal(few.quantiles().maxMs, 7)
  const sum = new Histogram()
  sum.record(100)
  sum.add(few)
  t.equal(sum.count, 3)
  t.equal(sum.at(1), 100)
  t.ok(Math.abs(sum.at(0.5) - 7) < 0.07)
})

test('the load generator changes the sequence number of a batch without encoding the batch again', async t => {
  const records = Array.from({ length: 5 }, (_, n) => ({ timestamp: 9, key: null, value: Buffer.from(`value ${n}`) }))
  const of = (baseSequence: number) => buildBatch({ records, producerId: 7, producerEpoch: 1, baseSequence })
  const batch = of(0)
  const patch = new SequencePatch(batch, records.length)
  const frame = produceFrame('topic', [0, 1, 2], -1, batch)
  const places = placesOf(frame, batch, 3)
  t.equal(new Set(places).size, 3)
  for (const sequence of [0, 1, 5, 0x12345678, 0x7ffffffd, 0x7fffffff, 3]) {
    const next = patch.put(frame, places[1]!, sequence)
    const at = places[1]!
    t.ok(frame.subarray(at, at + batch.length).equals(of(sequence)), `the batch has sequence ${sequence}`)
    t.equal(next, (sequence + records.length) % 2 ** 31, 'the next sequence follows, and is 0 after 2^31 - 1')
  }
  for (const at of [places[0], places[2]] as number[]) {
    t.ok(frame.subarray(at, at + batch.length).equals(batch), 'batches without a sequence are unchanged')
  }
  t.throws(() => placesOf(frame, of(99), 1), /not in its frame/)
})

test('the load generator gives each frame its own correlation id, whatever the size of the frame', async t => {
  for (const recordBytes of [10, 10_000]) {
    const batch = batchOf({ recordBytes, recordsPerBatch: 1 })
    const frame = produceFrame('topic', [0], 1, batch)
    const one = new Slot()
    const two = new Slot()
    const first = Buffer.concat(one.of(frame))
    const second = Buffer.concat(two.of(frame))
    t.not(first.readInt32BE(8), second.readInt32BE(8))
    t.ok(first.subarray(12).equals(frame.subarray(12)))
    const answer = Buffer.alloc(4)
    answer.writeInt32BE(one.correlationId)
    one.check(answer)
    t.throws(() => two.check(answer), /answer \d+ to request/)
    const changed = Buffer.from(frame)
    const sent = two.of(changed)
    changed[changed.length - 1] = 77
    t.equal(
      Buffer.concat(recordBytes < 100 ? two.of(changed, true) : sent).at(-1),
      77,
      'the frame contains the changed bytes'
    )
  }
})

test('the load generator joins responses that arrive in pieces, and keeps their order', async t => {
  const answers = ['', 'a', 'some more', 'x'.repeat(3000), 'y'.repeat(500), 'z'].map(each => Buffer.from(each))
  const wire = Buffer.concat(answers.flatMap(each => [sized(each.length), each]))
  for (const pieceBytes of [1, 3, 7, 1000, wire.length]) {
    const server = createServer({ noDelay: true })
    const accepted = once(server, 'connection')
    const port = await listen(server)
    const pipe = await Pipe.open(`127.0.0.1:${port}`, 100)
    const [socket] = (await accepted) as [Socket]
    socket.on('error', () => {}).resume()
    const seen: string[] = []
    const told = (frame: Buffer, size: number) => `${size} ${frame.toString('latin1', 0, 100)}`
    for (const _ of answers) pipe.send([Buffer.from('?')], (frame, size) => seen.push(told(frame, size)))
    for (let at = 0; at < wire.length; at += pieceBytes) {
      socket.write(wire.subarray(at, at + pieceBytes))
      // Waits until this piece has arrived, so that two pieces are never received together.
      await until(() => pipe.receivedBytes >= Math.min(wire.length, at + pieceBytes))
    }
    t.strictSame(
      seen,
      answers.map(each => told(each, each.length)),
      `responses in pieces of ${pieceBytes} bytes`
    )
    pipe.close()
    await new Promise(resolve => server.close(resolve))
  }
})

function sized(length: number): Buffer {
  const size = Buffer.alloc(4)
  size.writeInt32BE(length)
  return size
}

test('the load generator finds the records in a fetch response, with and without aborted transactions', async t => {
  for (const abortedTransactions of [null, [], [{ producerId: 1, firstOffset: 2 }]]) {
    const partition = { partitionIndex: 0, abortedTransactions, records: Buffer.alloc(300) }
    const of = (more: object, top = {}) => {
      const responses = [{ topic: 'some-topic', partitions: [{ ...partition, ...more }] }]
      return Buffer.concat(encodeResponse(fetch, FETCH_VERSION, 5, { responses, ...top })).subarray(4)
    }
    t.equal(recordBytesOf(of({})), 300)
    t.equal(recordBytesOf(of({ records: Buffer.alloc(0) })), 0)
    t.throws(() => recordBytesOf(of({ errorCode: 6 })), /error 6/)
    t.throws(() => recordBytesOf(of({}, { errorCode: 70 })), /error 70/)
    t.throws(() => recordBytesOf(of({}, { responses: [] })), /does not contain the topic/)
  }
})

const round = (of: Partial<Measured>): Measured => ({
  seconds: 2,
  requests: 100,
  records: 1000,
  bytes: 1e6,
  wireBytes: 1.1e6,
  extra: {},
  cpuSeconds: 1,
  p50Ms: 1,
  p99Ms: 2,
  p999Ms: 3,
  maxMs: 4,
  loadCpuSeconds: 1,
  residentMegabytes: 50,
  peakMegabytes: 60,
  writtenBytes: 1e6,
  ...of
})

test('the benchmark computes medians, ranges, costs and ratios of its rounds', async t => {
  t.strictSame(figureOf([3, 1, 2]), { median: 2, min: 1, max: 3 })
  t.strictSame(figureOf([4, 1]), { median: 2.5, min: 1, max: 4 })
  t.ok(Number.isNaN(figureOf([]).median))
  const ours = summaryOf([round({}), round({ records: 3000 }), round({ records: 2000, extra: { joinMs: 5 } })])
  t.strictSame(ours.recordsPerSecond, { median: 1000, min: 500, max: 1500 })
  t.equal(ours.cpuMicrosPerRecord?.median, 500)
  t.equal(ours.cpuSecondsPerGigabyte?.median, 1000)
  t.equal(ours.cpuMicrosPerRequest?.median, 10_000)
  t.equal(ours.joinMs?.median, 5)
  t.notOk('p50Ms' in summaryOf([round({ p50Ms: Number.NaN })]), 'values that were not measured are left out')
  const theirs = summaryOf([round({ records: 500, cpuSeconds: 4, p99Ms: 1 })])
  const ratios = ratiosOf(ours, theirs)
  t.equal(ratios.recordsPerSecond, 4)
  t.equal(ratios.cpuSecondsPerGigabyte, 0.25)
  t.equal(ratios.p99Ms, 2)

  const row = { unit: 'records', goal: { label: 'x', atLeast: { rate: 4 }, atMost: { cpu: 0.25 } } } as const
  t.strictSame(verdictOf(row, ratios), { isMet: true, limits: ['rate >= 4x', 'cpu <= 0.25x'] })
  t.equal(verdictOf({ ...row, goal: { label: 'x', atLeast: { rate: 4.01 } } }, ratios)?.isMet, false)
  t.equal(verdictOf({ ...row, goal: { label: 'x', atMost: { p99: 1.9 } } }, ratios)?.isMet, false)
  t.equal(verdictOf({ ...row, goal: { label: 'x', within: { joinMs: 5 } } }, {}, ours)?.isMet, true)
  t.equal(verdictOf({ ...row, goal: { label: 'x', within: { joinMs: 4 } } }, {}, ours)?.isMet, false)
  t.equal(verdictOf(row, {}), null, 'no verdict without an earlier result')
  t.equal(
    verdictOf({ ...row, goal: { label: 'x', atLeast: { rate: 4 }, atMost: { p50: 1 } } }, { recordsPerSecond: 5 })
      ?.isMet,
    false,
    'a goal is met only if all its parts are'
  )

  const whole: Row = { ...row, name: 'some', group: 'g', what: 'w', durability: 'default' }
  const results = [
    {
      row: whole,
      figures: new Map([
        ['moldau', ours],
        ['kafka', theirs],
        ['floor: take', theirs]
      ]),
      notes: ['short']
    }
  ]
  const names = ['moldau', 'kafka', 'floor: take']
  t.match(
    markdownOf(results, names),
    '| x | 1000 records/s, 1000 s/GB | 250 records/s, 4000 s/GB | 4.00 | 0.25 | met (rate >= 4x, cpu <= 0.25x) |'
  )
  t.match(tableOf(results), /some +moldau +1000 \(500-1500\) rec\/s/)
  const json = JSON.parse(jsonOf(results, names))
  t.equal(json.moldau.some.recordsPerSecond, 1000)
  t.strictSame(json.moldau.some.spread.recordsPerSecond, [500, 1500])
  t.strictSame(json.ratios.some.goalMet, true)
  t.strictSame(json.notes, { some: ['short'] })
  t.equal(notesOf(results), 'some: short')
  t.equal(
    JSON.parse(jsonOf(results, ['moldau'])).some.recordsPerSecond,
    1000,
    'with one subject the rows have no names of subjects'
  )
})

test('each row of the benchmark has a unique name by which it can be selected', async t => {
  const names = [...ROWS.map(each => each.name), ...new Set(ROWS.map(each => each.group))]
  const twice = names.filter((name, index) => names.indexOf(name) !== index)
  t.strictSame(twice, [], 'every name is unique')
  for (const [alias, name] of Object.entries(ALIASES)) {
    t.notOk(names.includes(alias))
    t.ok(names.includes(name))
  }
  for (const { name, setUp, live } of ROWS) t.equal((setUp === undefined) !== (live === undefined), true, name)
})

test('the profile lists self time by function, and system calls by name', async t => {
  const frame = (functionName: string, url: string, lineNumber = 0) => ({ functionName, url, lineNumber })
  const nodes = [
    { id: 1, callFrame: frame('(idle)', '') },
    { id: 2, callFrame: frame('parse', 'file:///x/protocol/records/batch.ts', 9) },
    { id: 3, callFrame: frame('(garbage collector)', '') },
    // The same function again, but called by another function.
    { id: 4, callFrame: frame('parse', 'file:///x/protocol/records/batch.ts', 9) }
  ]
  const samples = [3, 1, 2, 3, 4, 1, 2]
  const timeDeltas = [100, 5000, 1000, 1000, 2000, 9000, 5000]
  const span = { fromMicros: 6000, untilMicros: 20_000 }
  const times = selfTimes({ nodes, samples, timeDeltas, startTime: 1000 }, span)
  t.strictSame(times, [
    { name: 'parse protocol/records/batch.ts:10', ms: 3, share: 0.75 },
    { name: '(garbage collector)', ms: 1, share: 0.25 }
  ])
  const text = [
    '% time     seconds  usecs/call     calls    errors syscall',
    '------ ----------- ----------- --------- --------- ----------------',
    ' 96.29    3.598289        1946      1849       122 futex',
    '  1.25    0.046690           4     10304           write',
    '100.00    3.736000                 12153       122 total'
  ].join('\n')
  t.strictSame(
    callsOf(text).map(each => each.trim().split(' ').at(-1)),
    ['futex', 'write']
  )
})

test('the benchmark counts only the event-loop turns that happen between two requests for /metrics', async t => {
  const text = (counts: readonly number[]) =>
    ['0.001', '0.01', '+Inf']
      .map((bound, index) => `moldau_loop_turn_cpu_seconds_bucket{le="${bound}"} ${counts[index]}`)
      .join('\n')
  const before = turnsIn(text([100, 100, 150]))
  t.strictSame(
    before.map(each => each.boundMs),
    [1, 10, Number.POSITIVE_INFINITY]
  )
  const after = turnsIn(text([198, 200, 250]))
  t.equal(turnMs(before, after, 0.98), 1)
  t.equal(turnMs(before, after, 0.99), 10, 'turns before the first reading do not count')
  t.equal(turnMs(before, after, 1), 10)
  t.ok(Number.isNaN(turnMs(before, before, 0.5)))
  t.ok(Number.isNaN(turnMs([], turnsIn('# nothing'), 0.5)), 'a broker without this metric gives no value')
})
