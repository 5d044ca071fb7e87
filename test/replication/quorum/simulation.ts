// One run of the simulated quorum. First there are random faults. After the last fault, the quorum must elect one
// leader, keep that leader, and commit records on every node, and all nodes must become voters.
import assert from 'node:assert/strict'
import { type Effect, step } from '../../../replication/quorum/step.ts'
import type { QuorumNode, Step } from './node.ts'
import { SimulatedQuorum } from './world.ts'

export interface Outcome {
  readonly events: number
  readonly epochs: number
  readonly committed: number
}

const FAULTS_MS = 12_000
const PEACE_MS = 5_000

export function simulate(seed: number, planted: Step = step): Outcome {
  const voters = [3, 5, 3, 1, 3, 5, 4, 2][seed % 8]!
  const world = new SimulatedQuorum({ seed, voters, isFormatted: (seed >> 3) % 2 === 0, step: planted })
  for (const node of world.nodes) world.after(world.chance() * 300, null, () => node.start())
  world.runUntil(300)
  // Half of the runs begin without faults, so that some records are already committed when the faults begin.
  if (world.chance() < 0.5) {
    world.isCalm = true
    world.runUntil(1_000)
    world.isCalm = false
  }
  const cruelty = Math.max(0, world.chance() * 0.4 - 0.2)
  if (cruelty > 0) world.onSeen = (node, effect) => nemesis(world, node, effect, cruelty)
  world.fetchRecords = [1, 20][world.below(2)]!
  world.latencyMs = [3, 3, 30][world.below(3)]!
  const busy = 10 + world.chance() * 60
  while (world.nowMs < FAULTS_MS) {
    world.append()
    if (world.chance() < busy / 500) fault(world)
    world.runUntil(world.nowMs + busy * (0.5 + world.chance()))
  }
  const absent = settle(world)
  return checkPeace(world, absent)
}

export function fault(world: SimulatedQuorum): void {
  const node = world.nodes[world.below(world.nodes.length)]!
  const other = world.nodes[world.below(world.nodes.length)]!
  const dice = world.chance()
  if (dice < 0.25) restart(world, node, false)
  else if (dice < 0.33) restart(world, node, true)
  else if (dice < 0.4) restart(world, leaderOf(world) ?? node, false)
  else if (dice < 0.5) {
    world.pause(node)
    world.after(world.chance() * 4000, null, () => world.resume(node))
  } else if (dice < 0.6) {
    const keys = world.nodes.flatMap(({ id }) => [`${node.id}>${id}`, `${id}>${node.id}`])
    cut(world, keys)
  } else if (dice < 0.8) cut(world, [`${node.id}>${other.id}`])
  else if (dice < 0.85) {
    if (node.isUp) node.give({ kind: 'hinted', leaderId: other.id })
  } else if (dice < 0.92) {
    const leader = leaderOf(world) ?? node
    if (leader.isUp && !world.paused.has(leader)) {
      leader.give({ kind: 'stopping' })
      world.after(50, null, () => restart(world, leader, false))
    }
  } else if (node.isUp && !world.paused.has(node)) {
    node.give({ kind: 'failed' })
    world.after(world.chance() * 1000, null, () => restart(world, node, false))
  }
}

function nemesis(world: SimulatedQuorum, node: QuorumNode, effect: Effect, cruelty: number): void {
  const isVote = (effect.kind === 'response' && effect.isGranted) || effect.kind === 'send-vote'
  if (!isVote && effect.kind !== 'lead' && effect.kind !== 'advance-high-watermark') return
  if (world.chance() > (effect.kind === 'advance-high-watermark' ? cruelty / 20 : cruelty)) return
  world.after(0, null, () => strike(world, node))
}

function strike(world: SimulatedQuorum, node: QuorumNode): void {
  const other = world.nodes[world.below(world.nodes.length)]!
  const dice = world.chance()
  if (dice < 0.5) restart(world, node, false)
  else if (dice < 0.7) restart(world, node, true)
  else if (dice < 0.8) restart(world, other, true)
  else if (dice < 0.9) cut(world, [`${node.id}>${other.id}`, `${other.id}>${node.id}`])
  else {
    world.pause(node)
    world.after(world.chance() * 1500, null, () => world.resume(node))
  }
}

