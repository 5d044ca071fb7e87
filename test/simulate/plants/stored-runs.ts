// The simulated run that finds each planted bug. A change to the product can shift the events of a run, so that it misses
// its bug. Only then are other seeds searched.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { PROJECT } from '../../harness/directories.ts'
import type { Plant } from './planted.ts'

export interface SeededRun {
  readonly seed: number
  /** Simulated time. */
  readonly seconds: number
  /** The average time between faults. */
  readonly faultEveryMs: number
}

const FILE = join(PROJECT, 'test/simulate/plants/seeds.json')
const FIRST_RUN: SeededRun = { seed: 1, seconds: 10, faultEveryMs: 8000 }
/** Short runs with frequent faults come first: they find most bugs, and are cheap to repeat in every full run. Other bugs
 *  need a cluster that recovers between the faults. */
const STAGES = [
  { count: 12, seconds: 30, faultEveryMs: 1000 },
  { count: 28, seconds: 60, faultEveryMs: 2000 },
  { count: 100, seconds: 180, faultEveryMs: 8000 }
]
/** The plan of a seed has its own times. */
const APPLICATION_STAGES = [{ count: 200, seconds: 0, faultEveryMs: 0 }]
/** A cluster grows only once in a run, so many short lives find more than a few long ones. */
const LIFECYCLE_STAGES = [{ count: 140, seconds: 100, faultEveryMs: 20_000 }]

export function storedRuns(): Record<string, SeededRun> {
  return JSON.parse(readFileSync(FILE, 'utf8'))
}

export function storeRun(plant: string, run: SeededRun): void {
  const lines = Object.entries({ ...storedRuns(), [plant]: run }).map(
    ([name, { seed, seconds, faultEveryMs }]) =>
      `  ${JSON.stringify(name)}: { "seed": ${seed}, "seconds": ${seconds}, "faultEveryMs": ${faultEveryMs} }`
  )
  writeFileSync(FILE, `{\n${lines.sort().join(',\n')}\n}\n`)
}

/** The stored run, and then the search. */
export function runsToTry(
  stored: SeededRun | undefined,
  plant: Pick<Plant, 'isInApplications' | 'layout'> = {}
): SeededRun[] {
  const ownStages = plant.isInApplications ? APPLICATION_STAGES : plant.layout?.hasLifecycle ? LIFECYCLE_STAGES : null
  const search = (ownStages ?? STAGES).flatMap(({ count, ...run }) =>
    Array.from({ length: count }, (_, index) => ({ seed: index + 1, ...run }))
  )
  const others = [...(ownStages ? [] : [FIRST_RUN]), ...search].filter(run => !isDeepStrictEqual(run, stored))
  return stored === undefined ? others : [stored, ...others]
}
