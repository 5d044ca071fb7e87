// The leader's side of AddRaftVoter, RemoveRaftVoter, UpdateRaftVoter and the upgrade of kraft.version (KIP-853). A
// request waits until the quorum allows its change, and then until the change is committed. Invariant: the decision,
// the append and the switch to the new set are one job of the runner, so no other change comes between these steps.
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { addRaftVoter } from '../../protocol/messages/add-raft-voter.ts'
import type { removeRaftVoter } from '../../protocol/messages/remove-raft-voter.ts'
import type { updateRaftVoter } from '../../protocol/messages/update-raft-voter.ts'
import type { RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import { type BrokerId, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { DONE, type Outcome, refused } from '../../replication/controller/decision.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import { type ChangeDecision, decideVoterChange, type VoterChange } from '../../replication/quorum/voter-changes.ts'
import { type Voter, type VoterEndpoint, voterOf } from '../../replication/quorum/voters.ts'
import { isEveryAddress } from '../config/endpoints.ts'
import type { Clock } from '../runtime/clock.ts'
import type { QuorumAddresses } from './addresses.ts'
import type { NamedCluster } from './named-cluster.ts'
import type { QuorumPeers } from './peers.ts'
import type { QuorumRunner } from './runner.ts'
import { leaderRefusal, type QuorumView } from './serve-fetch.ts'
import type { QuorumSetup } from './setup.ts'
import type { QuorumLog } from './stored/quorum-log.ts'

export interface VoterRequestsOptions {
  readonly quorum: Quorum
  readonly setup: QuorumSetup
  readonly runner: QuorumRunner
  readonly log: QuorumLog
  readonly peers: QuorumPeers
  readonly addresses: QuorumAddresses
  readonly cluster: NamedCluster
  readonly clock: Clock
  readonly view: () => QuorumView
  readonly append: (voters: readonly Voter[]) => void
}

/**
 * The maximum time that a request may wait. The limit is short, because the forwarding broker's other requests are
 * queued behind this request on the same connection.
 */
export const CHANGE_LIMIT_MS = 5000
const LISTENERS_MAX = 16
const NAME_LENGTH_MAX = 255

interface Named {
  readonly clusterId: string | null
  readonly voterId: BrokerId
  readonly voterDirectoryId: Uuid
}

/** The methods reject with ERR_NOT_CONTROLLER if this node does not lead, so that a broker asks the next leader. */
export class VoterRequests {
  readonly #o: VoterRequestsOptions
  readonly #waiting = new Set<() => void>()

  constructor(o: VoterRequestsOptions) {
    this.#o = o
  }

  async onAdd(request: RequestOf<typeof addRaftVoter>): Promise<Outcome> {
    const { voterId, voterDirectoryId, listeners, timeoutMs, ackWhenCommitted } = request
    const invalid = this.#keyRefusal(request) ?? this.#listenersRefusal(listeners)
    if (invalid) return invalid
    const change = { kind: 'add', voter: voterOf(voterId, voterDirectoryId, listeners) } as const
    const period = this.#period(timeoutMs)
    const decision = await this.#decided(change, period)
    if (decision.kind !== 'append') return outcomeOf(decision)
    return (await this.checkAddress(change.voter)) ?? (await this.change(change, period, ackWhenCommitted))
  }

  /** Returns a refusal unless this node responds at its address. */
  async checkAddress(voter: Voter): Promise<Outcome | null> {
    const { peers, view } = this.#o
    if (!view().isLeader) throw notLeader()
    return await peers.checkAddress(voter, view().epoch)
  }

  async onRemove(request: RequestOf<typeof removeRaftVoter>): Promise<Outcome> {
    const voter = { nodeId: request.voterId, directoryId: request.voterDirectoryId }
    return this.#keyRefusal(request) ?? (await this.change({ kind: 'remove', voter }))
  }

  /** Does not wait for the quorum, because the voter repeats its request until it reads the new entry in its log. */
  async onUpdate(request: RequestOf<typeof updateRaftVoter>): Promise<ResponseDraft<typeof updateRaftVoter>> {
    const { voterId, voterDirectoryId, listeners, currentLeaderEpoch, kRaftVersionFeature: kraftVersions } = request
    const { addresses, peers, quorum, view } = this.#o
    const { epoch, leaderId } = view()
    const currentLeader = { leaderId, leaderEpoch: epoch, ...addresses.of(leaderId) }
    const { kraftVersion } = quorum.voterSet
    const isSupported =
      kraftVersions.minSupportedVersion <= kraftVersion && kraftVersion <= kraftVersions.maxSupportedVersion
    const invalid = this.#keyRefusal(request) ?? this.#listenersRefusal(listeners)
    const refusal =
      invalid?.errorCode ?? (isSupported ? leaderRefusal(view(), currentLeaderEpoch) : ErrorCode.INVALID_REQUEST)
    if (refusal !== ErrorCode.NONE) return { errorCode: refusal, currentLeader }
    const voter = { ...voterOf(voterId, voterDirectoryId, listeners), kraftVersions }
    const change = { kind: 'update', voter } as const
    const isNew = (await this.#decided(change, this.#period(0))).kind === 'append'
    const unreachable = isNew ? await peers.checkAddress(voter, epoch) : null
    const { errorCode } = unreachable ?? (await this.change(change, this.#period(0), false))
    return { errorCode, currentLeader }
  }

  /** Returns the outcome that a change would have, without making it. */
  async validate(change: VoterChange): Promise<Outcome> {
    return outcomeOf(await this.#decided(change, this.#period()))
  }

  async change(change: VoterChange, period = this.#period(), awaitsCommit = true): Promise<Outcome> {
    const { quorum, view } = this.#o
    const { epoch } = view()
    for (;;) {
      const decision = await this.#decided(change, period)
      if (decision.kind !== 'append') return outcomeOf(decision)
      const endOffset = await this.#append(change, period)
      if (endOffset === null) continue
      // Check the epoch too: in a later epoch, different records may have been committed at the offset of the change.
      const isCommitted = (): boolean => quorum.epoch === epoch && quorum.highWatermark >= endOffset
      const hasLost = (): boolean => !view().isLeader || view().epoch !== epoch
      if (awaitsCommit) await this.#until(() => isCommitted() || hasLost(), period.untilMs)
      if (!awaitsCommit || isCommitted()) return DONE
      if (hasLost()) throw notLeader()
      return refused(
        ErrorCode.REQUEST_TIMED_OUT,
        'the change is in the log, but a majority has not acknowledged it yet'
      )
    }
  }

  /** Called when the state of the quorum may have changed. */
  wake(): void {
    for (const look of this.#waiting) look()
  }

  /**
   * Appends the new voter set and returns the end offset of its batch, or null if the quorum no longer allows the
   * change.
   */
  async #append(change: VoterChange, { sinceMs }: Period): Promise<number | null> {
    const { append, log, quorum, runner } = this.#o
    let endOffset: number | null = null
    runner.run(() => {
      const decision = decideVoterChange(quorum, change, sinceMs)
      if (decision.kind !== 'append') return []
      append(decision.voters)
      endOffset = log.voters.latest.endOffset
      return [log.votersRead]
    })
    await runner.settled()
    return endOffset
  }

  /** Returns the decision as soon as it is not 'wait', or when the request's deadline has passed. */
  async #decided(change: VoterChange, { sinceMs, untilMs }: Period): Promise<ChangeDecision> {
    const { quorum, view } = this.#o
    const decide = (): ChangeDecision =>
      view().isLeader ? decideVoterChange(quorum, change, sinceMs) : { kind: 'not-leader' }
    await this.#until(() => decide().kind !== 'wait', untilMs)
    return decide()
  }

  #until(holds: () => boolean, untilMs: number): Promise<void> {
    const { clock } = this.#o
    const leftMs = untilMs - clock.monotonicMs()
    if (leftMs <= 0 || holds()) return Promise.resolve()
    return new Promise(resolve => {
      const done = (): void => {
        timer.cancel()
        this.#waiting.delete(look)
        resolve()
      }
      const look = (): void => {
        if (holds()) done()
      }
      const timer = clock.after(leftMs, done)
      this.#waiting.add(look)
    })
  }

  #period(timeoutMs = CHANGE_LIMIT_MS): Period {
    const sinceMs = this.#o.clock.monotonicMs()
    return { sinceMs, untilMs: sinceMs + Math.min(timeoutMs, CHANGE_LIMIT_MS) }
  }

  #keyRefusal({ clusterId, voterId, voterDirectoryId }: Named): Outcome | null {
    const { own } = this.#o.cluster
    if (clusterId !== null && clusterId !== own)
      return refused(ErrorCode.INCONSISTENT_CLUSTER_ID, `this is cluster ${own}`)
    if (voterId >= 0 && voterDirectoryId !== ZERO_UUID) return null
    return refused(ErrorCode.INVALID_REQUEST, 'the request needs the node id and the directory id of the voter')
  }

  #listenersRefusal(listeners: readonly VoterEndpoint[]): Outcome | null {
    const { listenerName } = this.#o.setup
    const names = new Set(listeners.map(each => each.name))
    const isUsable = ({ name, host, port }: VoterEndpoint): boolean =>
      port !== 0 && !isEveryAddress(host) && Math.max(name.length, host.length) <= NAME_LENGTH_MAX
    const invalid = (why: string): Outcome => refused(ErrorCode.INVALID_REQUEST, why)
    if (listenerName === '') return invalid('the leader has no controller listener')
    if (!names.has(listenerName)) return invalid(`the voter needs a listener named ${listenerName}`)
    if (names.size < listeners.length || names.size > LISTENERS_MAX) {
      return invalid(`a voter may have up to ${LISTENERS_MAX} listeners, with different names`)
    }
    return listeners.every(isUsable)
      ? null
      : invalid('each listener needs a host and a port that other nodes can reach')
  }
}

/** A request's arrival time and its deadline, on the monotonic clock. */
interface Period {
  readonly sinceMs: number
  readonly untilMs: number
}

function outcomeOf(decision: ChangeDecision): Outcome {
  if (decision.kind === 'not-leader') throw notLeader()
  if (decision.kind === 'wait') return refused(ErrorCode.REQUEST_TIMED_OUT, decision.why)
  return decision.kind === 'refused' ? refused(decision.errorCode, decision.why) : DONE
}

function notLeader(): MoldauError {
  return new MoldauError('ERR_NOT_CONTROLLER', 'this node is not the leader of the metadata quorum')
}
