// The faults of a run, chosen at random from the seed. They are a plain list, so that a failed run can be repeated with
// fewer faults. Faults come in bursts, because several faults at once find most bugs. Between the bursts there are
// pauses, in which the cluster recovers. clients/simulate/faults/injector.ts decides at run time which faults may coincide.
import type { Random } from '../../../broker/runtime/clock.ts'
import type { Feature, LayoutOptions } from './layout.ts'

/** Every kind of fault with its description. */
export const FAULTS = {
  kill: 'a process is killed (SIGKILL); its disk keeps all written data',
  'power-loss': 'a node loses power, becomes silent, and loses all data that was not fsynced',
  'torn-write': 'a machine crashes and keeps only random sectors of the data that was not fsynced',
  'power-loss-all': 'all nodes lose power at once',
  'power-loss-one-stays': 'all nodes lose power at once, and one of them returns much later than the others',
  pause: 'a process is suspended and continues later (SIGSTOP)',
  cut: 'two nodes, or a node and the clients, are disconnected; sent data arrives later',
  'cut-one-way': 'data from one node does not reach another; the other direction works',
  isolate: 'a node is disconnected from all other nodes and clients',
  'slow-link': 'data between two nodes is delayed by up to a few seconds',
  reset: 'all connections of a node break',
  restart: 'a broker shuts down gracefully and starts again',
  'restart-all': 'all brokers shut down gracefully and start again',
  'disk-full': 'the disk of a node is full for a while',
  'unreadable-disk': 'a node cannot read its log files for a while',
  'failed-sync': 'one fsync of a disk fails, and its data is lost',
  'slow-disk': 'a disk becomes a hundred times slower',
  'hung-disk': 'the disk of a node completes no operation for a while',
  'blocked-port': "a firewall drops what the other nodes send to a broker's port; its clients reach it",
  wipe: 'a node dies and returns with an empty disk',
  'old-snapshot': 'a node dies, alone or with all others, and returns on an earlier snapshot of its disk',
  'flipped-bit': 'a node dies, and one bit of its log has changed when it returns',
  'damaged-records': 'bits flip permanently in old records of a running broker',
  'damaged-side-file':
    'a broker stops or is killed, and returns with missing, truncated, outdated or changed indexes or checkpoints',
  'clock-jump': 'the wall clock of a node jumps by minutes and back; that of one node also by days, and permanently',
  undelete: 'a topic is deleted during a write, and is undeleted later, in half of the cases under another name',
  purge: 'a topic is deleted and purged; its logs must leave all disks, and its records the object store',
  'failed-directory': 'one of several log directories fails; it is repaired or replaced, and its broker is restarted',
  'unclean-election': 'the follower of a partition with two replicas is killed, and returns when its leader is killed',
  'store-slow': 'requests to the object store take seconds, and overtake each other',
  'store-down': 'the object store rejects all requests, or does not respond',
  'store-lost-answers': 'requests to the object store take effect, but fail',
  'store-late-writes': 'writes and deletions in the object store fail, and take effect later',
  'store-damaged-reads': 'one bit is wrong in what the object store returns',
  overload: 'all nodes are busy; either all of them are saturated, or whichever leads a hot partition',
  join: 'a new machine joins the cluster, with a large or a small disk',
  leave: 'a machine is shut down or loses power, and never returns',
  replace: 'a running or departed machine is replaced by a new one, as with moldau cluster replace',
  drain: 'a running or departed machine is removed, as with moldau cluster drain --remove'
} as const

export type FaultKind = keyof typeof FAULTS
export const FAULT_KINDS = Object.keys(FAULTS) as FaultKind[]
export type StoreFault = Extract<FaultKind, `store-${string}`>

export function isOfStore(kind: FaultKind): kind is StoreFault {
  return kind.startsWith('store-')
}

export function isOfTopic(kind: FaultKind): kind is 'undelete' | 'purge' {
  return kind === 'undelete' || kind === 'purge'
}

/** Whether the fault changes the machines of a cluster, which only a run with --lifecycle does. */
export function changesMachines(kind: FaultKind): boolean {
  return ['join', 'leave', 'replace', 'drain'].includes(kind)
}

/** The feature without which this fault cannot occur. */
export function featureOf(kind: FaultKind): Feature | null {
  if (isOfStore(kind) || kind === 'unclean-election') return 'tiering'
  if (kind === 'overload') return 'cpu-limits'
  return kind === 'failed-directory' ? 'directories' : null
}

