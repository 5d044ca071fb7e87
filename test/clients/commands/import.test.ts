// Imports of old records, and of more input than fits in memory.
import { closeSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { test } from 'tap'
import { PipedLines } from '../../../clients/operations/records/piped-lines.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { CLI, startMoldau, TestProgram, UNHOOKED } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { startConsole } from '../console/console-process.ts'
import { send } from '../console/secured-console.ts'
import { brokerWith, run, start } from './command-process.ts'

const DAY_MS = 86_400_000
const recordsAt = (...timestamps: number[]) => timestamps.map(timestamp => ({ timestamp, value: 'x' }))
const linesAt = (...timestamps: number[]): string =>
  recordsAt(...timestamps)
    .map(each => JSON.stringify(each))
    .join('\n')
const OLD = Date.now() - 8 * DAY_MS
const refused = (place: string) => ({
  code: 1,
  err: new RegExp(`^moldau: ${place}: topic week keeps records for 7d.*retention.ms=-1.*; 0 records acknowledged\n$`)
})

function keptIn(message: string): string {
  const path = / on is in (.*\.jsonl) /.exec(message)?.[1] ?? 'no file is named'
  const text = readFileSync(path, 'utf8')
  rmSync(path)
  return text
}

test('produce writes nothing if retention has passed a timestamp', async t => {
  const { broker } = await brokerWith(t, { week: 1 })
  const produce = (input: string, ...flags: string[]) => run(broker, ['produce', 'week', '--json', ...flags], input)
  const lines = `${linesAt(Date.now())}\n`.repeat(150_000) + linesAt(OLD)
  shows(t, await produce(lines), refused('line 150001'))
  shows(t, await produce(JSON.stringify(recordsAt(Date.now(), OLD))), refused('item 2'))
  shows(t, await produce(linesAt(1_797_000_000)), { code: 1, err: /1797000000 looks like seconds/ })
  t.strictSame(await broker.records('week'), [])
  t.strictSame(await produce(linesAt(OLD + 2 * DAY_MS, -1)), { code: 0, out: '', err: '2 records acknowledged\n' })
  for (const [flag, isOld] of [
    ['--new-timestamps', false],
    ['--allow-expired', true]
  ] as const) {
    shows(t, await produce(linesAt(OLD), flag), { code: 0, err: '1 record acknowledged\n' })
    t.equal((await broker.records('week')).at(-1)?.timestamp.getTime() === OLD, isOld, flag)
  }
  for (const [index, setting] of [
    'retention.ms=-1',
    'message.timestamp.type=LogAppendTime',
    'cleanup.policy=compact'
  ].entries()) {
    await run(broker, ['topic', 'create', `keeps-${index}`, '-s', setting])
    const line = JSON.stringify({ timestamp: OLD, key: 'k', value: 'x' })
    shows(t, await run(broker, ['produce', `keeps-${index}`, '--json'], line), { code: 0 }, setting)
  }
  broker.faults.fail('DescribeConfigs', 'TOPIC_AUTHORIZATION_FAILED')
  shows(t, await produce(linesAt(OLD, OLD)), { code: 0, err: /^.*retention of topic week cannot be read.*\n2 records/ })
})

test('a file on standard input is checked completely', async t => {
  const { broker } = await brokerWith(t, { week: 1 })
  const file = join(temporaryDirectory(), 'records.jsonl')
  const produce = (lines: string) => {
    writeFileSync(file, Buffer.from(`\uFEFF${lines}`, 'utf16le'))
    const input = openSync(file, 'r')
    t.teardown(() => closeSync(input))
    const words = [...UNHOOKED, CLI, 'produce', 'week', '--json', '-b', broker.bootstrap]
    return new TestProgram(words, { stdio: [input, 'pipe', 'pipe'] }).ended
  }
  const fresh = Array.from({ length: 5000 }, Date.now)
  shows(t, await produce(linesAt(...fresh, OLD)), refused('line 5001'))
  shows(t, await produce(linesAt(...fresh)), { code: 0, err: '5,000 records acknowledged\n' })
})

test('a pipe that stays open is written as it arrives, up to an expired record', async t => {
  const { broker } = await brokerWith(t, { week: 1 })
  const { child, ended } = start(broker, ['produce', 'week', '--json'])
  child.stdin.write(`${linesAt(Date.now())}\n{"value":`)
  await until(async () => (await broker.records('week')).length === 1)
  child.stdin.write(`"split"}\n${linesAt(OLD, Date.now())}\n`)
  shows(t, await ended, { code: 1, err: /line 3: topic week keeps.*from line 3 on.*; 2 records acknowledged/ })
  t.match(keptIn((await ended).err), new RegExp(`^${linesAt(OLD)}\n.+\n$`))
})

test('the backlog of a pipe ends at its size limit, and a failure comes after its lines', async t => {
  const read = async (bytesMax: number) => {
    async function* chunks() {
      for (const each of ['a\n', 'b\n', 'c\n']) yield Buffer.from(each)
      throw new Error('broken')
    }
    const limits = { graceMs: 60_000, bytesPerMs: 1, bytesMax }
    const pipe = new PipedLines(Readable.from([]), new AbortController().signal, chunks(), limits)
    let seen = ''
    for await (const lines of pipe.ahead) seen += lines
    seen += ' '
    await t.rejects(async () => {
      for await (const lines of pipe.lines) seen += lines
    }, /broken/)
    return seen
  }
  t.strictSame([await read(3), await read(100)], ['ab abc', 'abc abc'])
})

test('Ctrl-C ends a pipe, and the lines that were read are written', async t => {
  const { broker } = await brokerWith(t, { week: 1 })
  const { child, ended } = start(broker, ['produce', 'week', '--json'])
  // The unfinished line is longer than the pipe, so all others have been read when the write ends.
  const input = `${'{"value":"x"}\n'.repeat(1000)}{"value":"${'x'.repeat(2_000_000)}`
  await new Promise(resolve => child.stdin.write(input, resolve))
  child.kill('SIGINT')
  shows(t, await ended, { code: 130, err: '1,000 records acknowledged\n' })
})

test('a failed import closes a long pipe, and keeps the lines that it has read and not written', async t => {
  const { broker } = await brokerWith(t, { week: 1 }, { settings: { 'message.max.bytes': 2000 } })
  const fresh = `${linesAt(Date.now())}\n`
  const old = `${linesAt(OLD)}\n`
  const { child, ended } = start(broker, ['produce', 'week', '--json'])
  child.stdin.on('error', () => {})
  t.ok(await new Promise(resolve => child.stdin.write(old + fresh.repeat(200_000), resolve)), 'the source fails')
  t.ok(keptIn((await ended).err).startsWith(old + fresh))
  const keptOf = async (input: string) => keptIn((await run(broker, ['produce', 'week', '--json'], input)).err)
  const tail = fresh.repeat(5000)
  t.ok((await keptOf(fresh + old + tail)) === fresh + old + tail, 'refused')
  t.ok((await keptOf(`${fresh}{\n${tail}`)) === `{\n${tail}`, 'invalid')
  const large = `{"value":"${'x'.repeat(3000)}"}\n`
  t.ok((await keptOf(large + tail)) === large + tail, 'refused by the broker')
})

test('a replay copies nothing if retention has passed a timestamp that it keeps', async t => {
  const broker = await startConsole(t)
  await run(broker, ['topic', 'create', 'archive', '-p', '1', '-s', 'retention.ms=-1'])
  await run(broker, ['topic', 'create', 'week', '-p', '1'])
  await run(broker, ['produce', 'archive', '--json'], linesAt(Date.now(), 1000, 2000, Date.now()))
  const replay = (flags: string) => run(broker, ['replay', 'archive', ...flags.split(' ')])
  const keeping = '--into week --keep-timestamps'
  const err = /^moldau: topic week keeps records for 7d.*1970-01-01T00:00:01.*omit --keep-timestamps.*\n$/
  for (const flags of ['--from 0', '--from 0 --dry-run'])
    shows(t, await replay(`${keeping} ${flags}`), { code: 1, err })
  const request = { topic: 'archive', from: '0', into: 'week', keepTimestamps: true }
  for (const dryRun of [true, false]) {
    const response = await send(broker.address, {}, 'POST /api/replays', { ...request, dryRun })
    shows(t, response, { status: 422, text: /week keeps records for 7d.*omit keepTimestamps/ })
  }
  t.equal((await run(broker, ['consume', 'week', '--exit'])).out, '')
  for (const [flags, count] of [
    [`${keeping} --from 1h`, 2],
    [`${keeping} --from 2 --filter timestamp>2000`, 1],
    [`${keeping} --from 0 --allow-expired`, 4],
    ['--from 0 --into week', 4],
    ['--from 0 --into new --create --keep-timestamps', 4]
  ] as const) {
    shows(t, await replay(flags), { code: 0, err: new RegExp(`${count} records? copied`) }, flags)
  }
  shows(t, await send(broker.address, {}, 'POST /api/replays', { ...request, allowExpired: true }), { status: 200 })
})

test('a JSON array is not written line by line', async t => {
  const { broker } = await brokerWith(t, { week: 1 })
  const input = JSON.stringify(recordsAt(Date.now()), null, 2)
  shows(t, await run(broker, ['produce', 'week'], input), { code: 1, err: /needs --json; 0 records acknowledged/ })
})

test('an import larger than the heap is checked before it is written, and leaves no file', async t => {
  const { broker } = await brokerWith(t, { large: 1 })
  const directory = temporaryDirectory()
  const produce = async (flags: readonly string[], input = '') => {
    const env = {
      MOLDAU_BOOTSTRAP: broker.bootstrap,
      NODE_OPTIONS: '--max-old-space-size=48',
      TMPDIR: directory,
      TEMP: directory
    }
    const { child, ended } = startMoldau(['produce', 'large', ...flags], { env })
    child.stdin.end(input)
    return await ended
  }
  const cells = Array.from({ length: 600 }, () => `"${'x'.repeat(100_000)}"`)
  shows(t, await produce(['--json'], `[${cells.join()},]`), {
    code: 1,
    err: /line 1, column 60001802: expected a value.*; 0 records acknowledged/
  })
  t.strictSame(readdirSync(directory), [])
  const file = join(directory, 'large.csv')
  writeFileSync(file, `text\n${cells.join('\n')}`)
  shows(t, await produce(['--csv', '--file', file]), { code: 0, err: '600 records acknowledged\n' })
})
