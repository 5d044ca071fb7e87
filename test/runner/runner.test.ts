// The runner of `npm test`, with test files that pass, fail, crash and hang.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { directoryInProject, temporaryDirectory } from '../harness/directories.ts'
import { needsLinux } from '../systems.ts'
import { outcomeOf } from './outcome.ts'

const RUNNER = join(import.meta.dirname, 'main.ts')
const FORM = new URL('../form.ts', import.meta.url).href
const HARNESS = new URL('../harness/', import.meta.url).href
const PASSES = "test('passes', async t => { t.ok(1); t.ok(2); await t.test('inner', async t => t.ok(3)) })\n"

/** The files lie inside of the project, so they can import tap. */
function run(files: Record<string, string>, ...options: string[]) {
  const head = `import { test } from 'tap'\nimport { longOnly } from '${FORM}'\n`
  const folder = directoryInProject(
    Object.fromEntries(Object.entries(files).map(([name, text]) => [`${name}.test.ts`, text && head + text]))
  )
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [RUNNER, '--results', temporaryDirectory(), ...options, folder],
    { encoding: 'utf8' }
  )
  const lines = stdout.trimEnd().split(/\r?\n/)
  const failedFiles = lines.flatMap(line => /^FAILED .*\/(\w+)\.test\.ts$/.exec(line)?.[1] ?? [])
  return { status, stdout, stderr, lastLine: lines.at(-1), failedFiles }
}

test('the runner counts tests and not assertions, and gives the reason of a skipped test', async t => {
  const file = `${PASSES}test('other', { skip: 'needs a tool' }, async () => {})\ntest('long', longOnly, async () => {})`
  const short = run({ file })
  t.strictSame([short.status, short.lastLine], [0, '1 passed, 0 failed'])
  t.match(short.stdout, /^skip .*file\.test\.ts > other: needs a tool$/m)
  t.match(short.stdout, /only with --long: 1$/m)
  t.equal(run({ file }, '--long').lastLine, '2 passed, 0 failed')
})

test('a file fails if an assertion fails, if an error is not caught, or if it ends early or prints nothing', async t => {
  const files = {
    assertion: `${PASSES}test('compares', async t => t.equal('one', 'two'))`,
    empty: '',
    exit: "test('exits', async () => { await null; process.exit(0) })",
    late: `${PASSES}setTimeout(() => { throw new Error('thrown by a timer') }, 1)`,
    rejection:
      "test('rejects', async () => { Promise.reject(new Error('not handled')); await new Promise(setImmediate) })",
    unfinished: "test('waits', () => new Promise(() => {}))"
  }
  const { status, stdout, lastLine, failedFiles } = run(files, '--apart')
  t.equal(status, 1)
  t.strictSame(failedFiles, Object.keys(files))
  t.match(lastLine, /^\d passed, 6 failed$/)
  for (const text of ['compares', '+one', 'has run no test', 'thrown by a timer', 'not handled']) t.match(stdout, text)
})

test('a file that never ends fails', async t => {
  const { status, stdout, lastLine } = run({ loop: 'for (;;);' }, '--timeout', '1')
  t.strictSame([status, lastLine], [1, '0 passed, 1 failed'])
  t.match(stdout, 'has not ended within 1 s')
})

test('a folder without tests and a wrong option are errors', async t => {
  const empty = run({})
  const wrong = run({ file: PASSES }, '--jobs', '0')
  t.strictSame([empty.status, wrong.status], [2, 2])
  t.match(empty.stderr, 'has no tests')
  t.match(wrong.stderr, '--jobs must be')
})

