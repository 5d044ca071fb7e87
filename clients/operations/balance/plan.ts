// Plans the moves that reach a goal, without any I/O. In several rounds, the planner takes each partition in turn and
// places it on the brokers where it costs least (imbalance.ts). Spreading replicas over machines, and then over racks,
// takes precedence over any cost.

import { MoldauError } from '../../../protocol/failure.ts'
import { addedBy } from '../../../protocol/move-schedule.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { bytesText, plural } from '../quantities.ts'
import { Imbalance, type ReplicaCosts } from './imbalance.ts'
import {
  type BrokerFacts,
  type Goal,
  type Layout,
  leavingOf,
  type Move,
  machinesFor,
  moveOf,
  nameOf,
  namesText,
  type PartitionFacts
} from './layout.ts'

/** A goal for which the planner chooses the replicas. */
type PlannedGoal = Exclude<Goal, { kind: 'move' }>

interface Candidate extends ReplicaCosts {
  readonly broker: BrokerFacts
}

/** The replicas of one partition, the leader first. */
type Choice = readonly Candidate[]

/** A round compares every partition with every broker. A large cluster gets fewer rounds, because later rounds take
 *  long and gain almost nothing. */
const COMPARISONS_MAX = 1_000_000
const ROUNDS_MIN = 2
const ROUNDS_MAX = 50
/** A gain below this value is treated as a rounding error. */
const GAIN_MIN = 1e-12
/** The penalty for two replicas on one machine. It outweighs the penalties for any number of replicas that share a
 *  rack. */
const SHARED_MACHINE = 10_000
/** The costs of the replacement broker in `moldau cluster replace`. They are lower than those of any other broker, so
 *  that the planner prefers the replacement. */
const REPLACEMENT_COSTS: ReplicaCosts = { asLeader: -2e6, asFollower: -1e6 }

/** Partitions without a leader are not moved, because their records cannot be copied. Throws a MoldauError if the goal
 *  cannot be reached. */
export function planMoves(layout: Layout, goal: Goal): Move[] {
  if (goal.kind === 'move') return namedMoves(layout, goal)
  checkGoal(layout, goal)
  const planner = new Planner(layout, goal)
  const leaving = leavingOf(goal)
  const movable = layout.partitions.filter(
    ({ leader, replicas }) => leader >= 0 && (goal.kind === 'balance' || replicas.some(id => leaving.includes(id)))
  )
  // Large partitions are placed first, so that the small ones can even out the remaining imbalance.
  const ordered = movable.toSorted((a, b) => b.load - a.load || b.bytes - a.bytes)
  const affordable = COMPARISONS_MAX / (ordered.length * layout.brokers.length)
  const rounds = Math.max(ROUNDS_MIN, Math.min(ROUNDS_MAX, affordable))
  for (let round = 0, hasChanged = true; hasChanged && round < rounds; round++) {
    hasChanged = false
    for (const partition of ordered) if (planner.improve(partition)) hasChanged = true
  }
  return movable
    .map(each => moveOf(each, planner.replicasOf(each)))
    .filter(({ from, to, leader }) => `${from}` !== `${to}` || leader !== to[0])
}

function namedMoves({ brokers, partitions }: Layout, goal: Extract<Goal, { kind: 'move' }>): Move[] {
  const { replicas: to } = goal
  const unknown = to.find(id => !brokers.some(each => each.id === id))
  if (unknown !== undefined) {
    const ids = brokers.map(each => each.id).join(', ')
    throw new MoldauError('ERR_UNKNOWN_NAME', `the cluster has no broker ${unknown}; its brokers are ${ids}`)
  }
  const names = new Set(goal.partitions.map(nameOf))
  const moves = partitions
    .filter(each => names.has(nameOf(each)))
    .map(each => moveOf(each, to))
    .filter(({ from, leader }) => `${from}` !== `${to}` || leader !== to[0])
  const refuse = (message: string): never => {
    throw new MoldauError('ERR_REQUEST_FAILED', message)
  }
  const leaderless = moves.filter(each => each.leader < 0)
  if (leaderless.length > 0) refuse(`partitions without a leader cannot be moved: ${namesText(leaderless)}`)
  for (const { id, isLive, freeBytes } of brokers) {
    const received = moves.filter(each => addedBy(each).includes(id))
    if (received.length === 0 && (id !== to[0] || moves.length === 0)) continue
    if (!isLive) refuse(`broker ${id} is not running; start it first`)
    if (received.length === 0) continue
    if (freeBytes === 0) refuse(`broker ${id} takes no new replicas: its directories are cordoned, full or offline`)
    const bytes = received.reduce((sum, each) => sum + each.bytes, 0)
    if (bytes > freeBytes) refuse(`broker ${id} would get ${bytesText(bytes)}, and has ${bytesText(freeBytes)} free`)
  }
  return moves
}