export function cut(world: SimulatedQuorum, keys: readonly string[]): void {
  for (const key of keys) world.cuts.add(key)
  world.after(world.chance() * 4000, null, () => {
    for (const key of keys) world.cuts.delete(key)
  })
}

/** Restarts a node, possibly with an empty disk. A disk is wiped only if all other disks are intact, and only if there
 *  are at least three nodes, all of them static voters. */
export function restart(world: SimulatedQuorum, node: QuorumNode, isWiping: boolean): void {
  if (!node.isUp) return
  world.crash(node)
  const isWhole = world.nodes.every(other => other === node || (!other.isWiped && other.disk.stored !== null))
  if (isWiping && isWhole && world.nodes.length > 2 && world.nodes.length === world.voters.length) node.wipe()
  world.after(world.chance() ** 5 * 3000, null, () => {
    if (!node.isUp) node.start()
  })
}

/** Ends the faults. One node may stay down forever, but only if no node has lost its disk. A node that has lost its
 *  disk needs responses from all other nodes. */
function settle(world: SimulatedQuorum): QuorumNode | null {
  world.heal()
  const isWhole = world.nodes.every(node => !node.isWiped && node.disk.stored !== null)
  const candidate = world.nodes[world.below(world.nodes.length)]!
  const absent = isWhole && world.nodes.length > 2 && world.chance() < 0.4 ? candidate : null
  for (const node of world.nodes) {
    world.crash(node)
    if (node !== absent) node.start()
  }
  // The faults may have scheduled a restart of the absent node. This restart must have no effect.
  if (absent !== null) absent.start = () => {}
  world.runUntil(world.nowMs + 4_000)
  for (const node of world.nodes) if (node !== absent && node.quorum.isStopping) restartNow(world, node)
  return absent
}

export function restartNow(world: SimulatedQuorum, node: QuorumNode): void {
  world.crash(node)
  node.start()
}

/** Checks that all nodes follow the same leader in the same epoch, and that a new record is committed on every node. */
export function checkProgress(world: SimulatedQuorum, nodes: readonly QuorumNode[]): QuorumNode {
  const leader = leaderOf(world)
  assert(leader, 'there is no leader')
  const { epoch } = leader.quorum
  for (const { id, quorum } of nodes) {
    assert(quorum.epoch === epoch && quorum.leaderId === leader.id, `node ${id} does not follow the leader`)
    assert(!quorum.isFresh, `node ${id} does not vote`)
  }
  const [value] = world.append()
  world.runUntil(world.nowMs + 1_000)
  assert(world.invariants.committed.at(-1)?.value === value, 'the last record is committed')
  for (const { id, quorum, disk } of nodes) {
    assert(quorum.epoch === epoch, `epoch ${epoch} ended without a fault`)
    assert(quorum.highWatermark === disk.log.length, `node ${id} has an old high watermark`)
  }
  return leader
}

function checkPeace(world: SimulatedQuorum, absent: QuorumNode | null): Outcome {
  const nodes = world.nodes.filter(node => node !== absent)
  world.runUntil(world.nowMs + PEACE_MS)
  const leader = checkProgress(world, nodes)
  const { epoch } = leader.quorum
  const follower = nodes.find(node => node !== leader)
  if (absent === null && nodes.length > 2 && follower !== undefined) {
    // Checks that a node that returns after a long time does not disturb the leader (KIP-996).
    cut(
      world,
      world.nodes.flatMap(({ id }) => [`${follower.id}>${id}`, `${id}>${follower.id}`])
    )
    world.runUntil(world.nowMs + 8_000)
    world.cuts.clear()
    world.runUntil(world.nowMs + 3_000)
    checkProgress(world, nodes)
    assert(leader.quorum.epoch === epoch, `epoch ${epoch} ended because node ${follower.id} returned`)
    // Checks that a silent leader is replaced, and becomes a follower when it returns.
    world.pause(leader)
    world.runUntil(world.nowMs + 6_000)
    assert((leaderOf(world)?.quorum.epoch ?? 0) > epoch, `leader ${leader.id} is not replaced`)
    world.resume(leader)
    world.runUntil(world.nowMs + 3_000)
    checkProgress(world, nodes)
  }
  return { events: world.events, epochs: epoch, committed: world.invariants.committed.length }
}

export function leaderOf(world: SimulatedQuorum): QuorumNode | undefined {
  return world.nodes.filter(node => node.isUp && node.leads !== -1).sort((left, right) => right.leads - left.leads)[0]
}
