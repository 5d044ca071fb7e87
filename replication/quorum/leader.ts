// The leader's side of the quorum: the synced end offset of each replica, the offset that a majority has reached, and
// when to resign (raft/.../LeaderState.java). Invariants: (1) Records of earlier epochs are committed only once a
// majority has a record of the leader's own epoch (KIP-595). (2) Only the last fetch of a replica shows what the
// replica has synced. (3) Only the voters of the newest set count. A leader that has removed itself leads until the
// removal is committed.
import type { Offset } from '../../protocol/types.ts'
import type { Input } from './inputs.ts'
import { backoffMs, others, type StepContext } from './roles.ts'
import {
  CHECK_QUORUM_FACTOR,
  fetchTimeoutMs,
  isSelfVoter,
  majority,
  newReplica,
  noteTimeout,
  type Quorum,
  type Replica,
  type Role
} from './state.ts'
import { findVoter, isOnlyVoter, type ReplicaKey, type VoterSet } from './voters.ts'

export type Leader = Role & { kind: 'leader' }

/** How long an observer is remembered after its last fetch (LeaderState.OBSERVER_SESSION_TIMEOUT_MS). */
export const OBSERVER_SESSION_MS = 300_000
const OBSERVERS_MAX = 1000

/** A leader that has removed itself from the voters resigns this long after the removal is committed. The delay gives
 *  the leader time to send the RemoveRaftVoter response and the new high watermark. */
const HAND_OVER_MS = 20

export function onFetched(context: StepContext, input: Input & { kind: 'fetched' }): void {
  const { by, directoryId, from, highWatermark } = input
  const { quorum, at } = context
  const { role } = quorum
  if (role.kind !== 'leader' || by < 0 || by === quorum.nodeId) return
  const key = { nodeId: by, directoryId }
  const replica = replicaOf(quorum, role, key) ?? newObserver(context, role, key)
  if (replica === null) return
  replica.directoryId = directoryId
  if (from >= quorum.logEndOffset) replica.lastCaughtUpMs = at.nowMs
  else if (from >= replica.leaderLogEndOffset) {
    replica.lastCaughtUpMs = Math.max(replica.lastFetchMs, replica.lastCaughtUpMs)
  }
  replica.lastFetchMs = at.nowMs
  replica.leaderLogEndOffset = quorum.logEndOffset
  // This offset can decrease: a node that has lost its disk lacks the records that it acknowledged before.
  replica.logEndOffset = from
  replica.highWatermark = highWatermark
  advance(context)
}

export function replicaOf(quorum: Quorum, role: Leader, key: ReplicaKey): Replica | undefined {
  return findVoter(quorum.voterSet.voters, key) ? role.replicas.get(key.nodeId) : role.observers.get(textOf(key))
}

function textOf({ nodeId, directoryId }: ReplicaKey): string {
  return `${nodeId} ${directoryId}`
}

/** Creates the state of an observer: a node that fetches and is not a voter. Requests may contain any node id, so the
 *  leader remembers only a limited number of observers, for a limited time. Returns null above the limit. */
function newObserver({ at }: StepContext, { observers }: Leader, key: ReplicaKey): Replica | null {
  for (const [known, { lastFetchMs }] of observers) {
    if (at.nowMs - lastFetchMs > OBSERVER_SESSION_MS) observers.delete(known)
  }
  if (observers.size >= OBSERVERS_MAX) return null
  const replica = newReplica(key)
  observers.set(textOf(key), replica)
  return replica
}

/** Switches to this voter set. A leader keeps the fetch state of a node that becomes a voter or an observer. */
export function onVotersRead({ quorum }: StepContext, voterSet: VoterSet): void {
  const { role } = quorum
  if (voterSet === quorum.voterSet) return
  quorum.voterSet = voterSet
  if (role.kind !== 'leader') return
  const { observers, replicas } = role
  for (const replica of replicas.values()) if (replica.lastFetchMs !== -1) observers.set(textOf(replica), replica)
  replicas.clear()
  for (const voter of voterSet.voters) {
    if (voter.nodeId !== quorum.nodeId) replicas.set(voter.nodeId, observers.get(textOf(voter)) ?? newReplica(voter))
    observers.delete(textOf(voter))
  }
}

