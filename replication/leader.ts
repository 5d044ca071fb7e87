// The leader's side of one partition: which replicas are in sync, and up to which offset records are committed. This
// file only computes: it takes inputs and returns effects, which broker/partitions/partition/partition.ts performs. Invariant:
// the high watermark never decreases. All records below it are synced on every broker that the controller may count as
// in sync. A partition with one replica uses the same code.
import assert from 'node:assert/strict'
import type { BrokerId, LeaderEpoch, Offset, TimestampMs } from '../protocol/types.ts'

/** What the leader knows about another replica (server/.../replica/Replica.java, ReplicaState). */
interface Follower {
  /** The end of the follower's synced records according to its last fetch; -1 before its first fetch. */
  logEndOffset: Offset
  logStartOffset: Offset
  /** The broker epoch in the follower's last fetch; -1 if the fetch has none (before Fetch v15). */
  brokerEpoch: number
  lastFetchMs: TimestampMs
  /** False while the follower's disk is full: its fetches ask for no bytes. */
  takesRecords: boolean
  /** The leader's log end offset at the time of the follower's last fetch. Once the follower has all records before
   *  this offset, the follower counts as caught up at the time of that fetch. Fetches do not count as the last one while
   *  the follower is syncing these records. */
  leaderEndAtLastFetch: Offset
  lastCaughtUpMs: TimestampMs
}

/** An in-sync set that this leader has proposed. The controller may have accepted it already. */
interface Proposal {
  readonly isr: readonly BrokerId[]
}

export interface Leader {
  readonly nodeId: BrokerId
  readonly leaderEpoch: LeaderEpoch
  /** The log end offset when this leadership began. */
  readonly epochStartOffset: Offset
  partitionEpoch: number
  isr: ReadonlySet<BrokerId>
  proposal: Proposal | null
  readonly followers: Map<BrokerId, Follower>
  /** Broker epochs of the brokers that may join the in-sync set: registered, not fenced, not shutting down
   *  (KIP-903). */
  eligible: ReadonlyMap<BrokerId, number>
  /** Brokers that the controller admits to the in-sync set only if it is too small without them. */
  degraded: ReadonlySet<BrokerId>
  /** The min.insync.replicas of the topic. It can be larger than the number of replicas (see effectiveMinIsr). */
  minInsyncReplicas: number
  replicaLagTimeMaxMs: number
  logStartOffset: Offset
  logEndOffset: Offset
  syncedEndOffset: Offset
  highWatermark: Offset
  /** True from the election of a leader that was not in sync until this leader has reported its recovery to the
   *  controller (KIP-704). */
  isRecovering: boolean
  /** After the controller has refused a proposal, this leader sends no proposal before this time. */
  proposeFromMs: TimestampMs
  /** The current time: the highest `nowMs` of all inputs so far. */
  nowMs: TimestampMs
}

/** The pause after a refused proposal. Without it, every fetch of the refused follower would cause another proposal. */
const REFUSAL_PAUSE_MS = 100
const NOBODY: ReadonlySet<BrokerId> = new Set()

