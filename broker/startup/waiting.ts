// Logs what the start of a broker is waiting for, first after some seconds and then repeatedly. A node of a cluster
// cannot start without other nodes. If another node's address is mistyped, these log lines are the only output.

import type { VoterAddress } from '../config/config.ts'
import { addressText } from '../config/endpoints.ts'
import { type QuorumFacts, RECOVERY_GUIDE } from '../quorum/facts.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'

/** The state of a broker after its ports are open. At 'entered', the start is complete. */
export type Stage = 'storage' | 'quorum' | 'logs' | 'registration' | 'unfencing' | 'entered' | 'stopping'

const LOST_METADATA =
  'this node has lost its metadata or its vote, and needs a majority of the voters that still have theirs; ' +
  'start those, or stop this node and put __cluster_metadata-0 back in place of the new one'
const LOST_MAJORITY = `if a majority of the voters is permanently lost, run 'moldau quorum recover' on a survivor (${RECOVERY_GUIDE})`

/** Describes in one line what the start is waiting for. Returns null if the start is complete. `quorum` is null before
 *  the metadata is loaded. */
export function waitingFor(stage: Stage, quorum: QuorumFacts | null): string | null {
  if (stage === 'entered' || stage === 'stopping') return null
  if (stage === 'storage' || quorum === null) return 'waiting for the log directory to be opened'
  if (stage === 'logs') return 'waiting for the logs of partitions to be opened'
  const { leader, searched } = quorum
  if (quorum.isOnlyVoter && !quorum.isFresh)
    return `waiting for this node, the only voter, to write its ${stage === 'quorum' ? 'election' : 'registration'} to the disk`
  if (leader === null) return searched === null ? waitingForLeader(quorum) : searchingForLeader(searched, quorum)
  const trouble = quorum.troubles.get(leader.nodeId)
  const who = shown(leader) + (trouble === undefined ? '' : `: ${trouble}`)
  if (stage === 'quorum') return `waiting for the metadata of the quorum's leader, ${who}`
  if (stage === 'registration') return `waiting to be registered by the controller, ${who}`
  return `registered, waiting to be unfenced by the controller, ${who}`
}

function waitingForLeader({ voters, isFresh, hasLostMetadata, hasRun, emptyVoters, troubles }: QuorumFacts): string {
  const missing = voters.flatMap(each => {
    const isEmpty = hasRun && emptyVoters.includes(each.nodeId)
    const trouble = troubles.get(each.nodeId) ?? (isEmpty ? 'it has lost its data, and cannot vote' : undefined)
    return trouble === undefined ? [] : [`${shown(each)}: ${trouble}`]
  })
  if (missing.length === 0) missing.push('no leader is elected yet')
  // A node with an empty directory does not know whether it has voted before. So it needs all voters, not only a
  // majority (replication/quorum/election.ts).
  const whenEmpty = hasRun
    ? 'this node is empty, and cannot vote until a majority with data has elected a leader'
    : `a new cluster needs all ${voters.length} voters at its first start`
  const needed = isFresh
    ? whenEmpty
    : `the quorum needs ${Math.floor(voters.length / 2) + 1} of ${voters.length} voters`
  const parts = [...missing, hasLostMetadata ? LOST_METADATA : needed]
  if (hasRun || hasLostMetadata) parts.push(LOST_MAJORITY)
  return `waiting for the metadata quorum: ${parts.join('; ')}`
}

function searchingForLeader(searched: ReadonlyMap<string, string>, { hasLostMetadata, hasRun }: QuorumFacts): string {
  const results = [...searched].map(([address, result]) => `${address}: ${result}`)
  const ways = "KAFKA_INITIAL_CONTROLLERS (moldau.initial.controllers) or 'moldau format'"
  const advice = hasRun
    ? 'this node is not a voter'
    : `this node is not a voter; ${ways} names the first voters of a new cluster`
  return `waiting for the metadata quorum: ${[...results, hasLostMetadata ? LOST_METADATA : advice, LOST_MAJORITY].join('; ')}`
}

function shown(voter: VoterAddress): string {
  return `voter ${voter.nodeId} at ${addressText(voter)}`
}

/** The time until the first message. An ordinary start of three nodes takes one or two seconds, and requests time out
 *  after two seconds. So the message appears only if something is wrong. */
const FIRST_MS = 3000
const AGAIN_MS = 30_000

export interface TellWhileWaitingOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** Returns null if the start waits for nothing. No further messages follow then. */
  readonly waitingFor: () => string | null
}

/** Starts the messages. The returned function ends them. */
export function tellWhileWaiting({ clock, logger, waitingFor }: TellWhileWaitingOptions): () => void {
  const beganMs = clock.monotonicMs()
  const look = (): void => {
    const why = waitingFor()
    if (why === null) return
    logger.warn({ why, seconds: Math.round((clock.monotonicMs() - beganMs) / 1000) }, 'start-waits')
    timer = clock.after(AGAIN_MS, look)
  }
  let timer = clock.after(FIRST_MS, look)
  return () => timer.cancel()
}
