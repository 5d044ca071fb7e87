// The simulated run that finds each planted bug. A change to the product can shift the events of a run, so that it misses
// its bug. Only then are other seeds searched.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PROJECT } from '../../harness/directories.ts'

export interface SeededRun {
  readonly seed: number
  /** Simulated time. */
  readonly seconds: number
}

const FILE = join(PROJECT, 'test/simulate/plants/seeds.json')
/** Short runs come first, because the run that finds a bug is repeated in every full run. */
const SHORT_RUNS = [10, 10, 30, 30, 30, 30, 60, 60].map((seconds, index) => ({ seed: index + 1, seconds }))
const LONG_RUN_SECONDS = 180

export function storedRuns(): Record<string, SeededRun> {
  return JSON.parse(readFileSync(FILE, 'utf8'))
}

export function storeRun(plant: string, run: SeededRun): void {
  const lines = Object.entries({ ...storedRuns(), [plant]: run }).map(
    ([name, { seed, seconds }]) => `  ${JSON.stringify(name)}: { "seed": ${seed}, "seconds": ${seconds} }`
  )
  writeFileSync(FILE, `{\n${lines.sort().join(',\n')}\n}\n`)
}

/** The stored run, and then the search. */
export function runsToTry(stored: SeededRun | undefined, longRuns: number): SeededRun[] {
  const long = Array.from({ length: longRuns }, (_, index) => ({ seed: index + 1, seconds: LONG_RUN_SECONDS }))
  const others = [...SHORT_RUNS, ...long].filter(run => run.seed !== stored?.seed || run.seconds !== stored.seconds)
  return stored === undefined ? others : [stored, ...others]
}