export type Input =
  /** Records were appended to this broker's log. They are not durable yet. */
  | { readonly kind: 'appended'; readonly logEndOffset: Offset }
  /** Up to this offset, this broker's log is as durable as the flush policy requires. */
  | { readonly kind: 'synced'; readonly syncedEndOffset: Offset }
  /** A follower has synced everything before `from`, according to its fetch offset or its report. */
  | {
      readonly kind: 'fetched'
      readonly by: BrokerId
      readonly from: Offset
      /** The end of what the follower was sent. Above `from` only in a continued fetch session. */
      readonly sentEndOffset?: Offset | undefined
      readonly logStartOffset: Offset
      readonly brokerEpoch: number
      readonly takesRecords: boolean
      readonly nowMs: TimestampMs
    }
  /** A follower had the whole log at its fetch at `untilMs`, which skipped this partition as idle. */
  | { readonly kind: 'idled'; readonly by: BrokerId; readonly untilMs: TimestampMs }
  | { readonly kind: 'ticked'; readonly nowMs: TimestampMs }
  /** The committed metadata of the partition has changed. */
  | {
      readonly kind: 'isr-decided'
      readonly isr: readonly BrokerId[]
      readonly partitionEpoch: number
      readonly replicas?: readonly BrokerId[]
      /** Omitted if it has not changed. */
      readonly isRecovering?: boolean
      readonly nowMs: TimestampMs
    }
  /** The controller has accepted the proposal that was made at partition epoch `proposedAt`, or found nothing to
   *  change. */
  | {
      readonly kind: 'isr-answered'
      readonly proposedAt: number
      readonly isr: readonly BrokerId[]
      readonly partitionEpoch: number
      readonly isRecovering: boolean
      readonly nowMs: TimestampMs
    }
  /** The controller has refused the proposal (INELIGIBLE_REPLICA, OPERATION_NOT_ATTEMPTED). */
  | { readonly kind: 'isr-refused'; readonly proposedAt: number; readonly nowMs: TimestampMs }
  | { readonly kind: 'brokers-changed'; readonly eligible: ReadonlyMap<BrokerId, number>; readonly nowMs: TimestampMs }
  | { readonly kind: 'degraded-changed'; readonly degraded: ReadonlySet<BrokerId> }
  /** Retention or DeleteRecords has moved this log's start offset. */
  | { readonly kind: 'start-offset'; readonly logStartOffset: Offset }
  | { readonly kind: 'configured'; readonly minInsyncReplicas: number; readonly replicaLagTimeMaxMs: number }

export type Effect =
  | { readonly kind: 'advance-high-watermark'; readonly to: Offset }
  /** Send an AlterPartition request to the controller. At most one is in flight (Partition.scala, isInflight). */
  | {
      readonly kind: 'propose-isr'
      readonly isr: readonly { readonly brokerId: BrokerId; readonly brokerEpoch: number }[]
      readonly leaderEpoch: LeaderEpoch
      readonly partitionEpoch: number
    }

export interface LeaderOptions {
  readonly nodeId: BrokerId
  readonly leaderEpoch: LeaderEpoch
  readonly partitionEpoch: number
  readonly replicas: readonly BrokerId[]
  readonly isr: readonly BrokerId[]
  readonly eligible: ReadonlyMap<BrokerId, number>
  readonly minInsyncReplicas: number
  readonly replicaLagTimeMaxMs: number
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  readonly syncedEndOffset: Offset
  /** The high watermark from the checkpoint file, or the last one that this broker knew as a follower. */
  readonly highWatermark: Offset
  readonly isRecovering?: boolean
  readonly nowMs: TimestampMs
}

/** Begins a leadership. Members of the in-sync set get replica.lag.time.max.ms to send their first fetch (Replica.java,
 *  resetReplicaState). */
export function lead(options: LeaderOptions): Leader {
  const isr = new Set(options.isr)
  const leader: Leader = {
    nodeId: options.nodeId,
    leaderEpoch: options.leaderEpoch,
    epochStartOffset: options.logEndOffset,
    partitionEpoch: options.partitionEpoch,
    isr,
    proposal: null,
    followers: new Map(),
    eligible: options.eligible,
    degraded: NOBODY,
    minInsyncReplicas: options.minInsyncReplicas,
    replicaLagTimeMaxMs: options.replicaLagTimeMaxMs,
    logStartOffset: options.logStartOffset,
    logEndOffset: options.logEndOffset,
    syncedEndOffset: options.syncedEndOffset,
    highWatermark: Math.max(options.logStartOffset, Math.min(options.highWatermark, options.logEndOffset)),
    isRecovering: options.isRecovering ?? false,
    proposeFromMs: Number.NEGATIVE_INFINITY,
    nowMs: options.nowMs
  }
  keepFollowers(leader, options.replicas)
  return leader
}