/** Advances the high watermark to the offset that a majority has synced. */
export function advance({ quorum, at, effects }: StepContext): void {
  const { role } = quorum
  if (role.kind !== 'leader') return
  const ends: Offset[] = others(quorum).map(id => role.replicas.get(id)?.logEndOffset ?? -1)
  if (isSelfVoter(quorum)) ends.push(quorum.syncedEndOffset)
  ends.sort((left, right) => right - left)
  const to = ends[majority(quorum) - 1]!
  if (to <= role.epochStartOffset || to <= role.highWatermark) return
  role.highWatermark = to
  const isRemoved = !isSelfVoter(quorum) && to >= quorum.voterSet.endOffset
  if (isRemoved) role.handOverMs = Math.min(role.handOverMs, at.nowMs + HAND_OVER_MS)
  if (to <= quorum.highWatermark) return
  quorum.highWatermark = to
  effects.push({ kind: 'advance-high-watermark', to })
}

export function leaderDeadlineMs(quorum: Quorum, role: Leader): number {
  if (isOnlyVoter(quorum.voterSet, quorum)) return Infinity
  return Math.min(role.beginMs, role.handOverMs, checkQuorumMs(quorum, role))
}

/** The time at which this leader resigns if no further fetches arrive. Until this time, the leader and the voters that
 *  have fetched recently form a majority. */
function checkQuorumMs(quorum: Quorum, role: Leader): number {
  const times = others(quorum).map(id => Math.max(role.sinceMs, role.replicas.get(id)?.lastFetchMs ?? -1))
  if (isSelfVoter(quorum)) times.push(Infinity)
  times.sort((left, right) => right - left)
  const heardMs = times[majority(quorum) - 1]!
  // With dynamic voters, `mayJoin` (follower.ts) relies on the configured timeout.
  const fetchMs = quorum.voterSet.kraftVersion === 0 ? fetchTimeoutMs(quorum, heardMs) : quorum.timeouts.fetchMs
  return heardMs + CHECK_QUORUM_FACTOR * fetchMs
}

export function onLeaderTicked(context: StepContext, role: Leader): void {
  const { quorum, at } = context
  const isAlone = at.nowMs >= checkQuorumMs(quorum, role)
  if (isAlone) noteTimeout(quorum, at.nowMs)
  if (isAlone || at.nowMs >= role.handOverMs) resign(context)
  else if (at.nowMs >= role.beginMs) beginAgain(context, role)
}

/** Resends BeginQuorumEpoch to voters that have not fetched recently. The interval is shorter while any voter has never
 *  fetched. */
function beginAgain(context: StepContext, role: Leader): void {
  const { quorum, at, effects } = context
  const intervalMs = quorum.timeouts.fetchMs / 2
  let isKnownToAll = true
  for (const to of others(quorum)) {
    const lastFetchMs = role.replicas.get(to)?.lastFetchMs ?? -1
    if (lastFetchMs === -1) isKnownToAll = false
    if (lastFetchMs !== -1 && at.nowMs < lastFetchMs + intervalMs) continue
    effects.push({ kind: 'send-begin', to, epoch: quorum.epoch })
  }
  role.begins++
  role.beginMs = at.nowMs + (isKnownToAll ? intervalMs : Math.min(intervalMs, backoffMs(context, role.begins)))
}

/** Resigns if the other voters that have everything committed, and have fetched lately, are a majority. */
export function stepDown(context: StepContext): void {
  const { quorum, at } = context
  if (quorum.role.kind !== 'leader') return
  const isWell = ({ logEndOffset, lastFetchMs }: Replica): boolean =>
    lastFetchMs !== -1 && at.nowMs - lastFetchMs < quorum.timeouts.fetchMs && logEndOffset >= quorum.highWatermark
  if ([...quorum.role.replicas.values()].filter(isWell).length >= majority(quorum)) resign(context)
}

/** Ends the leadership. This node votes for no other candidate in this epoch. This node also asks the other voters to
 *  elect a new leader, preferably the voter with the most complete log. */
export function resign({ quorum, at, effects }: StepContext): void {
  const { epoch, nodeId, role } = quorum
  if (role.kind !== 'leader') return
  const endOf = (id: number): Offset => role.replicas.get(id)?.logEndOffset ?? -1
  const preferredSuccessors = others(quorum).sort((left, right) => endOf(right) - endOf(left))
  quorum.leaderId = -1
  quorum.votedId = nodeId
  // A removed voter gets no BeginQuorumEpoch from the next leader, so the removed voter starts searching for the leader
  // at once.
  const pauseMs = role.handOverMs === Infinity ? quorum.timeouts.electionMs * (1 + at.chance) : 0
  quorum.role = { kind: 'resigned', deadlineMs: at.nowMs + pauseMs }
  for (const to of others(quorum)) effects.push({ kind: 'send-end', to, epoch, preferredSuccessors })
}