export function kindsWith(features: readonly Feature[], hasMirror = false): FaultKind[] {
  const kinds = FAULT_KINDS.filter(kind => !changesMachines(kind))
  if (hasMirror)
    return kinds.filter(
      kind => !['flipped-bit', 'damaged-records', 'old-snapshot', 'overload'].includes(kind) && !isOfTopic(kind)
    )
  return kinds.filter(kind => [null, ...features].includes(featureOf(kind)))
}

export interface Fault {
  readonly atMs: number
  readonly kind: FaultKind
  /** Index of the affected node. The injector may choose another node if the fault cannot be applied to this node. */
  readonly node: number
  /** Index of the node at the other end of an affected link. It always differs from `node`. If the index equals the
   *  number of nodes, the links to all clients are affected. */
  readonly other: number
  /** Duration of the fault, or of the node's downtime. */
  readonly ms: number
  /** A random number from which the injector derives details of the fault. */
  readonly dice: number
}

export interface FaultPlan {
  readonly fromMs: number
  readonly untilMs: number
  /** Average time between faults. */
  readonly everyMs: number
  readonly nodes: number
  readonly kinds: readonly FaultKind[]
}

/** Faults of one burst begin within this time. */
const STORM_MS = 14_000
const STORM_SIZE = 6
/** The probability of a single long fault instead of a burst is 1 / ONE_LONG_IN. A pause precedes the long fault,
 *  because clients/simulate/checkers/availability.ts can only check a cluster that had fully recovered before the fault. */
const ONE_LONG_IN = 5
const LONG_MS = { least: 45_000, more: 15_000 }
/** The length of the pause before a long fault. In this time the faults of the previous burst end, and the cluster
 *  recovers. */
const CALM_MS = 35_000

/** The minimum number of brokers with which one broker may lose its disk: other replicas remain, and a majority of the
 *  voters still remember their votes. */
export const LEAST_FOR_LOSS = 3

/** Faults that lose data if there are fewer brokers than LEAST_FOR_LOSS. */
export const NEEDS_COPIES: ReadonlySet<FaultKind> = new Set([
  'wipe',
  'old-snapshot',
  'flipped-bit',
  'damaged-records',
  'unreadable-disk',
  'failed-directory'
])

/** Faults that may destroy the only copy if min.insync.replicas is 1. */
export const LOSES_A_COPY: ReadonlySet<FaultKind> = new Set([...NEEDS_COPIES, 'failed-sync'])

/** The faults of a run with disasters. Only the disasters damage disks, and the checkers rely on the times of cuts. */
export const BACKUP_KINDS: readonly FaultKind[] = kindsWith(['tiering']).filter(
  kind =>
    !LOSES_A_COPY.has(kind) && !['disk-full', 'damaged-side-file', 'clock-jump', 'unclean-election'].includes(kind)
)

/** The events in the life of a cluster. */
export const LIFECYCLE_KINDS = [
  'power-loss',
  'power-loss-all',
  'wipe',
  'old-snapshot',
  'join',
  'leave',
  'replace',
  'drain'
] as const satisfies readonly FaultKind[]
export type LifecycleKind = (typeof LIFECYCLE_KINDS)[number]

/** The kinds of faults that a run with these options can have. */
export function kindsOfRun(o: Omit<LayoutOptions, 'brokers'>): readonly FaultKind[] {
  if (o.hasLifecycle) return LIFECYCLE_KINDS
  return o.hasDisasters ? BACKUP_KINDS : kindsWith(o.features ?? [], o.hasMirror)
}

export const DISASTERS = [
  'restore',
  'restore-earlier',
  'take-over',
  'old-disks',
  'clone',
  'lost-partition',
  'deleted-topic'
] as const
export type Disaster = (typeof DISASTERS)[number]

/** Faults that affect a single node. The other nodes have to continue their work. */
export const OF_ONE_NODE: ReadonlySet<FaultKind> = new Set([
  'kill',
  'power-loss',
  'torn-write',
  'power-loss-one-stays',
  'pause',
  'hung-disk',
  'clock-jump',
  'blocked-port',
  'wipe',
  'disk-full',
  'unreadable-disk',
  'failed-directory'
])

/** Faults that affect all nodes of a machine. */
export const OF_A_MACHINE: ReadonlySet<FaultKind> = new Set(['power-loss', 'torn-write', 'power-loss-one-stays'])