/** Handles one input. The state changes only here. The first input after lead() is usually 'synced', with the current
 *  end of the synced records. */
export function step(leader: Leader, input: Input): Effect[] {
  const effects: Effect[] = []
  const { highWatermark, partitionEpoch, proposal } = leader
  if ('nowMs' in input) leader.nowMs = Math.max(leader.nowMs, input.nowMs)
  switch (input.kind) {
    case 'appended':
      leader.logEndOffset = Math.max(leader.logEndOffset, input.logEndOffset)
      break
    case 'synced':
      leader.syncedEndOffset = Math.max(leader.syncedEndOffset, input.syncedEndOffset)
      leader.logEndOffset = Math.max(leader.logEndOffset, leader.syncedEndOffset)
      recover(leader, effects)
      break
    case 'fetched':
      fetched(leader, input, effects)
      break
    case 'idled':
      idled(leader, input)
      break
    case 'ticked':
      recover(leader, effects)
      shrink(leader, effects)
      break
    case 'isr-decided':
      decided(leader, input)
      break
    case 'isr-answered':
      if (input.partitionEpoch > leader.partitionEpoch && shrinksIsr(leader, input.isr)) break
      // Clear the pending proposal only if this response belongs to that proposal. A late response may belong to an
      // earlier proposal.
      if (input.partitionEpoch >= leader.partitionEpoch && input.proposedAt === leader.partitionEpoch) {
        leader.proposal = null
      }
      decided(leader, input)
      break
    case 'isr-refused':
      if (input.proposedAt !== leader.partitionEpoch) break
      leader.proposal = null
      leader.proposeFromMs = leader.nowMs + REFUSAL_PAUSE_MS
      break
    case 'brokers-changed':
      leader.eligible = input.eligible
      break
    case 'degraded-changed':
      leader.degraded = input.degraded
      break
    case 'start-offset':
      leader.logStartOffset = Math.max(leader.logStartOffset, input.logStartOffset)
      break
    case 'configured':
      leader.minInsyncReplicas = input.minInsyncReplicas
      leader.replicaLagTimeMaxMs = input.replicaLagTimeMaxMs
      break
    default:
      input satisfies never
  }
  advance(leader, effects)
  checkInvariants(leader, highWatermark, partitionEpoch, proposal)
  return effects
}

/** Checks what a step has changed. Each assertion holds for any input, so only a bug in this file can violate it. For
 *  example, an in-sync follower may lack committed records because it has lost its disk, but the high watermark never
 *  advances beyond that follower. The earlier values are separate arguments, so that a step allocates nothing for them. */
export function checkInvariants(
  leader: Leader,
  highWatermarkBefore: Offset,
  partitionEpochBefore: number,
  proposalBefore: Proposal | null
): void {
  const { highWatermark, isr, nodeId, proposal } = leader
  assert(highWatermark >= highWatermarkBefore, 'the high watermark never decreases')
  assert(leader.partitionEpoch >= partitionEpochBefore, 'the partition epoch never decreases')
  if (highWatermark > highWatermarkBefore) {
    assert(highWatermark <= leader.syncedEndOffset, 'the leader has synced what it commits')
    assert(!isUnderMinIsr(leader), 'nothing is committed below min.insync.replicas')
    for (const id of leader.followers.keys()) {
      assert(
        !isInMaximalIsr(leader, id) || hasAllCommitted(leader, id),
        'in-sync followers have synced what is committed'
      )
    }
  }
  if (proposal === null || proposal === proposalBefore) return
  assert(proposalBefore === null, 'at most one proposal is in flight')
  assert(proposal.isr.includes(nodeId) || !isr.has(nodeId), 'a leader never proposes to remove itself')
  for (const id of proposal.isr) {
    assert(isr.has(id) || hasAllCommitted(leader, id), 'a follower joins the in-sync set with all committed records')
  }
}

