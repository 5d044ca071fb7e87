// The same ranges in every reader: the commands, the HTTP API and `kafka.replay()`.
import { type Test, test } from 'tap'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { findLateRecord } from '../../../clients/operations/requests/late-records.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { type ConsoleProcess, startConsole } from '../console/console-process.ts'
import { send } from '../console/secured-console.ts'
import { brokerWith, run, start } from './command-process.ts'

interface Range {
  readonly from: string
  readonly to?: string
  readonly exact?: boolean
}

const at = (second: number): string => new Date(second * 1000).toISOString()

async function write(remote: Remote, seconds: readonly number[]): Promise<void> {
  const writer = await RecordWriter.open(remote)
  for (const each of seconds)
    await writer.write({ topic: 'sales', key: null, value: Buffer.from(`${each}`), timestamp: each * 1000 })
  await writer.flush()
}

async function brokerWithSales(t: Test, seconds: readonly number[]): Promise<ConsoleProcess> {
  const broker = await startConsole(t, ['log.retention.ms=-1'])
  await run(broker, ['topic', 'create', 'sales', '-p', '1'])
  await write(broker.remote, seconds)
  return broker
}

/** Whether each reader has refused the range, how many records it has found, and what it has said. */
async function readers(broker: ConsoleProcess, range: Range) {
  const { from, to, exact } = range
  const flags = [
    '--from',
    from,
    ...(to ? ['--to', to] : []),
    ...(exact === undefined ? [] : [exact ? '--exact' : '--no-exact'])
  ]
  const query = new URLSearchParams(Object.entries(range).map(([name, value]): [string, string] => [name, `${value}`]))
  const http = async (request: string, body?: object) => {
    const { status, text } = await send(broker.address, {}, request, body)
    const { records, error, warnings = [] } = JSON.parse(text)
    return { isRefused: status !== 200, count: records?.length ?? records, said: error ?? warnings.join('\n') }
  }
  const consumed = await run(broker, ['consume', 'sales', '--exit', ...flags])
  const planned = await run(broker, ['replay', 'sales', '--into', 'sales', '--dry-run', ...flags])
  return {
    commands: [
      { isRefused: consumed.code !== 0, count: consumed.out.split('\n').length - 1, said: consumed.err },
      {
        isRefused: planned.code !== 0,
        count: Number(/(\d+) records? would/.exec(planned.err)?.[1]),
        said: planned.err.replace(/.*would be copied.*\n/, '')
      }
    ],
    http: [
      await http(`GET /api/topics/sales/records?${query}`),
      await http(`GET /api/topics/sales/records/export?${query}`)
    ],
    preview: await http('POST /api/replays', { topic: 'sales', into: 'sales', dryRun: true, ...range })
  }
}

test('every reader reports a bad range', async t => {
  const broker = await brokerWithSales(t, [10, 20, 30])
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
  const reversed = { isRefused: true, said: /ends before it begins/, library: /at or after from/ }
  const table: (Range & { isRefused: boolean; said: RegExp; library?: RegExp })[] = [
    { from: '2', to: '1', ...reversed },
    { from: at(30), to: at(10), ...reversed },
    { from: '-1', to: '-2', isRefused: true, said: reversed.said },
    { from: 'now', to: '1h', isRefused: true, said: reversed.said },
    { from: '20270102', isRefused: true, said: /beyond the end/ },
    { from: '1700000000', isRefused: true, said: /Unix time/, library: /Unix time/ },
    { from: '2026-02-31', isRefused: true, said: /is not a valid offset or time/, library: /valid Date/ }
  ]
  for (const { isRefused, said, library, ...range } of table) {
    const { commands, http, preview } = await readers(broker, range)
    const all = [...commands, ...http, preview]
    if (range.to === undefined) {
      const { code, err } = await run(broker, [
        'group',
        'seek',
        'g',
        '--topic',
        'sales',
        '--to',
        range.from,
        '--create',
        '--dry-run'
      ])
      all.push({ isRefused: code !== 0, count: 0, said: err })
    }
    shows(
      t,
      all,
      all.map(() => ({ isRefused, said })),
      JSON.stringify(range)
    )
    const replay = async () => {
      for await (const _ of kafka.replay({ topic: 'sales', ...range })) t.fail('a record')
    }
    if (library !== undefined) await t.rejects(replay, library)
  }
})

