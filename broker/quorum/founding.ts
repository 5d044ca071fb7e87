// Keeps an empty node that is configured as the only voter from becoming a second cluster. It may be the first node of
// a cluster that has grown, and have lost its disk. Only the requests of the other nodes show that.

import { type BrokerId, type LeaderEpoch, type Offset, type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { type CommittedMetadata, wasMember } from '../../replication/quorum/history.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import { isOnlyVoter } from '../../replication/quorum/voters.ts'
import type { Clock } from '../runtime/clock.ts'

/** A request that only a member of an existing quorum sends, if `epoch` is above 0. */
export interface Call {
  readonly epoch: LeaderEpoch
  /** The voter that the sender expects at this address. Absent in a fetch. */
  readonly voter?: { readonly nodeId: BrokerId; readonly directoryId: Uuid }
  /** Absent or empty unless the sender reports it. */
  readonly committedMetadata?: readonly CommittedMetadata[]
}

export interface FoundingOptions {
  readonly quorum: Quorum
  readonly clock: Clock
  /** True if this node has neither records nor a vote. */
  readonly isEmpty: boolean
  /** True if this directory has the mark of stored/growth-mark.ts. */
  readonly hasGrown: boolean
  readonly recoveryOffset: () => Offset
  readonly awaitsCalls: boolean
  /** Called once, if another cluster addresses this node as its voter after this node has started its own.
   *  `hasLeft` is true if this node is known to have run in that cluster. */
  readonly onSecondCluster: (hasLeft: boolean) => void
}

/** With the default fetch timeout of 2 s, a leader checks once a second for voters that have been silent for a second.
 *  So it calls a lost voter at most 2 s after that voter's last fetch. This margin is added for the connection. */
const CONNECT_MS = 500

export class Founding {
  readonly #o: FoundingOptions
  #stage: 'listening' | 'called' | 'founded' | 'over'
  #wake = (): void => {}

  constructor(o: FoundingOptions) {
    const { awaitsCalls, hasGrown, isEmpty, quorum } = o
    this.#o = o
    if ((hasGrown && !isEmpty) || !isOnlyVoter(quorum.voterSet, quorum)) this.#stage = 'over'
    else this.#stage = isEmpty && awaitsCalls && quorum.voterSet.kraftVersion === 0 ? 'listening' : 'founded'
  }

  get mustListen(): boolean {
    return this.#stage === 'listening' || this.#stage === 'called'
  }

  /** Resolves with true as soon as a member of an existing quorum has called, and with false if none does in time. */
  async isCalled(): Promise<boolean> {
    const { clock, quorum } = this.#o
    if (this.#stage === 'listening') {
      await new Promise<void>(resolve => {
        const timer = clock.after(quorum.timeouts.fetchMs + CONNECT_MS, resolve)
        this.#wake = () => {
          timer.cancel()
          resolve()
        }
      })
    }
    if (this.#stage === 'listening') this.#stage = 'founded'
    return this.#stage === 'called'
  }

  hear({ epoch, voter, committedMetadata = [] }: Call): void {
    const { onSecondCluster, quorum } = this.#o
    if (epoch <= 0 || (voter && voter.nodeId !== quorum.nodeId)) return
    if (this.#stage === 'listening') {
      this.#stage = 'called'
      this.#wake()
    } else if (this.#stage === 'founded' && voter && this.#provesOtherCluster(voter.directoryId)) {
      this.#stage = 'over'
      onSecondCluster(committedMetadata.some(each => wasMember(quorum.nodeId, each)))
    }
  }

  /** `directoryId` is that of the voter that the caller expects. */
  #provesOtherCluster(directoryId: Uuid): boolean {
    const { isEmpty, quorum, recoveryOffset } = this.#o
    // The settings of static voters may name this address by mistake. A dynamic voter was recorded only after it had
    // responded at this address.
    if (directoryId === ZERO_UUID) return false
    // After a recovery, the former voters are the ones that are wrong.
    if (recoveryOffset() > 0) return false
    // A caller that knows this directory belongs to this cluster: for example, node 2 has fetched the record that makes
    // it a voter, and this node has lost that record in a power failure.
    return isEmpty || directoryId !== quorum.directoryId
  }

  /** Called when this node stops, or when its own cluster gets other voters. */
  end(): void {
    if (this.#stage !== 'called') this.#stage = 'over'
    this.#wake()
  }
}
