// Checks that one failed node does not stop the others. The check begins when a fault hits one node of a whole cluster.
// A cluster is whole if every node is in service and every replica is in sync. The check ends at the next fault, or
// when the cluster is whole again. Until then, every partition with enough healthy replicas accepts and returns
// records, and replicas that are added on healthy nodes get in sync.
import type { BrokerId } from '../../../protocol/types.ts'
import { type FaultKind, OF_A_MACHINE, OF_ONE_NODE } from '../world/fault-kinds.ts'
import type { Struck } from '../world/statistics.ts'
import { Violation } from '../world/violation.ts'

/** The time limit within which clients and replicas must make progress. It allows for a session timeout of 9 seconds,
 *  for clients trying the failed node before another one, and for a coordinator loading its groups. */
const LIMIT_MS = 25_000
/** The disk faults. If a disk fault recurs on the same node, the time limits are not reset, because the broker must
 *  have reported the bad disk within seconds of the first fault. */
const OF_A_DISK: ReadonlySet<FaultKind> = new Set(['disk-full', 'unreadable-disk'])
/** The time limit for a restart. It includes moving the leaderships, the stop, and the next start. */
const RESTART_LIMIT_MS = 8000

/** The state of a partition in the newest metadata. */
export interface PartitionState {
  readonly name: string
  readonly replicas: readonly BrokerId[]
  readonly addingReplicas: readonly BrokerId[]
  readonly removingReplicas: readonly BrokerId[]
}

export interface Moment {
  readonly nowMs: number
  /** True if every node is in service and every replica is in sync. */
  readonly isWhole: boolean
  /** All faults so far, including those that have ended. */
  readonly struck: readonly Struck[]
  /** Number of faults that were tried, including those without effect. */
  readonly strikes: number
  readonly partitions: readonly PartitionState[]
  /** For each partition, the time at which an idempotent producer began to wait for an acknowledgement. */
  readonly waitingSinceMs: ReadonlyMap<string, number>
  /** For each partition, the time of the newest acknowledgement. */
  readonly lastAckMs: ReadonlyMap<string, number>
  /** For each partition, the time since which every consumer fetch has failed. */
  readonly failingReadsSinceMs: ReadonlyMap<string, number>
}

interface Trouble {
  readonly fault: Struck
  readonly fromMs: number
}

export class Availability {
  readonly #copies: number
  readonly #machineOf: (node: number) => number[]
  #wasWhole = false
  #seen = 0
  #trouble: Trouble | null = null
  /** For each partition, the time since which the partition has had enough healthy replicas. */
  readonly #sufficientSinceMs = new Map<string, number>()
  /** For each partition and set of replicas, the time at which adding the new replicas began. */
  #addingSinceMs = new Map<string, number>()
  /** Total simulated time in which a cluster with one failed node was checked. */
  lookedMs = 0
  #lastMs = 0

  /** `copies` is the value of min.insync.replicas. `machineOf` returns the indexes of all nodes on a node's machine. */
  constructor(copies: number, machineOf = (node: number): number[] => [node]) {
    this.#copies = copies
    this.#machineOf = machineOf
  }

  /** Suspends the check. Called instead of `look` while losing one node could cost the quorum its majority. */
  suspend(): void {
    this.#trouble = null
    this.#wasWhole = false
  }

  look(moment: Moment): void {
    const { nowMs, isWhole, struck, strikes } = moment
    const isNew = strikes > this.#seen
    const active = struck.filter(each => each.toMs > nowMs)
    if (isNew && !this.#goesOn(struck)) {
      const only = active.length === 1 && strikes === this.#seen + 1 ? active[0] : undefined
      const isAlone = this.#wasWhole && only !== undefined && (only.kind === 'restart' || OF_ONE_NODE.has(only.kind))
      this.#trouble = isAlone ? { fault: only, fromMs: nowMs } : null
      this.#sufficientSinceMs.clear()
      this.#addingSinceMs.clear()
    } else if (!isNew && isWhole && active.length === 0) this.#trouble = null
    this.#seen = strikes
    this.#wasWhole = isWhole && active.length === 0
    if (this.#trouble !== null) {
      this.lookedMs += isNew ? 0 : nowMs - this.#lastMs
      this.#check(this.#trouble, moment)
    }
    this.#lastMs = nowMs
  }