/** Whether the follower has synced all committed records. */
function hasAllCommitted(leader: Leader, id: BrokerId): boolean {
  return (leader.followers.get(id)?.logEndOffset ?? -1) >= leader.highWatermark
}

/** The min.insync.replicas of the topic, but at most the number of replicas (Partition.scala, effectiveMinIsr). */
export function effectiveMinIsr(leader: Leader): number {
  return Math.min(leader.minInsyncReplicas, leader.followers.size + 1)
}

/** Whether a request with `brokerEpoch` comes from an earlier process of broker `id`. That is the case if the metadata,
 *  or an earlier fetch from that broker, shows a higher broker epoch (KIP-903). */
export function isStaleBrokerEpoch(leader: Leader, id: BrokerId, brokerEpoch: number): boolean {
  if (brokerEpoch === -1) return false
  return brokerEpoch < Math.max(leader.followers.get(id)?.brokerEpoch ?? -1, leader.eligible.get(id) ?? -1)
}

/** True if writes with acks=all are refused with NOT_ENOUGH_REPLICAS, and nothing more is committed (KIP-966). */
export function isUnderMinIsr(leader: Leader): boolean {
  return leader.isr.size < effectiveMinIsr(leader)
}

/** The high watermark that applies once this broker has synced its log up to `ownEndOffset`. Even if the partition has
 *  one replica and a write uses acks=1, consumers see the records only after the sync. Kafka makes the records visible
 *  without waiting for a sync. */
export function highWatermarkOnceSynced(leader: Leader, ownEndOffset: Offset): Offset {
  if (isUnderMinIsr(leader)) return leader.highWatermark
  let to = ownEndOffset
  for (const [id, follower] of leader.followers) {
    if (follower.logEndOffset >= to) continue
    if (isAwaited(leader, id, follower)) to = follower.logEndOffset
  }
  return Math.max(leader.highWatermark, to)
}

/** True if a write with acks=all would time out, because too few in-sync replicas have disk space. */
export function hasTooFewWritableReplicas(leader: Leader): boolean {
  let writable = leader.isr.size
  for (const [id, { takesRecords }] of leader.followers) if (!takesRecords && leader.isr.has(id)) writable--
  return writable < effectiveMinIsr(leader)
}

/** The lowest log start offset of all live replicas, apart from degraded ones that are out of sync. DeleteRecords
 *  responds when this offset has reached the requested one. */
export function lowWatermark(leader: Leader): Offset {
  let low = leader.logStartOffset
  for (const [id, follower] of leader.followers) {
    const isLive = leader.eligible.has(id) && (!leader.degraded.has(id) || isInMaximalIsr(leader, id))
    if (isLive) low = Math.min(low, follower.logStartOffset)
  }
  return low
}

/** Advances the high watermark to the lowest synced end offset among these replicas: (1) The current in-sync set,
 *  because the controller may refuse to shrink it. (2) The proposed in-sync set, because the controller may already
 *  have accepted it. (3) Followers that have caught up but are in neither set yet, because otherwise they might never
 *  reach the high watermark (Partition.scala, maybeIncrementLeaderHW). With fewer in-sync replicas than
 *  min.insync.replicas, nothing is committed (KIP-966, strict min ISR).
 *
 *  Example: leader 1 has synced up to offset 100, follower 2 up to 90, and follower 3 up to 40. The high watermark is
 *  40, also while the leader proposes to remove 3. When the controller has agreed, it rises to 90 with
 *  min.insync.replicas=2, and stays at 40 with min.insync.replicas=3. */
function advance(leader: Leader, effects: Effect[]): void {
  const to = highWatermarkOnceSynced(leader, leader.syncedEndOffset)
  if (to <= leader.highWatermark) return
  leader.highWatermark = to
  effects.push({ kind: 'advance-high-watermark', to })
}

