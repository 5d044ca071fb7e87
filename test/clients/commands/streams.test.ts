// Output that fails, input as Windows saves it, and names that a terminal would act on.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { test } from 'tap'
import { escaped, unescaped } from '../../../broker/metrics/exposition.ts'
import { createLogger, readableLine } from '../../../broker/runtime/logger.ts'
import { printableJson, tableText } from '../../../clients/commands/base/print.ts'
import { commandLine } from '../../../clients/console/page/text/terminal.ts'
import { parseFormat } from '../../../clients/operations/records/record-format.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { shellWord } from '../../../clients/operations/shell-command.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { needsLinux, needsUnix } from '../../systems.ts'
import { brokerWith, run, start } from './command-process.ts'
import { startOnTerminal } from './terminal.ts'

const HOSTILE = 'a\u001b]0;title\u0007\u009b2J\u202e'
const ACTED_ON = /(?!\n)[\p{Cc}\u202e]/u

test('tables, JSON and the readable log spell out control characters', async t => {
  t.equal(tableText(['A'], [[`${HOSTILE}\nb`]]), 'A\na\\x1b]0;title\\x07\\x9b2J\\u202e b\n')
  const json = printableJson(JSON.stringify([HOSTILE], null, 2))
  t.notMatch(json, ACTED_ON)
  t.strictSame(JSON.parse(json), [HOSTILE])
  t.match(readableLine(JSON.stringify({ group: 'a\u001bc' })), 'group=a\\u001bc\n')
})

test('both forms of the log, and a record on a terminal, have no control characters', async t => {
  for (const readable of [true, false]) {
    const lines: string[] = []
    createLogger({ level: 'info', readable, to: { write: line => lines.push(line) } }).info(
      { group: HOSTILE },
      'group-changed'
    )
    t.match(lines.join(), '\\u009b2J\\u202e')
  }
  const record = { offset: 0, timestamp: 0, key: null, value: Buffer.from('a\nb\u202e'), headers: [] }
  t.equal(parseFormat('%v', true)('orders', 0, record).join(''), 'a\\nb\\u202e\n')
})

test('the label of a metric has no control characters, and identifies one name', async t => {
  const unit = fc.constantFrom('\\', 'u001b', 'u005c', 'u000a', 'n', '"', '\n', '\u001b', '\u202e')
  await fc.assert(
    fc.property(fc.string({ unit }), name => !ACTED_ON.test(escaped(name)) && unescaped(escaped(name)) === name),
    { numRuns: 2000 }
  )
  t.equal(escaped('SALES\\u1234'), 'SALES\\\\u1234')
})

test('no command prints the escapes in the name of a group, or in a record on a terminal', longOnly, async t => {
  const { broker } = await brokerWith(t, { orders: 1 })
  await run(broker, ['produce', 'orders', '-H', `${HOSTILE}=1`], 'a\n')
  await run(broker, ['consume', 'orders', '--exit', '-g', HOSTILE])
  const lines = [
    ['group', 'list'],
    ['group', 'describe', HOSTILE],
    ['group', 'describe', 'other'],
    ['group', 'seek', HOSTILE, '--to', 'start'],
    ['consume', 'orders', '--exit', '--format', '%h'],
    ['consume', 'orders', '--exit', '-o', 'json']
  ]
  for (const words of lines) {
    const { out, err } = await startOnTerminal(words, { MOLDAU_BOOTSTRAP: broker.bootstrap }).ended
    t.match(out + err, 'title')
    t.notMatch(out + err, /(?!\n)\p{Cc}/u, words.slice(0, 2).join(' '))
  }
})

test('the commands of the console put a name that looks like a flag after --', async t => {
  t.equal(commandLine('h:1', ['consume', '-x', '--exit'], { '-p': 1 }), 'moldau consume --exit -p 1 -b h:1 -- -x')
  t.equal(commandLine('localhost:9092', ['group', 'delete', '--help']), 'moldau group delete -- --help')
  t.equal(commandLine('localhost:9092', ['quota', 'set', '--user', '-x']), 'moldau quota set --user -x')
  t.equal(commandLine('localhost:9092', ['topic', 'create', 'a', '--compact']), 'moldau topic create a --compact')
})

test('a shell reads a quoted name back', needsUnix('bash'), async t => {
  const names = [`${HOSTILE}'\\1`, 'it\'s "$a" `b`', '', '=ls', '~', 'a\n1']
  const words = names.map(name => shellWord(name)).join(' ')
  t.notMatch(words, ACTED_ON)
  t.equal(execFileSync('bash', ['-c', `printf '<%s>' ${words}`]).toString(), `<${names.join('><')}>`)
})

test('a command whose reader has left finishes its changes without a word', async t => {
  const { broker, remote } = await brokerWith(t, {})
  const directory = temporaryDirectory({ 'a.json': JSON.stringify({ topics: [{ name: 'a' }, { name: 'b' }] }) })
  const { child, ended } = start(broker, ['apply', join(directory, 'a.json')])
  child.stdout.destroy()
  shows(t, await ended, { code: 0, err: '' })
  await eventually(
    () => topicsOf(remote, null),
    topics => topics.length === 2
  )
})

test('output that does not fit is a failure with one line', needsLinux('/dev/full'), async t => {
  const cwd = temporaryDirectory()
  const into = (shell: string, ...args: string[]) => startMoldau(args, { cwd, under: ['sh', '-c', shell, '-'] }).ended
  const [full, cut] = await Promise.all([into('"$@" >/dev/full', '--help'), into('ulimit -f 1; "$@" >out', 'config')])
  shows(t, full, { code: 1, err: 'moldau: the output is incomplete: no space left on device\n' })
  shows(t, cut, { code: 1, err: 'moldau: the output is incomplete: file too large\n' })
})

test('consume commits no record that a full disk has refused', needsLinux('/dev/full'), async t => {
  const { broker } = await brokerWith(t, { orders: 1 })
  await run(broker, ['produce', 'orders'], 'a\n')
  const words = ['consume', 'orders', '--exit', '-g', 'g', '-b', broker.bootstrap]
  const ended = await startMoldau(words, { under: ['sh', '-c', '"$@" >/dev/full', '-'] }).ended
  shows(t, ended, { code: 1, err: /^moldau: the output is incomplete.*\n.*group g was not moved\n$/ })
  shows(t, await run(broker, words), { out: 'a\n' })
})

test('a password may come in UTF-16 with CRLF, but not in an unknown code page', async t => {
  const { broker } = await brokerWith(t, {})
  const add = (name: string, input: Buffer) => run(broker, ['user', 'add', name, '--password-stdin'], input)
  const [wide, other] = await Promise.all([
    add('a', Buffer.from('\ufeffgrün\r\n', 'utf16le')),
    add('b', Buffer.from('5\x80\r\n', 'latin1'))
  ])
  shows(t, wide, { code: 0, err: '' })
  shows(t, other, { code: 1, err: /^moldau: the password on standard input: .*save it as UTF-8\n$/ })
})

test('produce draws no counter while a person types', async t => {
  const { broker } = await brokerWith(t, { orders: 1 })
  // Each interval of the command passes at once.
  const atOnce = 'const real = setInterval; globalThis.setInterval = (f, ms) => (ms === 1000 && f(), real(f, ms))'
  const { child, ended } = startOnTerminal(['produce', 'orders'], { MOLDAU_BOOTSTRAP: broker.bootstrap }, atOnce)
  child.stdin.end('a\n')
  shows(t, await ended, { code: 0, err: /^type one record per line.*\n1 record acknowledged\n$/ })
})
