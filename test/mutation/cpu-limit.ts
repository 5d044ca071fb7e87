// Loaded before a test file that main.ts runs. Ends the process when it has used its CPU time, so that a long test file
// contributes its first tests. Writes a report to file descriptor 3.
import { writeSync } from 'node:fs'
import { takeCoverage } from 'node:v8'
import { isMainThread } from 'node:worker_threads'
import tap from 'tap'

export interface Report {
  readonly cpuSeconds: number
  readonly hasReachedLimit: boolean
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

function report(hasReachedLimit: boolean): void {
  writeSync(3, JSON.stringify({ cpuSeconds: cpuSeconds(), hasReachedLimit } satisfies Report))
}

/** The limit counts from the first test, because loading the sources can take all of it. */
let loadedAtSeconds = Number.POSITIVE_INFINITY

function endAtLimit(): void {
  if (cpuSeconds() - loadedAtSeconds < Number(process.env.MUTATION_CPU_SECONDS)) return
  takeCoverage()
  report(true)
  // At an ordinary exit, tap would count the unfinished tests as failures.
  process.kill(process.pid, 'SIGKILL')
}

if (isMainThread) {
  process.on('exit', () => report(false))
  setInterval(endAtLimit, 50).unref()
  // Tests with a simulated clock may never let a timer run.
  tap.beforeEach(() => {
    loadedAtSeconds = Math.min(loadedAtSeconds, cpuSeconds())
    endAtLimit()
  })
}