test('a reader warns of the late records that it passes over, unless it is told what a time means', async t => {
  const broker = await brokerWithSales(t, [10, 20, 15, 25, 30, 5])
  const check = async (range: Range, count: number, ofCommands: RegExp | '' = '', ofHttp: RegExp | '' = '') => {
    const { commands, http, preview } = await readers(broker, range)
    shows(
      t,
      commands,
      commands.map(() => ({ count, said: ofCommands }))
    )
    shows(
      t,
      http,
      http.map(() => ({ count, said: ofHttp }))
    )
    shows(t, preview, { isRefused: false, said: ofHttp })
  }
  const range = { from: at(20), to: at(30) }
  await check(range, 2, /^moldau: .*offset 2 of sales:0; --no-exact includes them.*\n$/, /offset 2 .*exact=false/)
  await check({ ...range, exact: true }, 2)
  await check({ ...range, exact: false }, 3)
  await check({ from: at(25), to: at(30) }, 1)
  shows(t, await run(broker, ['consume', 'sales', '--no-exact', '--max-lateness', '1h']), { err: /cannot be used/ })
})

test('for an endless reader, a time only sets the start', async t => {
  const { broker, remote } = await brokerWith(t, { sales: 1 }, { settings: { 'log.retention.ms': -1 } })
  await write(remote, [20])
  const reading = start(broker, ['consume', 'sales', '--from', at(20), '-n', '5'])
  await reading.lines(1)
  await write(remote, [11, 21])
  await reading.lines(2)
  await write(remote, [12, 22])
  shows(t, await reading.ended, { code: 0, out: '20\n11\n21\n12\n22\n', err: '' })
})

test('a search for late records that fails or takes too long is undecided', async t => {
  const { broker, remote } = await brokerWith(t, { sales: 1 }, { settings: { 'log.retention.ms': -1 } })
  await write(remote, [20, 10])
  const ranges = [{ topic: 'sales', partition: 0, from: 0, to: 2, stableTo: 2, laterFrom: 2, skipped: [] }]
  const search = (limitMs: number) =>
    findLateRecord(remote, ranges, { since: 20_000, isolation: 'read_committed', limitMs })
  broker.faults.fail('Fetch', 'INVALID_REQUEST')
  t.equal(await search(30_000), 'undecided')
  broker.faults.fail('ListOffsets', 'NOT_LEADER_OR_FOLLOWER', { times: 10_000 })
  t.equal(await search(50), 'undecided')
})

test('the result of a replay has the time of its last record, also if a late one follows it', async t => {
  const { broker, remote } = await brokerWith(t, { sales: 1, copy: 1 }, { settings: { 'log.retention.ms': -1 } })
  await write(remote, [20, 25, 10])
  const { out } = await run(broker, ['replay', 'sales', '--from', at(20), '--into', 'copy', '-o', 'json'])
  shows(t, JSON.parse(out).partitions, [{ first: 20_000, last: 25_000 }])
})

test('a place from the end counts records, and no markers or aborted records', async t => {
  const broker = await brokerWithSales(t, [10])
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: 'till' })
  t.teardown(() => producer.disconnect())
  await producer.connect()
  const begin = async (values: string) => {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'sales', messages: Array.from(values, value => ({ value })) })
    return transaction
  }
  await (await begin('ab')).commit()
  await (await begin('c')).commit()
  await (await begin('xxxxxxx')).abort()
  // This transaction can write only after the marker of the last one.
  const open = await begin('d')
  const consumed = async (flags: string) =>
    (await run(broker, `consume sales --exit ${flags}`.split(' '))).out.replaceAll('\n', '')
  t.equal(await consumed('--from -2 --open-transactions stop'), 'bc')
  await open.commit()
  await until(async () => (await consumed('--from -1 --open-transactions stop')) === 'd')
  t.equal(await consumed('--from -9 --to -1'), '10abc')
  t.equal(await consumed('--from -2 --isolation read_uncommitted'), 'xd')
  const { commands, http } = await readers(broker, { from: '-3' })
  t.strictSame(
    [...commands, ...http].map(each => each.count),
    [3, 3, 3, 3]
  )
})
