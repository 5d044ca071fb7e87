// `moldau replay` in a process of its own. It copies exactly the given range, and names the origin of each record in
// headers. It can copy a topic to itself. If a copy is interrupted, it can be continued with the commands that are
// printed.
import { randomBytes } from 'node:crypto'
import { type Test, test } from 'tap'
import { parseThrottle } from '../../../clients/operations/balance/throttle.ts'
import { parseByteRate, parseRate } from '../../../clients/operations/records/rate.ts'
import { preview, rangesOf } from '../../../clients/operations/replay-plan.ts'
import { ofTopic, settingsOf } from '../../../clients/operations/requests/configs.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { startBroker } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run, start } from './command-process.ts'

async function fill(remote: Remote, topic: string, records: number, partitions: number, bytes = 0): Promise<void> {
  const writer = await RecordWriter.open(remote, { compression: 'lz4' })
  for (let i = 0; i < records; i++) {
    const value = Buffer.from(`${i}`.padEnd(bytes))
    await writer.write({ topic, partition: i % partitions, key: Buffer.from(`k${i % 7}`), value, timestamp: 1000 + i })
  }
  await writer.flush()
}

/** Returns the partition, key, value and headers of each record. */
async function read(t: Test, broker: Awaited<ReturnType<typeof brokerWith>>['broker'], topic: string) {
  const { code, out } = await run(broker, ['consume', topic, '--exit', '--format', '%p|%k|%v|%h'])
  t.equal(code, 0)
  return out.toString().split('\n').slice(0, -1)
}

const settings = { 'log.retention.ms': -1 }

test("replay copies records to a new topic with the source's settings, and adds origin headers to them", async t => {
  const { broker, remote } = await brokerWith(t, { other: 5 }, { settings })
  await run(broker, ['topic', 'create', 'orders', '-p', '2', '-s', 'segment.bytes=2000000'])
  await fill(remote, 'orders', 20, 2)
  const args = ['replay', 'orders', '--from', '3', '--to', '5', '--into', 'copy']
  shows(t, await run(broker, args), {
    code: 1,
    err: "moldau: there is no topic 'copy'; add --create to create it with the settings of orders\n"
  })
  const plan = await run(broker, [...args, '--dry-run'])
  const table = [
    'PARTITION  FROM  TO  RECORDS  FIRST                     LAST',
    '        0     3   5        2  1970-01-01T00:00:01.006Z  1970-01-01T00:00:01.008Z',
    '        1     3   5        2  1970-01-01T00:00:01.007Z  1970-01-01T00:00:01.009Z\n'
  ].join('\n')
  t.equal(plan.out, table)
  t.equal(plan.err, '4 records would be copied to copy, which does not exist yet (--create creates it)\n')
  shows(t, await run(broker, [...args, '--create']), {
    code: 0,
    err: `${table.replace('RECORDS', 'OFFSETS')}created copy with the partitions and settings of orders\n4 records copied\n`
  })
  const origin = (partition: number, offset: number) =>
    `moldau.replay.topic=orders,moldau.replay.partition=${partition},moldau.replay.offset=${offset},` +
    `moldau.replay.timestamp=${1000 + offset * 2 + partition}`
  const copied = [
    `0|k6|6|${origin(0, 3)}`,
    `0|k1|8|${origin(0, 4)}`,
    `1|k0|7|${origin(1, 3)}`,
    `1|k2|9|${origin(1, 4)}`
  ]
  t.strictSame((await read(t, broker, 'copy')).sort(), copied.sort())
  const [made = []] = await settingsOf(remote, [ofTopic('copy')])
  shows(
    t,
    made.filter(each => each.isSetHere),
    [{ name: 'segment.bytes', value: '2000000' }]
  )
  t.equal((await topicsOf(remote, ['copy']))[0]?.partitions.length, 2)

  await run(broker, ['replay', 'copy', '--from', 'start', '--into', 'other', '--filter', 'value=8'])
  shows(t, await read(t, broker, 'other'), [new RegExp(`^\\d\\|k1\\|8\\|${origin(0, 4)}$`)], 'the first origin')
  const filtered = await run(broker, [...args, '--dry-run', '-o', 'json', '--filter', 'key=k1'])
  shows(t, JSON.parse(filtered.out).partitions, [
    { records: 1, first: 1008 },
    { records: 0, first: null }
  ])
})

test('replay of a topic into itself copies each record only once', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 }, { settings })
  await fill(remote, 'orders', 5000, 1, 1000)
  shows(t, await run(broker, ['replay', 'orders', '--from', 'start', '--into', 'orders']), {
    code: 0,
    err: /^5,000 records copied$/m
  })
  const values = (await read(t, broker, 'orders')).map(each => each.split('|')[2]?.trim())
  const once = Array.from({ length: 5000 }, (_, index) => `${index}`)
  t.strictSame(values, [...once, ...once])
})

