// Collects the cluster ids that voters report before any metadata is committed. An operator may have set the cluster id
// on some nodes only, by formatting their directories or in their configuration. The other nodes have to accept that
// id, because the nodes that have an id refuse any other id. Invariant: a new cluster gets the id that one of its
// voters has, and does not start if voters have different ids.
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import type { Logger } from '../runtime/logger.ts'

export interface NamedClusterOptions {
  /** The id that this node knows without the other voters: from its directory, committed metadata, or its settings. */
  readonly own: () => Uuid | null
  readonly voters: readonly BrokerId[]
  readonly logger: Logger
}

export class NamedCluster {
  readonly #o: NamedClusterOptions
  readonly #named = new Map<BrokerId, Uuid>()
  /** The id that the voters reported when they last agreed. Voters without an id are ignored. */
  #agreed: Uuid | null = null
  #isDisputeTold = false

  constructor(o: NamedClusterOptions) {
    this.#o = o
  }

  get own(): Uuid | null {
    return this.#o.own()
  }

  /** The id that this node reports to other nodes. Null if this node knows no id, or if the voters report different
   *  ids. */
  get clusterId(): Uuid | null {
    return this.own ?? this.#heard
  }

  /** The id that a new cluster has to use. Null if the first leader may choose an id. */
  get forNewCluster(): Uuid | null {
    return this.own ?? this.#agreed
  }

  /** True if some voter has a cluster id. A node that does not know this id must not become the first leader. */
  get isNamed(): boolean {
    return this.own !== null || this.#named.size > 0
  }

  get #heard(): Uuid | null {
    const [first, ...others] = new Set(this.#named.values())
    return first !== undefined && others.length === 0 ? first : null
  }

  /** Called when a voter has reported its cluster id, or that it has none. */
  hear(voter: BrokerId, clusterId: Uuid | null): void {
    const { voters } = this.#o
    if (this.own !== null || !voters.includes(voter)) return
    // A voter that reported a cluster id before may now report none: either its directory was replaced, or it had only
    // learned the id from other voters and those voters now disagree.
    if (clusterId === null) this.#named.delete(voter)
    else this.#named.set(voter, clusterId)
    this.#agreed = this.#named.size === 0 ? null : (this.#heard ?? this.#agreed)
    this.#tellDispute()
  }

  #tellDispute(): void {
    const isDispute = this.#named.size > 0 && this.#heard === null
    if (isDispute && !this.#isDisputeTold) {
      const named = [...this.#named].map(([id, name]) => `voter ${id}: ${name}`).join(', ')
      this.#o.logger.error({ named }, 'voters-of-different-clusters')
    }
    this.#isDisputeTold = isDispute
  }
}