function fetched(leader: Leader, input: Input & { kind: 'fetched' }, effects: Effect[]): void {
  const follower = leader.followers.get(input.by)
  if (!follower || input.from > leader.logEndOffset) return
  if (isStaleBrokerEpoch(leader, input.by, input.brokerEpoch)) return
  if (!leader.isr.has(input.by) && hasRestartedOrLostRecords(follower, input)) {
    follower.lastCaughtUpMs = Number.NEGATIVE_INFINITY
    follower.lastFetchMs = -1
  }
  if (input.from >= leader.logEndOffset) {
    follower.lastCaughtUpMs = Math.max(follower.lastCaughtUpMs, input.nowMs)
  } else if (follower.lastFetchMs >= 0 && input.from >= follower.leaderEndAtLastFetch) {
    follower.lastCaughtUpMs = Math.max(follower.lastCaughtUpMs, follower.lastFetchMs)
  }
  follower.logEndOffset = input.from
  follower.logStartOffset = input.logStartOffset
  follower.brokerEpoch = input.brokerEpoch
  follower.takesRecords = input.takesRecords
  if (!isSyncingLastFetch(follower, input)) {
    follower.lastFetchMs = input.nowMs
    follower.leaderEndAtLastFetch = leader.logEndOffset
  }
  if (!input.takesRecords) removeFullFollower(leader, input.by, effects)
  if (leader.proposal || leader.isr.has(input.by) || !mayJoin(leader, input.by, follower)) return
  if (leader.nowMs < leader.proposeFromMs) return
  if (input.from < leader.highWatermark || input.from < leader.epochStartOffset) return
  propose(leader, [...leader.isr, input.by], effects)
}

/** A follower that fetches while it syncs has never synced what the leader had at its latest fetch. It is measured by
 *  an earlier fetch, but only by one that gave it all records: a follower that is steadily behind is not caught up. */
function isSyncingLastFetch(follower: Follower, { from, sentEndOffset = from }: Input & { kind: 'fetched' }): boolean {
  return (
    follower.lastFetchMs >= 0 && from < follower.leaderEndAtLastFetch && follower.leaderEndAtLastFetch <= sentEndOffset
  )
}

/** Whether the follower has restarted or lost records since its last fetch. If so, the follower no longer counts as
 *  caught up. */
function hasRestartedOrLostRecords(follower: Follower, input: Input & { kind: 'fetched' }): boolean {
  return follower.lastFetchMs >= 0 && (input.brokerEpoch > follower.brokerEpoch || input.from < follower.logEndOffset)
}

/** A follower that has left the in-sync set meanwhile counts as caught up only after a new fetch. */
function idled(leader: Leader, { by, untilMs }: Input & { kind: 'idled' }): void {
  const follower = leader.followers.get(by)
  if (follower && leader.isr.has(by)) follower.lastCaughtUpMs = Math.max(follower.lastCaughtUpMs, untilMs)
}

/** Proposes to remove a follower with a full disk from the in-sync set at once, without waiting for
 *  replica.lag.time.max.ms. Does nothing if fewer than min.insync.replicas would remain. */
function removeFullFollower(leader: Leader, id: BrokerId, effects: Effect[]): void {
  if (leader.proposal || leader.nowMs < leader.proposeFromMs || !leader.isr.has(id)) return
  const remaining = [...leader.isr].filter(each => each !== id)
  if (remaining.length >= effectiveMinIsr(leader)) propose(leader, remaining, effects)
}

/** After an unclean election, reports to the controller that this leader has recovered (LeaderRecoveryState). This
 *  leader's log is then authoritative, although the log may lack records. */
function recover(leader: Leader, effects: Effect[]): void {
  if (leader.isRecovering && leader.proposal === null) propose(leader, [...leader.isr], effects)
}

function shrink(leader: Leader, effects: Effect[]): void {
  if (leader.proposal || leader.nowMs < leader.proposeFromMs) return
  const remaining = [...leader.isr].filter(id => {
    const follower = leader.followers.get(id)
    return id === leader.nodeId || (follower !== undefined && isCaughtUp(leader, follower))
  })
  if (remaining.length < leader.isr.size) propose(leader, remaining, effects)
}

