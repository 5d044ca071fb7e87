// Tests the simulator with the bugs in planted.ts. Each bug is put into a copy of the compiled program, and the
// simulator runs this copy until a checker reports the expected violation. As a control, the unchanged program runs
// with the same seeds and options, and no checker may report anything. `node build/test/simulate/plants/plants.js [--seeds K]
// [--hours H] [--control SEEDS] [NAME...]` prints the number of seeds and the violated invariant for each bug.
// `--control 0` leaves out the control. The product itself contains no code for this.
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import path from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import type { Fault } from '../../../clients/simulate/world/fault-kinds.ts'
import type { Invariant } from '../../../clients/simulate/world/violation.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { outputOf } from '../../harness/processes.ts'
import { PLANTS, type Plant } from './planted.ts'
import { BACKUP_PLANTS } from './planted-backup.ts'
import { CHANGE_PLANTS } from './planted-changes.ts'
import { CLOCK_PLANTS } from './planted-clocks.ts'
import { GROUP_PLANTS } from './planted-groups.ts'
import { KAFKAJS_PLANTS } from './planted-kafkajs.ts'
import { MIRROR_PLANTS } from './planted-mirror.ts'
import { QUEUE_PLANTS } from './planted-queues.ts'
import { SCHEMA_PLANTS } from './planted-schemas.ts'
import { TIERING_PLANTS } from './planted-tiering.ts'
import { TRANSACTION_PLANTS } from './planted-transactions.ts'

export const ALL_PLANTS: readonly Plant[] = [
  ...PLANTS,
  ...TRANSACTION_PLANTS,
  ...GROUP_PLANTS,
  ...QUEUE_PLANTS,
  ...SCHEMA_PLANTS,
  ...CHANGE_PLANTS,
  ...TIERING_PLANTS,
  ...BACKUP_PLANTS,
  ...MIRROR_PLANTS,
  ...KAFKAJS_PLANTS,
  ...CLOCK_PLANTS
]

