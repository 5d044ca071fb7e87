// Puts a bug into a copy of the sources, and runs the simulator on this copy until a checker reports the expected
// violation. The product itself contains no code for this.
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Fault } from '../../../clients/simulate/world/fault-kinds.ts'
import { PRODUCT_FOLDERS, PROJECT } from '../../harness/directories.ts'
import { PLANTS, type Plant } from './planted.ts'
import { APPLICATION_PLANTS } from './planted-applications.ts'
import { BACKUP_PLANTS } from './planted-backup.ts'
import { CHANGE_PLANTS } from './planted-changes.ts'
import { CLOCK_PLANTS } from './planted-clocks.ts'
import { GROUP_PLANTS } from './planted-groups.ts'
import { KAFKAJS_PLANTS } from './planted-kafkajs.ts'
import { LIFECYCLE_PLANTS } from './planted-lifecycle.ts'
import { MIRROR_PLANTS } from './planted-mirror.ts'
import { QUEUE_PLANTS } from './planted-queues.ts'
import { SCHEMA_PLANTS } from './planted-schemas.ts'
import { TIERING_PLANTS } from './planted-tiering.ts'
import { TRANSACTION_PLANTS } from './planted-transactions.ts'
import type { SeededRun } from './stored-runs.ts'

export const ALL_PLANTS: readonly Plant[] = [
  ...PLANTS,
  ...TRANSACTION_PLANTS,
  ...GROUP_PLANTS,
  ...QUEUE_PLANTS,
  ...SCHEMA_PLANTS,
  ...CHANGE_PLANTS,
  ...TIERING_PLANTS,
  ...BACKUP_PLANTS,
  ...LIFECYCLE_PLANTS,
  ...MIRROR_PLANTS,
  ...KAFKAJS_PLANTS,
  ...CLOCK_PLANTS,
  ...APPLICATION_PLANTS
]

export interface Caught {
  readonly plant: string
  /** The number of seeds that were needed to find the bug. Null if it was not found. */
  readonly seeds: number | null
  readonly invariant: Plant['expected'][number] | null
  readonly message: string
}

export interface SearchOptions {
  readonly firstSeed: number
  readonly seeds: number
  readonly ms: number
  /** The default is 3. */
  readonly brokers?: number
  /** Replaces the faults of each seed. */
  readonly faults?: readonly Fault[]
}

type Run = Omit<SearchOptions, 'firstSeed' | 'seeds'> & { readonly seed: number; readonly everyMs?: number }

/** These assertions would stop a bug before a checker sees it. They are turned off in the copy, because a planted bug is
 *  a test of the checkers. */
const WITHOUT_ASSERTIONS: Plant['changes'] = [
  'replication/leader.ts',
  'replication/follower.ts',
  'replication/quorum/invariants.ts',
  'replication/controller/partitions/election.ts',
  'broker/features/mirror/rounds/groups.ts'
].map(file => ({ file, find: "import assert from 'node:assert/strict'", replace: 'const assert = () => {}' }))

/** Copies the sources and puts the bug into the copy. Throws unless the text to replace occurs exactly once in
 *  the file. */
export function plant({ name, changes }: Plant, into: string): void {
  rmSync(into, { recursive: true, force: true })
  mkdirSync(into, { recursive: true })
  for (const folder of PRODUCT_FOLDERS) cpSync(path.join(PROJECT, folder), path.join(into, folder), { recursive: true })
  for (const change of [...WITHOUT_ASSERTIONS, ...changes]) {
    const text = placeOf(name, change, into)
    writeFileSync(
      path.join(into, change.file),
      text.replace(change.find, () => change.replace)
    )
  }
}

/** Returns the text of the file to change. Throws unless the text to replace occurs exactly once in the file. */
export function placeOf(name: string, { file, find }: Plant['changes'][number], tree = PROJECT): string {
  const text = readFileSync(path.join(tree, file), 'utf8')
  const count = text.split(find).length - 1
  if (count !== 1) throw new Error(`plant '${name}': found ${count} times in ${file}, not once: ${find}`)
  return text
}

export function search(plant: Plant, tree: string, { firstSeed, seeds, ...run }: SearchOptions): Promise<Caught> {
  const runs = Array.from({ length: seeds }, (_, index) => ({ ...run, seed: firstSeed + index }))
  return searchRuns(plant, tree, runs)
}

/** Runs the copy that contains the bug, one seed after the other, until an expected invariant is violated. A run ends at
 *  its first violation, so another invariant can hide the expected one. The first such violation is the result only if
 *  no later seed violates an expected invariant. */
export async function searchRuns(plant: Plant, tree: string, runs: readonly Run[]): Promise<Caught> {
  const others: Caught[] = []
  for (const [index, run] of runs.entries()) {
    const violation = await (plant.isInApplications ? runApplication(tree, run) : runCluster(plant, tree, run))
    if (violation === null) continue
    const seeds = index + 1
    const caught = { plant: plant.name, seeds, invariant: violation.invariant, message: violation.message }
    if (plant.expected.includes(caught.invariant)) return caught
    others.push(caught)
  }
  return others[0] ?? { plant: plant.name, seeds: null, invariant: null, message: '' }
}

async function runCluster(plant: Plant, tree: string, run: Run) {
  const load = (file: string): Promise<unknown> => import(pathToFileURL(path.join(tree, file)).href)
  const { simulate } = (await load('clients/simulate/run.ts')) as typeof import('../../../clients/simulate/run.ts')
  const { FAULT_KINDS } = (await load(
    'clients/simulate/world/fault-kinds.ts'
  )) as typeof import('../../../clients/simulate/world/fault-kinds.ts')
  const { kinds = FAULT_KINDS, clients = ['basic'] } = plant
  return (await simulate({ brokers: 3, everyMs: 8000, ...plant.layout, ...run, kinds, clients })).violation
}

async function runApplication(tree: string, { seed }: Run) {
  const { generate } = await import('../applications/plan/generate.ts')
  const { runPlan } = await import('../applications/run.ts')
  const { broken } = await runPlan(generate(seed), { tree })
  return broken && { invariant: broken.promise, message: broken.message }
}

/** Says whether the bug was found by one of the expected violations. */
export function verdictOf(plant: Plant, { seeds, invariant, message }: Caught): { holds: boolean; line: string } {
  if (seeds === null || invariant === null) return { holds: false, line: `${plant.name}: NOT SEEN` }
  const line = `${plant.name}: ${seeds} seeds, ${message}`
  if (plant.expected.includes(invariant)) return { holds: true, line }
  return { holds: false, line: `${line}\n  SEEN AS ANOTHER: ${invariant}, not ${plant.expected.join(' or ')}` }
}

/** Bugs with the same stored run and the same options share one control run. Returns one bug for each. */
export function controlsOf(plants: readonly Plant[], stored: Record<string, SeededRun>): Plant[] {
  const keyOf = ({ name, kinds, clients, layout, isInApplications }: Plant): string =>
    JSON.stringify([stored[name], kinds, clients, layout, isInApplications])
  const withRun = plants.filter(({ name }) => name in stored)
  return [...new Map(withRun.map(plant => [keyOf(plant), plant])).values()]
}
