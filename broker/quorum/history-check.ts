// Keeps a single voter on an old copy of its disk from overruling the other nodes. replication/quorum/history.ts has
// the rule; this file compares the logs, and ends the node that cannot go on.
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { Offset, Uuid } from '../../protocol/types.ts'
import { type CommittedMetadata, compareHistories, type HistoryVerdict } from '../../replication/quorum/history.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import { isOnlyVoter } from '../../replication/quorum/voters.ts'
import type { Address } from '../net/network.ts'
import type { PeerLink } from '../net/peers.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import { identify } from './identify.ts'
import { checksumBefore } from './stored/committed-end.ts'
import type { QuorumLog } from './stored/quorum-log.ts'

/** The response of a voter whose verdict is 'outdated'. Only a sender of `committedMetadata` gets it. */
export const OUTDATED_VOTER: number = ErrorCode.OFFSET_OUT_OF_RANGE
/** For how long a starting node waits for controllers that may not exist yet. */
const ASKING_MS = 1000
const ASKING_INTERVAL_MS = 3000
const GUIDE = 'docs/troubleshooting/restored-node.md'

export interface HistoryCheckOptions {
  readonly quorum: Quorum
  readonly log: QuorumLog
  readonly clock: Clock
  /** The bootstrap servers, if they name other nodes. */
  readonly namedControllers: readonly Address[]
  readonly linkTo: (address: Address) => PeerLink
  readonly clusterId: () => Uuid | null
  readonly hasGrown: () => boolean
  readonly recoveryOffset: () => Offset
  readonly onSuperseded: () => void
  readonly onFailure: (error: unknown) => void
}

interface Request {
  readonly clusterId: string | null
  readonly committedMetadata: readonly CommittedMetadata[]
}

export class HistoryCheck {
  readonly #o: HistoryCheckOptions
  #timer: Timer | null = null
  #isStopped = false

  constructor(o: HistoryCheckOptions) {
    this.#o = o
  }

  /** Whether `refusalOf` has anything to compare. A node that fetches its metadata again passes the time in which it was
   *  the only voter, but is fresh then. */
  appliesTo({ clusterId, committedMetadata }: Request): boolean {
    return committedMetadata.length > 0 && this.#leadsAlone && clusterId === this.#o.clusterId()
  }

  /** The error code with which this node has to refuse the request, or NONE. */
  async refusalOf({ committedMetadata }: Request): Promise<number> {
    const verdict = await this.#compare(committedMetadata[0]!)
    if (verdict === 'superseded') this.#o.onSuperseded()
    if (verdict === 'outdated') return OUTDATED_VOTER
    return verdict === 'complete' ? ErrorCode.NONE : ErrorCode.BROKER_NOT_AVAILABLE
  }

  /** Called at the start, so that this node serves nothing from old data while a node in its settings knows better.
   *  Returns false if it must not lead. */
  async start(): Promise<boolean> {
    const { log, onFailure, onSuperseded } = this.#o
    if (this.#o.namedControllers.length === 0 || !this.#leadsAlone) return true
    const verdicts = await this.#ask()
    if (verdicts.includes('superseded')) onSuperseded()
    else if (verdicts.includes('outdated')) onFailure(outdatedVoter(log.directory, 'this node', 'another node'))
    else {
      this.#askLater()
      return true
    }
    return false
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Called with the error code of each response to a request with `committedMetadata`. A node with several voters goes
   *  on, because they can elect another leader. */
  noteResponse(errorCode: number): void {
    const { log, onFailure, quorum } = this.#o
    if (errorCode === OUTDATED_VOTER && quorum.voterSet.voters.length <= 1)
      onFailure(outdatedVoter(log.directory, 'the controller', 'this node'))
  }

  get #leadsAlone(): boolean {
    const { log, quorum } = this.#o
    return isOnlyVoter(quorum.voterSet, quorum) && !quorum.isFresh && log.log.logEndOffset > 0
  }

  /** A cluster calls only its voters, and this node may have become an observer after its disk was copied. */
  #askLater(): void {
    const { clock, onFailure, onSuperseded } = this.#o
    const ask = async (): Promise<void> => {
      if (!this.#leadsAlone) return
      const verdicts = await this.#ask()
      if (verdicts.includes('superseded')) onSuperseded()
      else this.#askLater()
    }
    if (!this.#isStopped) this.#timer = clock.after(ASKING_INTERVAL_MS, () => void ask().catch(onFailure))
  }

  async #ask(): Promise<HistoryVerdict[]> {
    const { clock, clusterId, linkTo, namedControllers, quorum } = this.#o
    const links = namedControllers.map(linkTo)
    const closeAll = (): void => {
      for (const link of links) link.close()
    }
    const limit = clock.after(ASKING_MS, closeAll)
    const responses = await Promise.all(links.map(link => identify(link, clusterId())))
    limit.cancel()
    closeAll()
    // The cluster may have grown meanwhile.
    if (this.#isStopped || !this.#leadsAlone) return []
    const others = responses.flatMap(each => each?.identity ?? []).filter(each => each.nodeId !== quorum.nodeId)
    return await Promise.all(others.flatMap(each => each.committedMetadata).map(each => this.#compare(each)))
  }

  async #compare(other: CommittedMetadata): Promise<HistoryVerdict> {
    const { hasGrown, log, quorum, recoveryOffset } = this.#o
    const own = {
      nodeId: quorum.nodeId,
      logEndOffset: log.log.logEndOffset,
      hasGrown: hasGrown(),
      recoveryOffset: recoveryOffset()
    }
    return compareHistories({ ...own, checksum: await checksumBefore(log, other.endOffset) }, other)
  }
}

function outdatedVoter(directory: string, voter: string, observer: string): MoldauError {
  const parts = [
    `${voter} is the only voter, but lacks metadata that ${observer} has, so its disk is an old copy`,
    "to keep the newer data, stop all nodes, and run 'moldau quorum recover' on a node that has it",
    `to go back to the copy, move __cluster_metadata-0 out of the log directory of each other node (${GUIDE})`
  ]
  return new MoldauError('ERR_WRONG_DIRECTORY', `${directory}: ${parts.join('; ')}`)
}

export function supersededNode(directory: string): MoldauError {
  const parts = [
    'this node has run as the only voter on an empty or old disk, but its cluster has other voters',
    `start it again: it then quarantines its records, and rejoins that cluster (${GUIDE})`
  ]
  return new MoldauError('ERR_WRONG_DIRECTORY', `${directory}: ${parts.join('; ')}`)
}