export interface Caught {
  readonly plant: string
  /** The number of seeds that were needed to find the bug. Null if it was not found. */
  readonly seeds: number | null
  readonly invariant: Invariant | null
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

/** A search gives up after this many seeds that violate only unexpected invariants. */
const MOST_OTHERS = 20
const FOLDERS = ['broker', 'clients', 'protocol', 'replication', 'storage', 'node_modules']

/** These assertions would stop a bug before a checker sees it. They are turned off in the copy, because a planted bug is
 *  a test of the checkers. */
const WITHOUT_ASSERTIONS: Plant['changes'] = [
  'replication/leader.js',
  'replication/follower.js',
  'replication/quorum/invariants.js',
  'replication/controller/partitions/election.js',
  'broker/mirror/rounds/groups.js'
].map(file => ({ file, find: "import assert from 'node:assert/strict'", replace: 'const assert = () => {}' }))

/** The folder with the compiled program, which also contains this file. */
export const BUILD = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../../..')

/** Copies the compiled program and puts the bug into the copy. Throws unless the text to replace occurs exactly once in
 *  the file. */
export function plant({ name, changes }: Plant, into: string, build = BUILD): void {
  rmSync(into, { recursive: true, force: true })
  mkdirSync(into, { recursive: true })
  for (const folder of FOLDERS) {
    if (folder === 'node_modules') continue
    cpSync(path.join(build, folder), path.join(into, folder), {
      recursive: true,
      filter: from => !/\.(map|d\.ts)$/.test(from)
    })
  }
  for (const change of [...WITHOUT_ASSERTIONS, ...changes]) {
    const text = placeOf(name, change, into)
    writeFileSync(
      path.join(into, change.file),
      text.replace(change.find, () => change.replace)
    )
  }
}

/** Returns the text of the file to change. Throws unless the text to replace occurs exactly once in the file. */
export function placeOf(name: string, { file, find }: Plant['changes'][number], build = BUILD): string {
  const text = readFileSync(path.join(build, file), 'utf8')
  const count = text.split(find).length - 1
  if (count !== 1) throw new Error(`plant '${name}': found ${count} times in ${file}, not once: ${find}`)
  return text
}

/** Runs the copy that contains the bug, one seed after the other, until an expected invariant is violated. A run ends at
 *  its first violation, so another invariant can hide the expected one. The first such violation is the result only if
 *  no later seed violates an expected invariant. */
export async function search(plant: Plant, tree: string, o: SearchOptions): Promise<Caught> {
  const load = (file: string): Promise<unknown> => import(pathToFileURL(path.join(tree, file)).href)
  const { simulate } = (await load('clients/simulate/run.js')) as typeof import('../../../clients/simulate/run.ts')
  const { FAULT_KINDS } = (await load(
    'clients/simulate/world/fault-kinds.js'
  )) as typeof import('../../../clients/simulate/world/fault-kinds.ts')
  const { kinds = FAULT_KINDS, clients = ['basic'] } = plant
  const others: Caught[] = []
  for (let seed = o.firstSeed; seed < o.firstSeed + o.seeds && others.length < MOST_OTHERS; seed++) {
    const { violation } = await simulate({ brokers: 3, everyMs: 8000, ...plant.layout, ...o, seed, kinds, clients })
    if (violation === null) continue
    const seeds = seed - o.firstSeed + 1
    const caught = { plant: plant.name, seeds, invariant: violation.invariant, message: violation.message }
    if (plant.expected.includes(caught.invariant)) return caught
    others.push(caught)
  }
  return others[0] ?? { plant: plant.name, seeds: null, invariant: null, message: '' }
}

/** Says whether the bug was found by one of the expected violations. */
export function verdictOf(plant: Plant, { seeds, invariant, message }: Caught): { holds: boolean; line: string } {
  if (seeds === null || invariant === null) return { holds: false, line: `${plant.name}: NOT SEEN` }
  const line = `${plant.name}: ${seeds} seeds, ${message}`
  if (plant.expected.includes(invariant)) return { holds: true, line }
  return { holds: false, line: `${line}\n  SEEN AS ANOTHER: ${invariant}, not ${plant.expected.join(' or ')}` }
}

/** Returns the control runs, which test the unchanged program. There is one control run for each set of faults with
 *  which bugs were tested. A control run uses as many seeds as the hardest of these bugs needed. With the set of all
 *  faults, the number is at least `least`. */
export function controlsOf(caught: readonly (readonly [Plant, number | null])[], least: number): [Plant, number][] {
  const controls = new Map<string, [Plant, number]>()
  for (const [plant, taken] of caught) {
    const key = `${plant.kinds?.join() ?? 'all'} ${plant.clients} ${JSON.stringify(plant.layout)}`
    const wanted = Math.max(taken ?? 0, plant.kinds === undefined ? least : 0, controls.get(key)?.[1] ?? 0)
    controls.set(key, [plant, wanted])
  }
  return [...controls.values()].filter(([, seeds]) => seeds > 0)
}

const OPTIONS = {
  seeds: { type: 'string', default: '1000' },
  hours: { type: 'string', default: '0.05' },
  seed: { type: 'string', default: '1' },
  control: { type: 'string', default: '50' },
  tree: { type: 'string' }
} as const

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: OPTIONS })
  const [firstSeed, seeds, hours, least] = [values.seed, values.seeds, values.hours, values.control].map(Number) as [
    ...[number, number, number, number]
  ]
  if (!(firstSeed >= 0 && seeds >= 1 && hours > 0 && least >= 0)) throw new Error('a number was expected')
  const chosen = ALL_PLANTS.filter(
    ({ name }) => positionals.length === 0 || positionals.some(word => name.includes(word))
  )
  if (chosen.length === 0) throw new Error(`no plant has ${positionals.join(' or ')} in its name`)
  if (values.tree !== undefined) {
    const named = chosen.find(({ name }) => name === positionals[0])!
    const caught = await search(named, values.tree, { firstSeed, seeds, ms: hours * 3_600_000 })
    process.stdout.write(`${JSON.stringify(caught)}\n`)
    return
  }
  const inProcess = async (each: Plant, tree: string, count: number): Promise<Caught> => {
    const numbers = [`--seed=${firstSeed}`, `--seeds=${count}`, `--hours=${hours}`]
    const args = [fileURLToPath(import.meta.url), each.name, `--tree=${tree}`, ...numbers]
    const said = await outputOf([process.execPath, ...args])
    return JSON.parse(said.trim().split('\n').at(-1)!)
  }
  const say = ({ holds, line }: { holds: boolean; line: string }): void => {
    process.stdout.write(`${line}\n`)
    if (!holds) process.exitCode = 1
  }
  const taken: [Plant, number | null][] = []
  await severalAtOnce(availableParallelism(), chosen, async each => {
    if (each.foundBy !== undefined && positionals.length === 0) {
      process.stdout.write(`skip    ${each.name}: ${each.foundBy} finds it\n`)
      return
    }
    const tree = path.join(BUILD, '../.work/plants', each.name.replaceAll(' ', '-'))
    plant(each, tree)
    const caught = await inProcess(each, tree, seeds)
    taken.push([each, caught.seeds])
    say(verdictOf(each, caught))
    rmSync(tree, { recursive: true, force: true })
  })
  if (least === 0) return
  for (const [each, count] of controlsOf(taken, least)) {
    const { seeds: broken, message } = await inProcess(each, BUILD, count)
    const clients = each.clients === undefined ? '' : `, clients: ${each.clients.join(', ')}`
    const name = `control, nothing planted, ${(each.kinds?.join(', ') ?? 'all faults') || 'no faults'}${clients}`
    const end = broken === null ? `nothing seen in ${count} seeds` : `BROKEN after ${broken} seeds, ${message}`
    say({ holds: broken === null, line: `${name}: ${end}` })
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main()
