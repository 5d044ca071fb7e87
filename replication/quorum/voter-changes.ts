// Decides whether the leader may change the voters, and returns the new set (KIP-853). Invariant: every majority of the
// new set shares a voter with every majority of any other set that a node may still be using. So a change adds or
// removes only one voter, the previous change must be committed, and the leader must have committed a record of its own
// epoch.
import { ErrorCode } from '../../protocol/errors.ts'
import { type BrokerId, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { type Leader, replicaOf } from './leader.ts'
import { isSelfVoter, type Quorum } from './state.ts'
import { findEntry, findVoter, isSameEntry, PLACEHOLDER_DIRECTORY, type ReplicaKey, type Voter } from './voters.ts'

export type VoterChange =
  | { readonly kind: 'add'; readonly voter: Voter }
  | { readonly kind: 'remove'; readonly voter: ReplicaKey }
  /** New addresses or supported versions of a voter, or the directory id of a voter that has a placeholder. */
  | { readonly kind: 'update'; readonly voter: Voter }
  /** Upgrades kraft.version from 0 to 1. `registered` supplies the directory ids of voters that have not fetched from
   *  this leader. With `allowsPlaceholders`, a silent voter whose id is still unknown gets PLACEHOLDER_DIRECTORY. That
   *  is not the default, because such a voter needs a leader to get its vote back, so it cannot help to elect one. */
  | {
      readonly kind: 'upgrade'
      readonly registered: ReadonlyMap<BrokerId, Uuid>
      readonly allowsPlaceholders?: boolean
    }

type Upgrade = VoterChange & { kind: 'upgrade' }

export type ChangeDecision =
  | { readonly kind: 'append'; readonly voters: readonly Voter[] }
  | { readonly kind: 'unchanged' }
  | { readonly kind: 'not-leader' }
  /** The change may become possible later. */
  | { readonly kind: 'wait'; readonly why: string }
  | { readonly kind: 'refused'; readonly errorCode: number; readonly why: string }

/** Decides a change of the voters. A node counts as running only if it has fetched at or after `sinceMs`, which is
 *  usually the time of the request. */
export function decideVoterChange(quorum: Quorum, change: VoterChange, sinceMs: number): ChangeDecision {
  const { role, voterSet } = quorum
  if (role.kind !== 'leader') return { kind: 'not-leader' }
  if (role.highWatermark === -1) return wait('the leader has not committed a record in its epoch')
  if (quorum.highWatermark < voterSet.endOffset) return wait('the previous change of the voters is not committed')
  if (!isSelfVoter(quorum)) return wait('the leader was removed from the voters')
  if (change.kind === 'upgrade') return upgrade(quorum, role, change, sinceMs)
  if (change.kind === 'update') return update(quorum, change.voter)
  if (voterSet.kraftVersion === 0) {
    const why = "the voters can change only at kraft.version 1; 'moldau quorum upgrade' raises the version"
    return refused(ErrorCode.UNSUPPORTED_VERSION, why)
  }
  return change.kind === 'add' ? add(quorum, role, change.voter, sinceMs) : remove(quorum, role, change.voter, sinceMs)
}

function add(quorum: Quorum, role: Leader, voter: Voter, sinceMs: number): ChangeDecision {
  const { voters } = quorum.voterSet
  const existing = voters.find(each => each.nodeId === voter.nodeId)
  if (existing) return refused(ErrorCode.DUPLICATE_VOTER, `${shown(existing)} is a voter already`)
  const replica = replicaOf(quorum, role, voter)
  if (!replica || replica.lastFetchMs < sinceMs) return wait(`${shown(voter)} does not fetch the metadata`)
  if (replica.lastCaughtUpMs < sinceMs) return wait(`${shown(voter)} has not caught up with the leader`)
  return ifMajorityRuns(quorum, role, [...voters, voter], sinceMs)
}

function remove(quorum: Quorum, role: Leader, key: ReplicaKey, sinceMs: number): ChangeDecision {
  const { voters } = quorum.voterSet
  const voter = findVoter(voters, key)
  if (!voter) return notFound(key)
  // Kafka also returns VOTER_NOT_FOUND for an attempt to remove the last voter.
  if (voters.length === 1) return refused(ErrorCode.VOTER_NOT_FOUND, `node ${key.nodeId} is the only voter`)
  const remaining = voters.filter(each => each !== voter)
  return ifMajorityRuns(quorum, role, remaining, sinceMs)
}

/** Allows the change only if a majority of the new voters is running. Otherwise the quorum could commit nothing, not
 *  even a change back to the previous voters. */
function ifMajorityRuns(quorum: Quorum, role: Leader, voters: readonly Voter[], sinceMs: number): ChangeDecision {
  const silent = voters.filter(
    voter => voter.nodeId !== quorum.nodeId && (replicaOf(quorum, role, voter)?.lastFetchMs ?? -1) < sinceMs
  )
  if (silent.length < voters.length / 2) return { kind: 'append', voters }
  const ids = silent.map(each => each.nodeId).join(', ')
  return wait(`the quorum would have no majority after the change, because these voters do not respond: ${ids}`)
}

/** A node may take over its placeholder in one change, with any directory. No node has voted or acknowledged a record
 *  under the placeholder, so every majority of the old set is a majority of the new set too. */
function update({ voterSet }: Quorum, voter: Voter): ChangeDecision {
  const existing = findEntry(voterSet.voters, voter)
  if (!existing) return notFound(voter)
  if (voterSet.kraftVersion === 0 || isSameEntry(existing, voter)) return { kind: 'unchanged' }
  return { kind: 'append', voters: voterSet.voters.map(each => (each === existing ? voter : each)) }
}

/** The new set has the node ids of the static voters, so each of its majorities is a majority of the static voters. */
function upgrade(
  quorum: Quorum,
  role: Leader,
  { registered, allowsPlaceholders }: Upgrade,
  sinceMs: number
): ChangeDecision {
  if (quorum.voterSet.kraftVersion === 1) return { kind: 'unchanged' }
  const voters: Voter[] = []
  for (const voter of quorum.voterSet.voters) {
    const { nodeId } = voter
    if (voter.endpoints.length === 0) {
      const why = `node ${nodeId} has no controller listener; add one to listeners and controller.listener.names`
      return refused(ErrorCode.INVALID_UPDATE_VERSION, why)
    }
    const replica = role.replicas.get(nodeId)
    const reported = (replica ?? quorum).directoryId
    const directoryId = reported === ZERO_UUID ? registered.get(nodeId) : reported
    if (directoryId === undefined) {
      const why = `voter ${nodeId} has not reported its directory id`
      if (replica?.lastFetchMs !== -1) return wait(why)
      if (!allowsPlaceholders) return wait(`${why}; start it, or remove it with 'moldau quorum remove ${nodeId}'`)
    }
    voters.push({ ...voter, directoryId: directoryId ?? PLACEHOLDER_DIRECTORY })
  }
  const hasPlaceholder = voters.some(each => each.directoryId === PLACEHOLDER_DIRECTORY)
  return hasPlaceholder ? ifMajorityRuns(quorum, role, voters, sinceMs) : { kind: 'append', voters }
}

function shown({ nodeId, directoryId }: ReplicaKey): string {
  return `node ${nodeId} with directory ${directoryId}`
}

function notFound(key: ReplicaKey): ChangeDecision {
  return refused(ErrorCode.VOTER_NOT_FOUND, `${shown(key)} is not a voter`)
}

function wait(why: string): ChangeDecision {
  return { kind: 'wait', why }
}

function refused(errorCode: number, why: string): ChangeDecision {
  return { kind: 'refused', errorCode, why }
}