  /** True if the fault being checked is a disk fault that has begun again on the same node, and no other fault is
   *  active. */
  #goesOn(struck: readonly Struck[]): boolean {
    if (this.#trouble === null) return false
    const { fault, fromMs } = this.#trouble
    const isSame = ({ kind, node }: Struck): boolean => kind === fault.kind && node === fault.node
    return OF_A_DISK.has(fault.kind) && struck.every(each => each.toMs <= fromMs || isSame(each))
  }

  #check(trouble: Trouble, moment: Moment): void {
    if (trouble.fault.kind === 'restart') {
      this.#checkRestart(trouble, moment)
      return
    }
    const { kind, node } = trouble.fault
    const sick = (OF_A_MACHINE.has(kind) ? this.#machineOf(node) : [node]).map(index => index + 1)
    for (const partition of moment.partitions) {
      this.#checkClients(trouble, sick, partition, moment)
      this.#checkMoves(trouble, sick, partition, moment.nowMs)
    }
  }

  /** Checks that a restart does not take too long, even though idle clients stay connected (models/idle-client.ts). */
  #checkRestart({ fault, fromMs }: Trouble, { nowMs, struck }: Moment): void {
    const isOver = !struck.some(each => each.fault === fault.fault && each.toMs > nowMs)
    const downMs = fault.fault?.ms ?? 0
    if (isOver || nowMs - fromMs - downMs <= RESTART_LIMIT_MS) return
    const tookMs = Math.round(nowMs - fromMs - downMs)
    throw new Violation('quick-stop', `node ${fault.node + 1} has needed ${tookMs} ms for a clean restart`)
  }

  #checkClients(trouble: Trouble, sick: readonly BrokerId[], partition: PartitionState, moment: Moment): void {
    const { nowMs, waitingSinceMs, lastAckMs, failingReadsSinceMs } = moment
    const { name, replicas, removingReplicas } = partition
    const healthy = replicas.filter(id => !sick.includes(id) && !removingReplicas.includes(id))
    if (healthy.length < this.#copies) {
      this.#sufficientSinceMs.delete(name)
      return
    }
    const sinceMs = this.#sufficientSinceMs.get(name) ?? nowMs
    this.#sufficientSinceMs.set(name, sinceMs)
    const check = (what: string, fromMs = nowMs): void => {
      const ms = nowMs - Math.max(sinceMs, fromMs)
      if (ms <= LIMIT_MS) return
      throw new Violation(
        'available',
        `${name} has ${what} for ${Math.round(ms)} ms, although only node ${sick} is unhealthy ` +
          `(${trouble.fault.kind} at ${Math.round(trouble.fromMs)} ms)`
      )
    }
    const waitingMs = waitingSinceMs.get(name)
    const silentSinceMs = waitingMs === undefined ? undefined : Math.max(waitingMs, lastAckMs.get(name) ?? 0)
    check('accepted no records', silentSinceMs)
    check('returned no records to consumers', failingReadsSinceMs.get(name))
  }

  #checkMoves(trouble: Trouble, sick: readonly BrokerId[], partition: PartitionState, nowMs: number): void {
    const { name, replicas, addingReplicas, removingReplicas } = partition
    const key = `${name} [${replicas}] [${addingReplicas}]`
    const grows = addingReplicas.length >= removingReplicas.length
    const hasSource = replicas.some(id => !sick.includes(id) && !addingReplicas.includes(id))
    if (addingReplicas.length === 0 || addingReplicas.some(id => sick.includes(id)) || !hasSource || !grows) return
    // A replica is not removed while the partition needs it for min.insync.replicas.
    const remaining = replicas.filter(id => !sick.includes(id) && !removingReplicas.includes(id))
    if (removingReplicas.length > 0 && remaining.length < this.#copies) return
    const sinceMs = this.#addingSinceMs.get(key) ?? nowMs
    this.#addingSinceMs.set(key, sinceMs)
    if (nowMs - sinceMs <= LIMIT_MS) return
    throw new Violation(
      'available',
      `${name}: adding [${addingReplicas}] has not finished for ${Math.round(nowMs - sinceMs)} ms, although only ` +
        `node ${sick} is unhealthy (${trouble.fault.kind})`
    )
  }
}
