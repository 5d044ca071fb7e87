// `moldau consume` and `moldau produce` in processes of their own. Records that pass through both commands stay the
// same. Wrong input causes one line of output. The commands end cleanly when a pipe is closed or after Ctrl-C, and
// leave their group.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { test } from 'tap'
import { jsonLineOf, parseJsonLine } from '../../../clients/operations/records/json-line.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import type { RecordHeader } from '../../../protocol/records/records.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { brokerWith, run, start } from './command-process.ts'

const bytes = fc.oneof(
  fc.constant(null),
  fc.uint8Array({ maxLength: 20 }).map(each => Buffer.from(each)),
  fc.string({ unit: 'binary' }).map(each => Buffer.from(each))
)
const header = fc.record(
  { key: fc.constantFrom('', 'a', '1', '0', '__proto__', 'é\n'), value: bytes },
  { noNullPrototype: true }
)
const headers = fc.array(header, { maxLength: 5 })
const anyRecord = fc.record({ key: bytes, value: bytes, headers, timestamp: fc.nat({ max: 1_700_000_000_000 }) })

test('a record written as a JSON line can be read back with all its bytes', async t => {
  await fc.assert(
    fc.property(anyRecord, fc.nat(), (record, offset) => {
      const line = jsonLineOf('orders', 3, { offset, ...record })
      t.notMatch(line, /[\n\r]/)
      const read = parseJsonLine(Buffer.from(line))
      t.strictSame(read, { topic: 'orders', partition: 3, ...record })
    })
  )
})

interface Kind {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
  readonly timestamp: number
}

async function readAll(remote: Remote, topic: string, ends: readonly number[]): Promise<Kind[][]> {
  const found: Kind[][] = ends.map(() => [])
  const spans = ends.map((to, partition) => ({ topic, partition, from: 0, to }))
  for await (const { partition, records } of readSpans(remote, spans)) {
    found[partition]?.push(...records.map(({ offset: _, ...record }) => record))
  }
  return found
}

test('consume -o json piped to produce --json copies all records; --same-partitions keeps the partitions', async t => {
  const { broker, remote } = await brokerWith(t, { source: 3, copy: 3 })
  const sent = (await fc.sample(anyRecord, { numRuns: 3000, seed: 1 })) as Kind[]
  const writer = await RecordWriter.open(remote, { compression: 'zstd' })
  for (const [index, record] of sent.entries()) await writer.write({ topic: 'source', partition: index % 3, ...record })
  await writer.flush()
  const lines = await run(broker, ['consume', 'source', '--exit', '-o', 'json'])
  shows(t, lines, { code: 0, err: '' })
  const written = await run(
    broker,
    ['produce', 'copy', '--json', '--same-partitions', '--allow-expired'],
    `${lines.out}\n \t\r\n`
  )
  // Random bytes can look like a schema id, which adds a warning.
  shows(t, written, { code: 0, err: /(^|\n)3,000 records acknowledged\n$/ })
  const ends = [1000, 1000, 1000]
  const before = await readAll(remote, 'source', ends)
  const after = await readAll(remote, 'copy', ends)
  t.equal(before.flat().length, 3000)
  // The texts are compared, because t.same would need minutes to compare the values.
  t.ok(JSON.stringify(before) === JSON.stringify(after), 'equal')
})

test('moldau produce reads records from lines, with keys and headers, or from a file', async t => {
  const { broker } = await brokerWith(t, { lines: 1, keys: 1, file: 1 })
  shows(t, await run(broker, ['produce', 'lines', '-k', 'k', '-H', 'a=1', '-H', 'a=2=3'], 'one\r\n\ntwo'), {
    code: 0,
    err: '3 records acknowledged\n'
  })
  const format = ['--exit', '--format', '%T %p %o [%k] [%v] %h %%\\t']
  const lines = await run(broker, ['consume', 'lines', ...format])
  t.equal(
    lines.out,
    'lines 0 0 [k] [one] a=1,a=2=3 %\t\nlines 0 1 [k] [] a=1,a=2=3 %\t\nlines 0 2 [k] [two] a=1,a=2=3 %\t\n'
  )
  const wrong = await run(broker, ['produce', 'keys', '--key-separator', '::'], 'a::1\nb::2::3\nc\nd::4')
  shows(t, wrong, { code: 1, err: "moldau: line 3: it has no '::' after the key; 2 records acknowledged\n" })
  t.equal((await run(broker, ['consume', 'keys', '--exit', '--format', '%k=%v'])).out, 'a=1\nb=2::3\n')
  const content = Buffer.from([0, 10, 255, 13, 10])
  const directory = temporaryDirectory()
  writeFileSync(`${directory}/binary`, content)
  shows(t, await run(broker, ['produce', 'file', '--file', `${directory}/binary`]), { code: 0 })
  const consumer = start(broker, ['consume', 'file', '--exit'])
  await consumer.ended
  t.strictSame(consumer.outBytes, Buffer.concat([content, Buffer.from('\n')]))
})

