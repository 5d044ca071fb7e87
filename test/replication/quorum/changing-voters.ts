// One run of a simulated quorum whose voters change during random faults. It begins with static voters and observers.
// After the last fault, the quorum must make progress on every node, and must accept all nodes as voters.
import assert from 'node:assert/strict'
import { isSelfVoter } from '../../../replication/quorum/state.ts'
import { step } from '../../../replication/quorum/step.ts'
import { decideVoterChange, type VoterChange } from '../../../replication/quorum/voter-changes.ts'
import { findVoter, PLACEHOLDER_DIRECTORY, voterOf } from '../../../replication/quorum/voters.ts'
import type { QuorumNode } from './node.ts'
import { checkProgress, cut, fault, leaderOf, restart, restartNow } from './simulation.ts'
import { SimulatedQuorum } from './world.ts'

const FAULTS_MS = 15_000
/** With this value as the time, the leader treats every node as live. Safety must not depend on which nodes the leader
 *  has heard from. */
const ANY_TIME = -1
const UPGRADE: VoterChange = { kind: 'upgrade', registered: new Map(), allowsPlaceholders: true }

/** Returns the number of committed changes. */
export function simulateChanges(seed: number): number {
  const voters = [1, 3, 2, 4][seed % 4]!
  const observers = Math.max(1, 3 + (seed % 3) - voters)
  const world = new SimulatedQuorum({ seed, voters, observers, isFormatted: true, step, isCalm: true })
  // In some runs one voter starts late, so that the upgrade gives it a placeholder.
  const late = voters > 2 && seed % 8 < 4 ? world.nodes[0] : undefined
  for (const node of world.nodes) if (node !== late) node.start()
  if (late)
    world.after(1000 + world.chance() * 1500, null, () => {
      if (!late.isUp) late.start()
    })
  world.runUntil(1000)
  world.isCalm = false
  world.fetchRecords = [2, 20][world.below(2)]!
  world.onSeen = (node, effect) => {
    if (effect.kind === 'lead') changeAny(world, node)
  }
  while (world.nowMs < FAULTS_MS) {
    if (world.chance() < 0.3) world.append()
    for (const node of world.nodes) if (world.chance() < 0.3) changeAny(world, node)
    if (world.chance() < 0.03) fault(world)
    if (world.chance() < 0.02) wipeAny(world)
    world.runUntil(world.nowMs + world.chance() * 100)
  }
  const changes = world.invariants.committed.filter(entry => entry.voters).length
  settle(world)
  return changes
}

function anyNode(world: SimulatedQuorum): QuorumNode {
  return world.nodes[world.below(world.nodes.length)]!
}

/** Adds or removes a random node. The leader often fails right after the append. */
function changeAny(world: SimulatedQuorum, leader: QuorumNode): void {
  toggle(world, leader, anyNode(world), () => {
    const dice = world.chance()
    if (dice < 0.1) world.after(world.chance() * 40, null, () => restart(world, leader, false))
    else if (dice < 0.25) {
      const near = [leader, anyNode(world)]
      const far = world.nodes.filter(node => !near.includes(node))
      cut(
        world,
        near.flatMap(a => far.flatMap(b => [`${a.id}>${b.id}`, `${b.id}>${a.id}`]))
      )
      for (const node of far) if (node.isUp) node.give({ kind: 'hinted', leaderId: leader.id })
    }
  })
}

/** Makes one voter change: removes the node if it is a voter, and otherwise adds it. Two other changes take precedence:
 *  a pending upgrade of kraft.version, and the removal of a voter whose disk was lost. A placeholder is either removed
 *  or taken over by its node. */
function toggle(world: SimulatedQuorum, leader: QuorumNode, node: QuorumNode, onAppended = (): void => {}): void {
  if (!leader.isUp || leader.leads === -1 || world.paused.has(leader)) return
  leader.run(() => {
    const { kraftVersion, voters } = leader.quorum.voterSet
    const lost = voters.find(each => world.nodes[each.nodeId - 1]?.directoryId !== each.directoryId)
    const voter = lost ?? voters.find(each => each.nodeId === node.id)
    const next: VoterChange = voter
      ? { kind: 'remove', voter }
      : { kind: 'add', voter: voterOf(node.id, node.directoryId, []) }
    const owner = lost?.directoryId === PLACEHOLDER_DIRECTORY && world.chance() < 0.7 && world.nodes[lost.nodeId - 1]
    const later: VoterChange = owner ? { kind: 'update', voter: voterOf(owner.id, owner.directoryId, []) } : next
    const change: VoterChange = kraftVersion === 0 ? UPGRADE : later
    const decision = decideVoterChange(leader.quorum, change, ANY_TIME)
    if (decision.kind !== 'append') return
    leader.append(`voters at ${leader.disk.log.length} in epoch ${leader.leads}`, decision.voters)
    onAppended()
  })
}

/** Replaces the disk of a random node, but only if every voter set that may still be in effect keeps a majority without
 *  that node. */
function wipeAny(world: SimulatedQuorum): void {
  const node = anyNode(world)
  const from = world.invariants.committed.findLastIndex(entry => entry.voters)
  const sets = world.nodes.flatMap(({ disk }) => disk.log.slice(from).flatMap(({ voters }) => (voters ? [voters] : [])))
  const others = world.nodes.filter(each => each !== node).map(({ id, directoryId }) => ({ nodeId: id, directoryId }))
  const isSafe = sets.every(voters => others.filter(key => findVoter(voters, key)).length > voters.length / 2)
  if (from === -1 || !isSafe) return
  world.crash(node)
  node.wipe()
  node.hasList = false
  node.start()
}

function settle(world: SimulatedQuorum): void {
  world.heal()
  world.runUntil(world.nowMs + 4500)
  for (const node of world.nodes)
    if (node.quorum.isStopping || node.quorum.role.kind === 'absent') restartNow(world, node)
  world.runUntil(world.nowMs + 4000)
  checkProgress(world, world.nodes)
  for (let round = 0; round < 2 * world.nodes.length; round++) {
    const observer = world.nodes.find(node => !isSelfVoter(node.quorum))
    if (observer === undefined) return
    toggle(world, leaderOf(world) as QuorumNode, observer)
    world.runUntil(world.nowMs + 300)
  }
  assert.fail('not all nodes have become voters')
}