test('an interrupted replay prints the commands to resume it', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 3, copy: 3 }, { settings })
  await fill(remote, 'orders', 900, 3)
  // At this rate the first partition takes minutes, so the signal always comes before that partition is finished.
  const args = ['replay', 'orders', '--from', '1', '--into', 'copy', '--filter', 'key~^k[1-6]$', '--rate', '2/s']
  const watching = start(broker, ['consume', 'copy', '--from', 'start'])
  const copying = start(broker, args)
  await watching.lines(2)
  copying.child.kill('SIGINT')
  const ended = await copying.ended
  watching.child.kill('SIGINT')
  shows(t, ended, { code: 130, err: /^\d+ records copied\nto copy the rest:$/m })
  const commands = ended.err.split('\n').filter(each => each.startsWith('  moldau replay '))
  t.match(
    commands[0],
    /^ {2}moldau replay orders --into copy --filter ['"]key~\^k\[1-6\]\$['"] --rate 2\/s -p 0 --from \d+ --to 300$/
  )
  for (const command of commands) {
    const typed = command.replace(/['"]/g, '').trim().split(' ').slice(1)
    shows(t, await run(broker, [...typed, '--rate', '1GB/s']), { code: 0 })
  }
  const found = (await read(t, broker, 'copy')).map(each => Number(each.split('|')[2])).sort((a, b) => a - b)
  const expected = Array.from({ length: 900 }, (_, index) => index).filter(each => each >= 3 && each % 7 !== 0)
  t.strictSame(found, expected, 'each record once')
})

test('replay stops at a record that the target topic refuses, and prints the command to resume there', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 }, { settings })
  await run(broker, ['topic', 'create', 'small', '-p', '1', '-s', 'max.message.bytes=1000'])
  await fill(remote, 'orders', 10, 1)
  const writer = await RecordWriter.open(remote)
  // A random value cannot be compressed, so it is too large for the topic.
  await writer.write({ topic: 'orders', key: null, value: randomBytes(2000) })
  await writer.flush()
  await fill(remote, 'orders', 10, 1)
  const ended = await run(broker, ['replay', 'orders', '--from', 'start', '--into', 'small'])
  shows(t, ended, {
    code: 1,
    err: /moldau replay orders --into small -p 0 --from 10 --to 21\nmoldau: .*MESSAGE_TOO_LARGE\)\n$/
  })
  t.equal((await read(t, broker, 'small')).length, 10)
})

test('times select records whose timestamps are out of order, also when a copy is resumed', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1, copy: 1 }, { settings })
  const writer = await RecordWriter.open(remote)
  for (const second of [10, 5, 25, 15, 90, 12])
    await writer.write({ topic: 'orders', key: null, value: Buffer.from(`${second}`), timestamp: second * 1000 })
  await writer.flush()
  const range = ['orders', '--from', '1970-01-01T00:00:10Z', '--to', '1970-01-01T00:00:20Z']
  const consumed = async (...words: string[]) => String((await run(broker, ['consume', ...words])).out)
  t.equal(await consumed(...range), '10\n15\n12\n')
  t.equal(await consumed(...range, '--max-lateness', '10s'), '10\n15\n')
  broker.faults.fail('Produce', 'INVALID_RECORD', { times: 100 })
  const { err } = await run(broker, ['replay', ...range, '--exact', '--into', 'copy'])
  broker.faults.clear()
  await run(broker, /moldau (replay .*)/.exec(err)![1]!.replace(/['"]/g, '').split(' '))
  t.equal(await consumed('copy', '--exit'), '10\n15\n12\n')

  const [topic] = await topicsOf(remote, ['orders'])
  const to = { kind: 'time', timestamp: 11_000 } as const
  const { parts } = await preview(remote, (await rangesOf(remote, topic!, { from: { kind: 'start' }, to })).spans)
  const part = { topic: 'orders', partition: 0, from: 0, to: 6, records: null, first: 10_000, last: 5000 }
  t.strictSame(parts, [part], 'the preview does not search the topic for the last selected record')
})

test('all rates in bytes have the same units, and the same words for no limit', t => {
  const rates = { '2MB/s': 2 ** 21, '2 MiB': 2 ** 21, '2048B': 2048, none: Infinity, off: Infinity }
  for (const [text, rate] of Object.entries(rates)) {
    t.strictSame([parseRate(text).perSecond, parseByteRate(text), parseThrottle(text)], [rate, rate, rate], text)
  }
  t.strictSame(['2048', '2k'].map(parseThrottle), [2048, 2048])
  t.throws(() => parseThrottle('50'), { code: 'ERR_USAGE', message: /at least 1KB/ })
  t.end()
})

test('the rate limit of replay is parsed as records or bytes per second', t => {
  t.strictSame(parseRate('1000/s'), { perSecond: 1000, unit: 'records' })
  t.strictSame(parseRate('1.5mb/s'), { perSecond: 1_572_864, unit: 'bytes' })
  for (const text of ['', '0/s', '5/m', '5k/s', 'fast', '99999TB'])
    t.throws(() => parseRate(text), { code: 'ERR_USAGE' }, text)
  t.end()
})

test('the rate holds after the broker has hung', async t => {
  const broker = await startBroker({ topics: ['old:1', 'again:1:delete:message.timestamp.type=LogAppendTime'] })
  t.teardown(() => broker.stop())
  await broker.produce(
    'old',
    Array.from({ length: 150 }, () => ({ value: 'x' }))
  )
  broker.faults.delay('Produce', 2000)
  const { code } = await run(broker, [
    'replay',
    'old',
    '--from',
    'start',
    '--into',
    'again',
    '--rate',
    '100/s',
    '--yes'
  ])
  const times = (await broker.records('again')).map(each => Number(each.timestamp))
  t.strictSame([code, times.length], [0, 150])
  t.ok(Math.max(...times) - Math.min(...times) > 700, 'only the first 50 arrive at once')
})