test('moldau produce writes nothing of an invalid document, and skips blank lines between keyed records', async t => {
  const { broker } = await brokerWith(t, { orders: 1 })
  const csv = ['produce', 'orders', '--csv', '--key-field', 'id', '-H', 'h=1']
  shows(t, await run(broker, csv, 'id;item\n1;tea\n2\n'), { code: 1, err: /^moldau: row 3: .*; 0 records ack/ })
  shows(t, await run(broker, csv, 'id;item\n3;tea\n'), { code: 0 })
  shows(t, await run(broker, ['produce', 'orders', '--key-separator', '\\t'], 'a\tb\n\t\n\n'), { code: 0 })
  const { out } = await run(broker, ['consume', 'orders', '--exit', '--format', '%k|%v|%h'])
  t.equal(out, '3|{"id":"3","item":"tea"}|h=1\na|b|\n||\n')
})

test('moldau consume selects records by offset, time, partition, number and filter', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 2 })
  const writer = await RecordWriter.open(remote)
  for (let i = 0; i < 20; i++) {
    const value = Buffer.from(`${i}`)
    const header = { key: 'even', value: Buffer.from(String(i % 2 === 0)) }
    const record = { key: Buffer.from(`k${i % 3}`), value, headers: [header], timestamp: 1_700_000_000_000 + i * 1000 }
    await writer.write({ topic: 'orders', partition: i < 10 ? 0 : 1, ...record })
  }
  await writer.flush()
  const values = async (...args: string[]): Promise<string> => {
    const { out, err } = await run(broker, ['consume', 'orders', ...args])
    return (
      err ||
      out
        .toString()
        .trim()
        .split('\n')
        .map(Number)
        .sort((a, b) => a - b)
        .join(' ')
    )
  }
  t.equal(await values('--exit', '-p', '1'), '10 11 12 13 14 15 16 17 18 19')
  t.equal(await values('--from', '-2', '--exit'), '8 9 18 19')
  t.equal(await values('--from', '3', '--to', '5', '-p', '0', '-p', '1'), '3 4 13 14')
  t.equal(await values('--from', '2023-11-14T22:13:27Z', '--to', '2023-11-14T22:13:33Z'), '7 8 9 10 11 12')
  t.equal(await values('--from', 'start', '-n', '3', '-p', '0'), '0 1 2', 'ends without --exit')
  t.equal(await values('--exit', '--filter', 'key=k1', '--filter', 'value=1*'), '1 10 13 16 19')
  t.equal(await values('--exit', '--filter', 'header:even=false', '--filter', 'value~^1[3-6]$'), '13 15')
})

test('moldau produce and consume print one line and exit with an error code for invalid arguments', async t => {
  const { broker } = await brokerWith(t, { orders: 2, small: 1 })
  const cases: readonly [string, number, RegExp][] = [
    ['consume order', 1, /^moldau: there is no topic 'order'; did you mean 'orders'\?\n$/],
    ['consume orders -p 7', 1, /^moldau: topic orders has no partition 7; it has the partitions 0 to 1\n$/],
    ['consume orders --from 18.12.2026', 2, /^moldau: --from: '18.12.2026' is not a valid offset or time; write /],
    ['consume orders --filter key', 2, /^moldau: --filter: 'key' is not a filter; write key=TEXT.*\n$/],
    ['consume orders --filter key~(', 2, /^moldau: --filter: Invalid regular expression.*\n$/],
    ['consume orders --format %x', 2, /^moldau: --format: '%x' is unknown.*\n$/],
    ['consume orders -p 0 -g billing', 2, /^moldau: --partition cannot be used with --group.*\n$/],
    ['consume orders -b localhost:x', 2, /^moldau: --bootstrap: .*write HOST:PORT.*\n$/],
    ['produce order', 1, /^moldau: there is no topic 'order'.*to create it: moldau topic create order\)\n$/],
    ['produce partitions', 1, /^moldau: there is no topic 'partitions'.*moldau topic create partitions\)\n$/],
    ['produce orders -p 7', 1, /^moldau: topic orders has no partition 7; it has the partitions 0 to 1\n$/],
    ['produce', 2, /^moldau: missing required argument 'TOPIC'; write moldau produce TOPIC\n$/],
    ['consume', 2, /^moldau: missing required argument 'TOPIC'; write moldau consume TOPIC .*\n$/],
    ['replay orders', 2, /^moldau: .*; write moldau replay TOPIC --from PLACE --into TOPIC .*\n$/],
    ['produce __cluster', 1, /^moldau: there is no topic '__cluster'.*\n$/],
    ['produce __consumer_offsets', 1, /^moldau: only brokers write to the internal topic __consumer_offsets; .*\n$/],
    [
      'replay orders --from start --into __consumer_offsets',
      1,
      /^moldau: only brokers write to the internal topic .*\n$/
    ],
    ['consume orders --exit --from 20261218', 1, /^moldau: the offset 20261218 is beyond the end, 0; a time is .*\n$/],
    ['produce orders --file nowhere', 2, /^moldau: --file nowhere: there is no such file\n$/],
    ['produce orders --file .', 2, /^moldau: --file \.: it is a directory\n$/],
    ['produce orders --compression \u001bc', 2, /^moldau: .*'\\x1bc' is invalid.*\n$/],
    ['produce orders --compression rar', 2, /^moldau: .*rar.*Allowed choices are none, gzip.*\n$/]
  ]
  const ended = await Promise.all(cases.map(([args]) => run(broker, args.split(' '))))
  for (const [index, [args, code, err]] of cases.entries()) shows(t, ended[index], { code, err }, args)
  const lines: readonly [string, RegExp][] = [
    [
      '{"value":"1"}\n{',
      /^moldau: line 2: no valid JSON \(.*\); what was read from line 2 on .*; 1 record acknowledged\n$/
    ],
    ['\n{"key":"1"}', /^moldau: line 2: the field "value" is missing.*; 0 records acknowledged\n$/],
    ['{"payload":"1"}', /^moldau: line 1: unknown field "payload"; there are topic, .*\n$/],
    ['{"value":{"base64":1}}', /^moldau: line 1: "value" must be a text, null, or .*\n$/],
    ['{"value":{"base64":"?"}}', /^moldau: line 1: "value" is not valid base64.*\n$/]
  ]
  for (const [input, err] of lines)
    shows(t, await run(broker, ['produce', 'orders', '--json'], input), { code: 1, err })
})

