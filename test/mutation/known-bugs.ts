// Plants each bug of bug-list.ts in a copy of the sources, and runs its test files as `.ci/run` does. A bug that
// they catch counts as passed. The last line is `N passed, N failed`.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { parseArgs } from 'node:util'
import { firstSetOf } from '../sets.ts'
import { KNOWN_BUGS, type KnownBug, withBug } from './bug-list.ts'
import { copyOfProject } from './project-copy.ts'

const HELP = `node test/mutation/known-bugs.ts [NAME...]   plants the bugs whose names contain one of these words, or all
  --no-control   leaves out the first run of the test files without a bug, for a caller that has just seen them pass`

const { values: options, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    'no-control': { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false }
  }
})

function runTests(copy: string, tests: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const runner = path.join(copy, 'test/runner/main.ts')
  const args = [
    runner,
    ...(tests.every(test => firstSetOf(test) === 'short') ? [] : ['--long']),
    `--results=${path.join(copy, 'results')}`,
    ...tests.map(each => path.join(copy, each))
  ]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    encoding: 'utf8',
    maxBuffer: 2 ** 26
  })
  return { hasPassed: status === 0, output: stdout + stderr }
}

/** Only a failed test counts. A file that cannot be loaded shows nothing but a badly written bug. */
function fails(copy: string, test: string): boolean {
  const { hasPassed, output } = runTests(copy, [test], { TAP_BAIL: '1' })
  return !hasPassed && /^ *not ok \d/m.test(output)
}

function isCaught(copy: string, bug: KnownBug): boolean {
  const file = path.join(copy, bug.file)
  const text = readFileSync(file, 'utf8')
  try {
    writeFileSync(file, withBug(bug, copy))
    const blind = bug.tests.filter(test => !fails(copy, test))
    console.log(
      blind.length === 0 ? `caught   ${bug.name}` : `SURVIVED ${bug.name}: no test fails in ${blind.join(', ')}`
    )
    return blind.length === 0
  } catch (error) {
    console.log(`NOT PLANTED ${(error as Error).message}`)
    return false
  } finally {
    writeFileSync(file, text)
  }
}

function passesWithoutBug(copy: string, bugs: readonly KnownBug[]): boolean {
  const { hasPassed, output } = runTests(copy, [...new Set(bugs.flatMap(each => each.tests))])
  if (!hasPassed) console.log(`${output}\nThe test files fail without a bug, so no bug is tried.`)
  return hasPassed
}

function main(bugs: readonly KnownBug[]): void {
  const copy = copyOfProject()
  const mayTry = options['no-control'] || passesWithoutBug(copy, bugs)
  const passed = mayTry ? bugs.filter(bug => isCaught(copy, bug)).length : 0
  console.log(`${passed} passed, ${bugs.length - passed} failed`)
  process.exitCode = passed === bugs.length ? 0 : 1
}

const names = KNOWN_BUGS.map(each => each.name)
if (options.help || words.some(word => !names.some(name => name.includes(word)))) {
  console.log(`${HELP}\nThe bugs:\n  ${names.join('\n  ')}`)
  process.exitCode = options.help ? 0 : 2
} else main(KNOWN_BUGS.filter(({ name }) => words.length === 0 || words.some(word => name.includes(word))))