export function drawFaults(random: Random, plan: FaultPlan): Fault[] {
  const faults: Fault[] = []
  const kinds = plan.kinds.filter(kind => plan.nodes >= LEAST_FOR_LOSS || !NEEDS_COPIES.has(kind))
  const bag = new Bag(random, kinds)
  let at = plan.fromMs
  while (kinds.length > 0) {
    const isLong = random.below(ONE_LONG_IN) === 0
    const size = isLong ? 1 : 1 + random.below(STORM_SIZE)
    // The gap before a burst is random, between 0.5 and 1.5 times the average gap.
    const gapMs = (plan.everyMs * size * (50 + random.below(101))) / 100
    at += gapMs + (isLong && faults.length > 0 ? CALM_MS : 0)
    if (at >= plan.untilMs) break
    if (isLong) {
      const fault = drawFault(random, bag.draw(), Math.floor(at), plan.nodes)
      const ms = OF_ONE_NODE.has(fault.kind) ? LONG_MS.least + random.below(LONG_MS.more) : fault.ms
      faults.push({ ...fault, ms })
      at += ms
      continue
    }
    for (let count = 0; count < size; count++) {
      const atMs = Math.floor(at + (count === 0 ? 0 : random.below(STORM_MS)))
      faults.push(drawFault(random, bag.draw(), atMs, plan.nodes))
    }
  }
  return faults.filter(each => each.atMs < plan.untilMs).sort((a, b) => a.atMs - b.atMs)
}

function drawFault(random: Random, kind: FaultKind, atMs: number, nodes: number): Fault {
  const node = random.below(nodes)
  const other = (node + 1 + random.below(nodes)) % (nodes + 1)
  return { atMs, kind, node, other, ms: drawDuration(random, kind), dice: random.below(2 ** 31) }
}

function drawDuration(random: Random, kind: FaultKind): number {
  switch (kind) {
    case 'kill':
    case 'power-loss':
    case 'torn-write':
    case 'power-loss-all':
    case 'power-loss-one-stays':
    case 'wipe':
    case 'flipped-bit':
      // Half of these faults are short. The long ones keep the node down for longer, possibly beyond its session
      // timeout.
      return random.below(2) === 0 ? 50 + random.below(1500) : 1000 + random.below(14_000)
    case 'overload':
      return 10_000 + random.below(30_000)
    case 'unclean-election':
      return 2000 + random.below(6000)
    case 'damaged-side-file':
    case 'restart':
    case 'restart-all':
      return random.below(2000)
    case 'purge':
    case 'reset':
    case 'damaged-records':
      return 0
    default:
      return 1000 + random.below(19_000)
  }
}

/** Chooses kinds of faults in random order, but equally often: every kind is chosen once before any kind is chosen
 *  again. */
class Bag {
  readonly #random: Random
  readonly #kinds: readonly FaultKind[]
  #left: FaultKind[] = []

  constructor(random: Random, kinds: readonly FaultKind[]) {
    this.#random = random
    this.#kinds = kinds
  }

  draw(): FaultKind {
    if (this.#left.length === 0) this.#left = [...this.#kinds]
    return this.#left.splice(this.#random.below(this.#left.length), 1)[0]!
  }
}

/** Parses `all`, `none`, or a comma-separated list. Unknown names are returned as `unknown`. */
export function parseKinds(text: string): { kinds: FaultKind[]; unknown: string[] } {
  if (text === 'all') return { kinds: FAULT_KINDS, unknown: [] }
  const names = text === 'none' ? [] : text.split(',').map(name => name.trim())
  const kinds = FAULT_KINDS.filter(kind => names.includes(kind))
  return { kinds, unknown: names.filter(name => !FAULT_KINDS.includes(name as FaultKind)) }
}

/** Describes a fault using broker ids, which begin at 1, instead of node indexes. */
export function shownFault({ atMs, kind, node, other, ms }: Fault, brokers: number): string {
  const isOfAll = kind.endsWith('-all') || kind === 'overload'
  const where = isOfAll || isOfTopic(kind) || featureOf(kind) === 'tiering' ? '' : ` broker ${node + 1}`
  const end = other === brokers ? 'the clients' : `broker ${other + 1}`
  const link = ['cut', 'cut-one-way', 'slow-link'].includes(kind) ? ` - ${end}` : ''
  return `${(atMs / 1000).toFixed(3)} s: ${kind}${where}${link}${ms > 0 ? ` for ${ms} ms` : ''}`
}