test('moldau produce stops at a refused record, and prints its line and how many were acknowledged', async t => {
  const { broker } = await brokerWith(t, { orders: 1 }, { settings: { 'message.max.bytes': 2000 } })
  const input = `${'a\n'.repeat(700)}${'b'.repeat(3000)}\nc\n`
  const ended = await run(broker, ['produce', 'orders'], input)
  shows(t, ended, {
    code: 1,
    err: /^moldau: line 701: topic orders: .*MESSAGE_TOO_LARGE\); 700 records acknowledged\n$/
  })
})

test('moldau consume exits without an error when the process that reads its output closes the pipe', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 })
  const writer = await RecordWriter.open(remote)
  for (let i = 0; i < 3000; i++) await writer.write({ topic: 'orders', key: null, value: Buffer.alloc(1000, 'x') })
  await writer.flush()
  const consumer = start(broker, ['consume', 'orders', '--from', 'start'])
  await once(consumer.child.stdout, 'data')
  consumer.child.stdout.destroy()
  shows(t, await consumer.ended, { code: 0, err: '' })
})

test('on Ctrl-C, moldau produce prints the number of acknowledged records, and drops an unfinished line', async t => {
  const { broker } = await brokerWith(t, { orders: 1 })
  const live = start(broker, ['consume', 'orders', '--from', 'start'])
  const producer = start(broker, ['produce', 'orders'])
  producer.child.stdin.write('one\ntwo\nthr')
  t.strictSame(await live.lines(2), ['one', 'two'])
  producer.child.kill('SIGINT')
  shows(t, await producer.ended, { code: 130, err: '2 records acknowledged\n' })
  live.child.kill('SIGINT')
  shows(t, await live.ended, { code: 0, err: '' })
})

test('consumers of a group share the partitions, commit what they have printed, and leave the group at Ctrl-C', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 4 })
  const input = Array.from({ length: 40 }, (_, index) => `k${index}:${index}\n`)
  const produce = (lines: readonly string[]) =>
    run(broker, ['produce', 'orders', '--key-separator', ':'], lines.join(''))
  await produce(input)
  const args = ['consume', 'orders', '--from', 'start', '-g', 'billing']
  const first = await run(broker, [...args, '-n', '15'])
  shows(t, first, { code: 0, err: '' })
  const second = start(broker, args)
  await second.lines(25)
  const third = start(broker, args)
  const group = async () => {
    const { groups } = await remote.toCoordinator('billing', describeGroups, { groups: ['billing'] }, () => 0, {
      upTo: 5
    })
    return groups[0]
  }
  const isShared = async (): Promise<boolean> => {
    const found = await group()
    return found?.groupState === 'Stable' && found.members.length === 2
  }
  await until(isShared)
  const isAllRead = new Promise<void>(resolve => {
    const check = () => {
      if (second.outLines.length + third.outLines.length >= 65) resolve()
    }
    for (const { child } of [second, third]) child.stdout.on('data', check)
  })
  await produce(input)
  await isAllRead
  second.child.kill('SIGINT')
  third.child.kill('SIGTERM')
  const ended = await Promise.all([second.ended, third.ended])
  shows(t, ended, [
    { code: 0, err: '' },
    { code: 0, err: '' }
  ])
  const lines = [first, ...ended].flatMap(each => each.out.split('\n').slice(0, -1).map(Number))
  const expected = input.flatMap((_, index) => [index, index])
  t.strictSame(
    lines.sort((a, b) => a - b),
    expected,
    'each record once'
  )
  shows(t, await group(), { groupState: 'Empty', members: [] })
  t.equal((await run(broker, [...args, '--exit'])).out, '', 'nothing is left')
})
