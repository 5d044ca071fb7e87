// `npm run soak`: runs until Ctrl-C and sums the results. With `--sim` (the default) it runs simulated clusters, one
// seed after the other, in one process per core. `--save FILE` appends the result of each run to a file, so that the
// hours of several days can be summed (soak/sum.ts). With `--real` it runs real processes with real faults
// (soak/real.ts).
import { type ChildProcess, execFileSync, fork } from 'node:child_process'
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { optionsFrom, type SimOptions, simulateSeeds } from '../clients/simulate/command.ts'
import { countFrom, readOptions } from './soak/options.ts'
import { addRun, type SavedRun, type Settings, type SoakSum, soakReport, sumOf } from './soak/sum.ts'

const OPTIONS = {
  options: {
    sim: { type: 'boolean', default: false },
    real: { type: 'boolean', default: false },
    seed: { type: 'string' },
    runs: { type: 'string', default: '1000000000' },
    hours: { type: 'string', default: '0.25' },
    brokers: { type: 'string', default: '3' },
    faults: { type: 'string', default: 'all' },
    clients: { type: 'string', default: 'all' },
    with: { type: 'string' },
    defaults: { type: 'boolean' },
    mirror: { type: 'boolean' },
    backup: { type: 'boolean' },
    lifecycle: { type: 'boolean' },
    machines: { type: 'string' },
    every: { type: 'string', default: '20' },
    rest: { type: 'string', default: '1' },
    shrink: { type: 'string', default: '60' },
    jobs: { type: 'string', default: String(Math.max(1, availableParallelism())) },
    save: { type: 'string' },
    /** Only set for child processes. The step between two consecutive seeds of one child process. */
    stride: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false }
  },
  // soak/real.ts has further options, and parses them itself.
  strict: !process.argv.includes('--real')
} as const
const { values } = readOptions(() => parseArgs(OPTIONS))

if (values.help) {
  console.log(`npm run soak -- [--sim] [--seed N] [--runs N] [--hours H] [--brokers N] [--faults KIND,KIND] [--every SECONDS] [--rest N]
                [--clients KIND,KIND] [--with FEATURE,FEATURE] [--machines N] [--defaults | --mirror | --backup | --lifecycle]
                [--shrink TRIES] [--jobs N] [--save FILE]     simulated clusters, seed after seed; Ctrl-C prints the totals.
                Without --seed it resumes after the last seed in FILE. The totals count a run once, and only if it violated no
                invariant, had these options, and worked under load
npm run soak -- --real [--faults N] [--seed N] [--brokers 1]  real processes under faults; soak/real.ts has its options`)
  process.exit(0)
}

type Said = Pick<SavedRun, 'seed' | 'violation' | 'statistics'> | { readonly line: string }

function simOptions(seed: string): SimOptions {
  return optionsFrom({ ...values, seed } as Parameters<typeof optionsFrom>[0])
}

/** Runs the seeds of one child process in order. */
async function child(stride: number): Promise<void> {
  const options = simOptions(values.seed as string)
  let sent: Promise<void> = Promise.resolve()
  const say = (said: Said): void => {
    sent = new Promise(resolve => process.send?.(said, () => resolve()))
  }
  // Ctrl-C in a terminal reaches all processes. A child process ignores the signal, because the parent decides when to
  // end. The parent then closes the IPC channel.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => {})
  process.once('disconnect', () => process.exit())
  for (let seed = options.seed; seed < options.seed + stride * options.runs; seed += stride) {
    const { failed } = await simulateSeeds(
      { ...options, seed, runs: 1 },
      line => say({ line }),
      // The result is sent before the violation is explained, because explaining takes long and may be interrupted.
      ({ violation, statistics }) => say({ seed, violation: violation?.invariant ?? null, statistics })
    )
    if (failed === null) continue
    process.exitCode = 1
    break
  }
  await sent
  process.disconnect?.()
}

/** Returns the commit, with a mark if there are uncommitted changes. Without a repository, returns the version. */
function buildName(): string {
  const here = fileURLToPath(new URL('.', import.meta.url))
  const args = ['-C', here, 'describe', '--always', '--exclude=*', '--abbrev=12', '--dirty']
  try {
    const env = { ...process.env, GIT_OPTIONAL_LOCKS: '0' }
    return execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'], env }).trim()
  } catch {
    return JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')).version
  }
}

function readSaved(save: string | undefined, settings: Settings): SoakSum {
  if (save === undefined || !existsSync(save)) return sumOf([], settings)
  const text = readFileSync(save, 'utf8')
  // If the program was killed, the last line may be incomplete.
  if (text !== '' && !text.endsWith('\n')) appendFileSync(save, '\n')
  return sumOf(text.split('\n'), settings)
}

async function parent(): Promise<void> {
  const { save } = values as { save?: string }
  const jobs = readOptions(() => countFrom('jobs', values.jobs as string))
  const {
    seed: asked,
    runs: _runs,
    shrinkTries: _tries,
    ...settings
  } = readOptions(() => simOptions((values.seed as string | undefined) ?? '1'))
  const sum = readSaved(save, settings)
  const seed = values.seed === undefined ? Math.max(asked, sum.lastSeed + 1) : asked
  const build = buildName()
  const children: ChildProcess[] = []
  const stop = (): void => {
    for (const each of children) if (each.connected) each.disconnect()
  }
  process.once('SIGINT', stop)
  process.once('SIGTERM', stop)
  let isBroken = false
  const hear = (said: Said): void => {
    if ('line' in said) {
      process.stdout.write(`${said.line}\n`)
      return
    }
    const run: SavedRun = { build, settings, ...said }
    isBroken ||= run.violation !== null
    addRun(sum, run, settings)
    if (save !== undefined) appendFileSync(save, `${JSON.stringify(run)}\n`)
  }
  const ends = Array.from({ length: jobs }, (_, job) => {
    const args = [...process.argv.slice(2), `--seed=${seed + job}`, `--stride=${jobs}`]
    const started = fork(fileURLToPath(import.meta.url), args)
    children.push(started)
    started.on('message', hear)
    return endOf(started, `the process of the seeds ${seed + job}, ${seed + job + jobs}, ...`, stop)
  })
  const codes = await Promise.all(ends)
  process.stdout.write(`\n${soakReport(sum)}\n`)
  process.exitCode = isBroken || codes.some(code => code !== 0) ? 1 : 0
}

/** Waits until a child process has ended. The run ends after the first violation. It also ends if a process has ended
 *  unexpectedly, because the seeds of that process would be missing. */
async function endOf(started: ChildProcess, name: string, stop: () => void): Promise<number> {
  // Messages may arrive after the process has ended.
  const heard = new Promise(resolve => started.once('disconnect', resolve))
  const ended = new Promise<[number | null, string | null]>(resolve => started.once('exit', (...how) => resolve(how)))
  const [code, signal] = await ended
  await heard
  if (code === null) process.stdout.write(`${name} was ended by ${signal}\n`)
  if (code !== 0) stop()
  return code ?? 1
}

if (values.real === true) {
  // soak/real.ts is a program that starts when it is imported.
  const script = './soak/real.ts'
  await import(script)
} else if (typeof values.stride === 'string') await child(Number(values.stride))
else await parent()