function checkGoal({ brokers, partitions }: Layout, goal: PlannedGoal): void {
  if (goal.kind === 'replace') {
    const { old, replacement } = goal
    // A controller-only node has no replicas, so its replacement need not be a broker.
    const isNeeded = brokers.some(({ id }) => id === old)
    if (isNeeded && !brokers.some(({ id, isLive }) => id === replacement && isLive)) {
      throw new MoldauError('ERR_UNKNOWN_NAME', `broker ${replacement} is not running; start it first`)
    }
  }
  if (goal.kind !== 'balance') return
  const down = brokers.find(({ id, isLive }) => !isLive && partitions.some(each => each.replicas.includes(id)))
  if (down === undefined) return
  const advice = `start it, or move its replicas with 'moldau cluster drain ${down.id}'`
  throw new MoldauError('ERR_REQUEST_FAILED', `broker ${down.id} has replicas and is not running; ${advice}`)
}

class Planner {
  readonly #goal: PlannedGoal
  readonly #leaving: readonly BrokerId[]
  readonly #staying: readonly BrokerFacts[]
  readonly #imbalance: Imbalance
  readonly #planned = new Map<PartitionFacts, readonly BrokerId[]>()
  /** The bytes that the plan copies to each broker. Replicas that leave the broker are not subtracted, because they may
   *  be deleted only after the new ones have arrived. */
  readonly #incoming = new Map<BrokerId, number>()

  constructor({ brokers, partitions }: Layout, goal: PlannedGoal) {
    this.#goal = goal
    this.#leaving = leavingOf(goal)
    // If only some brokers have a rack, all brokers without a rack count as one extra rack. New partitions are placed
    // by the same rule.
    const noRack = brokers.some(each => each.rack !== null) ? '' : null
    this.#staying = brokers
      .filter(({ id }) => !this.#leaving.includes(id))
      .map(each => ({ ...each, rack: each.rack ?? noRack }))
    // The averages omit brokers that are empty and accept no replicas, for example brokers that were drained earlier.
    const live = this.#staying.filter(
      ({ id, isLive, freeBytes }) => isLive && (freeBytes > 0 || partitions.some(each => each.replicas.includes(id)))
    )
    this.#imbalance = new Imbalance(partitions, Math.max(1, live.length), each => this.#factorOf(each))
    for (const each of partitions) this.#count(each, 1)
  }

  replicasOf(partition: PartitionFacts): readonly BrokerId[] {
    return this.#planned.get(partition) ?? partition.replicas
  }

  /** Looks for a better placement of the partition, and returns true if the plan has changed as a result. The brokers
   *  in `full` are not considered. */
  improve(partition: PartitionFacts, full: readonly BrokerId[] = []): boolean {
    this.#count(partition, -1)
    const factor = this.#factorOf(partition)
    const candidates = this.#candidatesFor(partition).filter(each => !full.includes(each.broker.id))
    if (candidates.length < factor || !candidates.some(each => each.broker.isLive)) {
      throw this.#tooFewBrokers(partition, candidates)
    }
    const among = (ids: readonly BrokerId[]): Choice =>
      ids.map(id => candidates.find(each => each.broker.id === id)).filter(each => each !== undefined)
    const present = among(this.replicasOf(partition))
    const kept = this.#goal.kind === 'balance' ? [] : among(partition.replicas)
    const keepsLeader = kept[0]?.broker.id === partition.replicas[0] && kept[0]?.broker.isLive === true
    const best = keepsLeader ? filled(kept, candidates, factor) : bestChoice(kept, present, candidates, factor)
    const isValid = present.length === factor && this.replicasOf(partition).length === factor
    const isChanged = !isValid || isBetter(best, present)
    if (isChanged)
      this.#planned.set(
        partition,
        best.map(each => each.broker.id)
      )
    this.#count(partition, 1)
    if (!isChanged) return false
    // Checks the free space again, because two brokers may share a file system that has room for only one of the new
    // replicas.
    const overfull = best.findLast(({ broker }) => !partition.replicas.includes(broker.id) && this.#roomOn(broker) <= 0)
    return overfull === undefined || this.improve(partition, [...full, overfull.broker.id])
  }