function propose(leader: Leader, isr: readonly BrokerId[], effects: Effect[]): void {
  leader.proposal = { isr }
  effects.push({
    kind: 'propose-isr',
    isr: isr.map(brokerId => ({ brokerId, brokerEpoch: leader.followers.get(brokerId)?.brokerEpoch ?? -1 })),
    leaderEpoch: leader.leaderEpoch,
    partitionEpoch: leader.partitionEpoch
  })
}

/** Whether `isr` lacks a member of the current in-sync set. The leader does not apply a smaller set from an
 *  AlterPartition response. The leader waits until the set arrives in the metadata. By then the metadata also has the
 *  min.insync.replicas that the controller used. With a stale value, the leader could commit records that a removed
 *  replica lacks, although that replica is still eligible to lead. */
function shrinksIsr(leader: Leader, isr: readonly BrokerId[]): boolean {
  return [...leader.isr].some(id => !isr.includes(id))
}

function decided(leader: Leader, input: Input & { kind: 'isr-decided' | 'isr-answered' }): void {
  // Ignore stale input: this leader already knows a higher partition epoch.
  if (input.partitionEpoch < leader.partitionEpoch) return
  // A higher partition epoch means that the pending proposal was either applied or can no longer be applied.
  if (input.partitionEpoch > leader.partitionEpoch) leader.proposal = null
  leader.partitionEpoch = input.partitionEpoch
  // A removed replica no longer counts as caught up, so that the high watermark does not wait for a replica that may be
  // down for a long time.
  for (const id of leader.isr) {
    const follower = input.isr.includes(id) ? undefined : leader.followers.get(id)
    if (follower) follower.lastCaughtUpMs = Number.NEGATIVE_INFINITY
  }
  leader.isr = new Set(input.isr)
  if (input.isRecovering !== undefined) leader.isRecovering = input.isRecovering
  if (input.kind === 'isr-decided' && input.replicas) keepFollowers(leader, input.replicas)
}

function keepFollowers(leader: Leader, replicas: readonly BrokerId[]): void {
  for (const id of leader.followers.keys()) if (!replicas.includes(id)) leader.followers.delete(id)
  for (const id of replicas) {
    if (id === leader.nodeId || leader.followers.has(id)) continue
    leader.followers.set(id, {
      logEndOffset: -1,
      logStartOffset: -1,
      brokerEpoch: -1,
      lastFetchMs: -1,
      takesRecords: true,
      leaderEndAtLastFetch: -1,
      lastCaughtUpMs: leader.isr.has(id) ? leader.nowMs : Number.NEGATIVE_INFINITY
    })
  }
}

/** Whether the high watermark waits for this follower (see `advance`). */
export function isAwaited(leader: Leader, id: BrokerId, follower: Follower): boolean {
  return isInMaximalIsr(leader, id) || (isCaughtUp(leader, follower) && mayJoin(leader, id, follower))
}

function isInMaximalIsr(leader: Leader, id: BrokerId): boolean {
  return leader.isr.has(id) || leader.proposal?.isr.includes(id) === true
}

function isCaughtUp(leader: Leader, follower: Follower): boolean {
  return (
    follower.logEndOffset === leader.logEndOffset ||
    leader.nowMs - follower.lastCaughtUpMs <= leader.replicaLagTimeMaxMs
  )
}

/** Whether the follower may join the in-sync set. Its disk must have space, it must not be degraded unless it is
 *  needed, and its fetches must come from the registered process of the broker (KIP-903). */
function mayJoin(leader: Leader, id: BrokerId, follower: Follower): boolean {
  if (!follower.takesRecords || (leader.degraded.has(id) && !isUnderMinIsr(leader))) return false
  const registered = leader.eligible.get(id)
  return registered !== undefined && (follower.brokerEpoch === -1 || follower.brokerEpoch === registered)
}
