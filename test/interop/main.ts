// `npm run interop`: tests a real broker with real clients and tools. Starts a broker for each suite. The last line is
// `N passed, N failed`. If a tool is missing on this machine, its suite is listed as skipped.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { join } from 'node:path'
import { findKafka, KAFKA_PREREQUISITES } from '../../scripts/kafka/launcher.ts'
import { endAll } from '../../scripts/kafka/process.ts'
import { Tools } from '../../scripts/kafka/tools.ts'
import { buildMissing } from './frame/cache.ts'
import type { Suite } from './frame/suite.ts'
import { type Options, parseOptions, USAGE } from './options.ts'
import type { SuiteResult } from './suite-process.ts'
import { buildsOf, OVERLAPPING, type Queue, SUITES } from './suites.ts'

function lineOf({ passed, failed, skipped, seconds, cpuSeconds }: SuiteResult): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped, ${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU`
}

function startSuiteProcess(folder: string): ChildProcess {
  const env = {
    ...process.env,
    // A profile would take the suites' commands to the cluster of whoever runs them.
    MOLDAU_PROFILE: undefined,
    MOLDAU_PROFILES_DIR: devNull,
    MOLDAU_INTEROP_FOLDER: folder
  }
  return fork(new URL('./suite-process.ts', import.meta.url), process.argv.slice(2), { env })
}

function runIn(child: ChildProcess, { name }: Suite): Promise<SuiteResult> {
  return new Promise(resolve => {
    const onExit = (code: number | null, signal: string | null): void => {
      console.log(`not ok  ${name} > runs to its end\n        its process has ended with ${signal ?? code}`)
      resolve({ suite: name, passed: 0, failed: 1, skipped: 0, seconds: 0, cpuSeconds: 0 })
    }
    child.once('exit', onExit).once('message', result => {
      child.off('exit', onExit)
      resolve(result as SuiteResult)
    })
    child.send(name)
  })
}

/** Takes suites from `waiting` until it is empty. The clients of a failed suite may still run, so its process is ended. */
async function runInTurn(waiting: Suite[], folder: string): Promise<SuiteResult[]> {
  const results: SuiteResult[] = []
  let child: ChildProcess | undefined
  for (let suite = waiting.shift(); suite !== undefined; suite = waiting.shift()) {
    child ??= startSuiteProcess(folder)
    const result = await runIn(child, suite)
    console.log(`# ${suite.name}: ${lineOf(result)}\n`)
    results.push(result)
    if (result.failed === 0) continue
    await end(child)
    child = undefined
  }
  if (child !== undefined) await end(child)
  return results
}

async function end(child: ChildProcess): Promise<void> {
  if (child.kill()) await once(child, 'exit')
}

async function runAll(chosen: readonly Suite[], options: Options, folder: string): Promise<SuiteResult[]> {
  const isOnMoldau = options.bootstrap === undefined && options.kafka !== true
  const stages = isOnMoldau ? OVERLAPPING : []
  const alone = chosen.filter(suite => !stages.flat().some(each => each.suites.includes(suite)))
  const results = await runInTurn(alone, folder)
  const runQueue = ({ atOnce, suites }: Queue): Promise<SuiteResult[]>[] => {
    const waiting = suites.filter(suite => chosen.includes(suite))
    return Array.from({ length: atOnce }, () => runInTurn(waiting, folder))
  }
  for (const stage of stages) results.push(...(await Promise.all(stage.flatMap(runQueue))).flat())
  return results
}

async function main(options: Options): Promise<number> {
  const names = SUITES.map(suite => suite.name)
  if (options.only?.some(name => !names.includes(name))) throw new Error(`--only: the suites are ${names.join(', ')}`)
  const chosen = SUITES.filter(suite => options.only?.includes(suite.name) ?? true)
  const program = findKafka()
  if (options.kafka === true && program === undefined) throw new Error(`--kafka: ${KAFKA_PREREQUISITES}`)
  if (options.build === true) {
    const builds = chosen.flatMap(suite => buildsOf(suite, options.fast === true))
    await Promise.all([buildMissing(builds), program === undefined ? undefined : new Tools(program).install()])
  }
  const folder = mkdtempSync(join(tmpdir(), 'moldau-interop-'))
  const results = await runAll(chosen, options, folder)
  const sum = (key: 'passed' | 'failed'): number => results.reduce((total, each) => total + each[key], 0)
  if (options.keep === true || sum('failed') > 0) console.log(`# files kept in ${folder}`)
  else rmSync(folder, { recursive: true, force: true })
  for (const each of results) console.log(`# ${each.suite.padEnd(30)} ${lineOf(each)}`)
  console.log(`${sum('passed')} passed, ${sum('failed')} failed`)
  return sum('failed')
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130))
process.once('exit', endAll)
const options = parseOptions()
if (options.help === true) console.log(USAGE)
else if ((await main(options)) > 0) process.exitCode = 1