test('output that is cut short fails, and the details of a failure are bounded', async t => {
  t.strictSame(outcomeOf({ output: 'ok 1 - first\n', log: '', goesOn: false, failure: null }), {
    tests: ['first'],
    passed: 1,
    failed: 1,
    skips: [],
    details: ['the file has ended before its last test']
  })
  const noise = `${'x'.repeat(1000)}\n`.repeat(1000)
  const { details } = outcomeOf({
    output: `${noise}not ok 1 - hidden\n${noise}1..1\n`,
    log: '',
    goesOn: false,
    failure: null
  })
  t.ok(details.join('\n').length < 30_000)
  t.equal(details.at(-1), 'not ok 1 - hidden')
})

test('files share a process, but not with one that runs alone or after one that has failed', async t => {
  const counts = (expected: number) =>
    `test('counts', async t => t.equal(globalThis.n = (globalThis.n ?? 0) + 1, ${expected}))\n`
  const files = { a: counts(1), b: counts(2), c: counts(0), d: counts(1), e: `// Runs alone: it counts.\n${counts(1)}` }
  const shared = run(files)
  t.strictSame([shared.failedFiles, shared.lastLine], [['c'], '4 passed, 1 failed'])
  t.match(shared.stdout, /again: npm test -- --seed 1 \S+a\.test\.ts \S+b\.test\.ts \S+c\.test\.ts$/m)
  t.strictSame(run({ a: counts(1), b: counts(1) }, '--apart').lastLine, '2 passed, 0 failed')
})

test('a failure shows the logs of its own test, and its directory outlasts its teardown', async t => {
  const file = `import { existsSync } from 'node:fs'
    import { temporaryDirectory } from '${HARNESS}directories.ts'
    import { keepLog } from '${HARNESS}logs.ts'
    test('before', async () => keepLog('broker', 'an earlier event'))
    test('fails', async t => {
      const directory = temporaryDirectory()
      t.teardown(() => keepLog('broker', \`exists: \${existsSync(directory)} \${directory}\`))
      t.fail('planted')
    })
    test('after', async () => keepLog('broker', 'a later event'))`
  const { stdout } = run({ file })
  const [, exists, directory = ''] = /broker: exists: (\w+) (.*)$/m.exec(stdout) ?? []
  t.strictSame([exists, existsSync(directory)], ['true', false])
  t.notMatch(stdout, /broker: an? (earlier|later) event/)
  t.match(readFileSync(/all output: (.*)$/m.exec(stdout)![1]!, 'utf8'), 'broker: an earlier event')
})

test('the programs that a file leaves behind have ended before the next file begins', async t => {
  const a = `import { TestProgram } from '${HARNESS}processes.ts'
    test('starts', async () => { globalThis.left = new TestProgram([process.execPath, '-e', 'process.stdin.resume()']) })`
  const b = "test('looks', async t => t.equal(globalThis.left.isRunning, false))"
  t.equal(run({ a, b }).lastLine, '2 passed, 0 failed')
})

test('a timer that is left behind fails its own file, and does not hold up a file that has failed', async t => {
  const leaks = "test('leaks', async () => void setInterval(() => {}, 1000))\n"
  const { stdout, failedFiles } = run({ a: `${leaks}test('fails', async t => t.fail('planted'))`, b: PASSES })
  t.strictSame(failedFiles, ['a'])
  t.notMatch(stdout, /timeout|has not ended/)
  t.strictSame(run({ a: leaks, b: PASSES }, '--timeout', '10').failedFiles, ['a'])
})

test('a process that has left its group is ended before its directory is removed', needsLinux('/proc'), async t => {
  const file = `import { spawn } from 'node:child_process'
    import { temporaryDirectory } from '${HARNESS}directories.ts'
    test('fails', async t => {
      const words = ['-e', 'setTimeout(() => {}, 60_000)', temporaryDirectory()]
      const child = spawn(process.execPath, words, { detached: true, stdio: 'ignore' })
      t.fail(\`left behind: \${child.pid}\`)
    })`
  const pid = /left behind: (\d+)/.exec(run({ file }).stdout)![1]
  const path = `/proc/${pid}/cmdline`
  t.equal(existsSync(path) ? readFileSync(path, 'utf8') : '', '')
})
