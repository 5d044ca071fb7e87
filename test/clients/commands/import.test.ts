// Imports of old records, and of more input than fits in memory.
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { startConsole } from '../console/console-process.ts'
import { send } from '../console/secured-console.ts'
import { brokerWith, run } from './command-process.ts'

const DAY_MS = 86_400_000
const recordsAt = (...timestamps: number[]) => timestamps.map(timestamp => ({ timestamp, value: 'x' }))
const linesAt = (...timestamps: number[]): string =>
  recordsAt(...timestamps)
    .map(each => JSON.stringify(each))
    .join('\n')
const warningsIn = (text: string): string[] => text.split('\n').filter(each => each.includes('retention'))

test('produce warns once if retention has passed the timestamps', async t => {
  const { broker } = await brokerWith(t, { week: 1 })
  const produce = async (topic: string, input: string) => {
    const { code, err } = await run(broker, ['produce', topic, '--json'], input)
    t.equal(code, 0, err)
    return warningsIn(err)
  }
  const old = Date.now() - 8 * DAY_MS
  shows(t, await produce('week', linesAt(Date.now(), old, old)), [/week keeps records for 7d.*raise/])
  shows(t, await produce('week', JSON.stringify(recordsAt(1_797_000_000, old))), [/1797000000 looks like seconds/])
  t.strictSame(await produce('week', linesAt(old + 2 * DAY_MS, -1)), [])
  for (const [index, setting] of ['retention.ms=-1', 'message.timestamp.type=LogAppendTime'].entries()) {
    await run(broker, ['topic', 'create', `keeps-${index}`, '-s', setting])
    t.strictSame(await produce(`keeps-${index}`, linesAt(old)), [], setting)
  }
  broker.faults.fail('DescribeConfigs', 'TOPIC_AUTHORIZATION_FAILED')
  t.strictSame(await produce('week', linesAt(old)), [], 'without the permission to read the settings')
})

test('a replay warns once if retention has passed the timestamps that it keeps', async t => {
  const broker = await startConsole(t)
  await run(broker, ['topic', 'create', 'archive', '-p', '1', '-s', 'retention.ms=-1'])
  await run(broker, ['topic', 'create', 'week', '-p', '1'])
  await run(broker, ['produce', 'archive', '--json'], linesAt(Date.now(), 1000, 2000, Date.now()))
  const replay = async (...flags: string[]) => warningsIn((await run(broker, ['replay', 'archive', ...flags])).err)
  const warning = /week keeps records for 7d.*1970-01-01T00:00:01.*omit --keep-timestamps/
  shows(t, await replay('--from', '0', '--into', 'week', '--keep-timestamps'), [warning])
  shows(t, await replay('--from', '0', '--into', 'week', '--keep-timestamps', '--dry-run'), [warning])
  t.strictSame(await replay('--from', '1', '--into', 'week'), [])
  t.strictSame(await replay('--from', '1', '--into', 'new', '--create', '--keep-timestamps'), [])
  for (const dryRun of [true, false]) {
    const request = { topic: 'archive', from: '1', into: 'week', keepTimestamps: true, dryRun }
    const { text } = await send(broker.address, {}, 'POST /api/replays', request)
    shows(t, JSON.parse(text).warnings, [/week keeps records for 7d.*omit keepTimestamps/])
  }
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