  #roomOn({ id, freeBytes, sharesSpaceWith = [] }: BrokerFacts): number {
    return [id, ...sharesSpaceWith].reduce((room, each) => room - (this.#incoming.get(each) ?? 0), freeBytes)
  }

  #factorOf({ replicas, followsMachines }: PartitionFacts): number {
    const goal = this.#goal
    const given = goal.kind === 'replace' ? undefined : goal.replicationFactor
    if (goal.kind === 'balance') return Math.max(replicas.length, given ?? 0)
    const kept = replicas.filter(id => !this.#leaving.includes(id))
    // The controller has copied it to the new machine already. It also adds any further copy, where there is room to spare.
    if (goal.kind === 'replace' && followsMachines && kept.includes(goal.replacement)) return kept.length
    const machines = followsMachines ? machinesFor(this.#staying, goal, kept) : replicas.length
    return Math.max(1, kept.length, Math.min(replicas.length, given ?? replicas.length, machines))
  }

  #candidatesFor(partition: PartitionFacts): Candidate[] {
    const replacement = this.#goal.kind === 'replace' ? this.#goal.replacement : null
    const hasRoom = (broker: BrokerFacts): boolean => partition.bytes < this.#roomOn(broker)
    return this.#staying
      .filter(broker => partition.replicas.includes(broker.id) || (broker.isLive && hasRoom(broker)))
      .map(broker => {
        const { asLeader, asFollower } =
          broker.id === replacement ? REPLACEMENT_COSTS : this.#imbalance.costsOn(broker.id, partition)
        return { broker, asFollower, asLeader: broker.isLive ? asLeader : Number.POSITIVE_INFINITY }
      })
  }

  #count(partition: PartitionFacts, sign: 1 | -1): void {
    const replicas = this.replicasOf(partition)
    this.#imbalance.count(partition, replicas, sign)
    for (const id of replicas) {
      if (!partition.replicas.includes(id))
        this.#incoming.set(id, (this.#incoming.get(id) ?? 0) + sign * partition.bytes)
    }
  }

  #tooFewBrokers(partition: PartitionFacts, candidates: readonly Candidate[]): MoldauError {
    const usable = candidates.filter(each => each.broker.isLive).length
    const needs = `partition ${nameOf(partition)} needs ${plural(this.#factorOf(partition), 'replica')}`
    const found = `${plural(usable, 'running broker')} with room for its ${bytesText(partition.bytes)}`
    const goal = this.#goal
    const flag = `--replication-factor ${usable}`
    const lowering = goal.kind === 'replace' ? `first run 'moldau cluster drain ${goal.old} ${flag}'` : `use ${flag}`
    const fewer = usable > 0 ? `, or ${lowering}` : ''
    const id = this.#staying.find(each => each.isCordoned)?.id
    const more =
      id === undefined ? 'add a broker' : `uncordon broker ${id} (moldau config delete broker:${id} cordoned.log.dirs)`
    return new MoldauError('ERR_REQUEST_FAILED', `${needs}, but would have ${found}; ${more}${fewer}`)
  }
}

/** Tries several brokers as the leader, and returns the best placement. The brokers tried are the current replicas, the
 *  cheapest followers, and the broker that is cheapest as a leader. */
function bestChoice(kept: Choice, present: Choice, candidates: Choice, factor: number): Choice {
  const cheapest = candidates.reduce((a, b) => (b.asLeader < a.asLeader ? b : a))
  return [...new Set([...present, ...filled(kept, candidates, factor), cheapest])]
    .map(leader => filled([leader, ...kept.filter(each => each !== leader)], candidates, factor))
    .filter(choice => choice.length === factor)
    .reduce((a, b) => (isBetter(b, a) ? b : a))
}

/** Adds the best followers until there are `factor` replicas. */
function filled(begun: Choice, candidates: Choice, factor: number): Choice {
  const chosen = [...begun]
  while (chosen.length < factor) {
    let best = candidates[0]!
    let least = Number.POSITIVE_INFINITY
    for (const each of candidates) {
      // Once the best candidate shares no machine or rack, only a cheaper candidate can be better.
      if ((least === 0 && each.asFollower >= best.asFollower) || chosen.includes(each)) continue
      const shared = sharedDomains(each, chosen)
      if (shared > least || (shared === least && each.asFollower >= best.asFollower)) continue
      best = each
      least = shared
    }
    chosen.push(best)
  }
  return chosen
}

/** Counts the machines and racks that a replica shares with the other replicas. */
function sharedDomains({ broker }: Candidate, choice: Choice): number {
  let shared = 0
  for (const { broker: other } of choice) {
    if (other === broker) continue
    if (other.machine !== null && other.machine === broker.machine) shared += SHARED_MACHINE
    if (other.rack !== null && other.rack === broker.rack) shared++
  }
  return shared
}

function isBetter(choice: Choice, other: Choice): boolean {
  const sharedIn = (list: Choice): number => list.reduce((sum, each) => sum + sharedDomains(each, list), 0)
  const costOf = (list: Choice): number =>
    list.reduce((sum, each, index) => sum + (index === 0 ? each.asLeader : each.asFollower), 0)
  return (sharedIn(other) - sharedIn(choice) || costOf(other) - costOf(choice)) > GAIN_MIN
}
