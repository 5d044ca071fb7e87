// What the metadata log needs from the rest of the node, and what it tells the controller.
import type { MoldauError } from '../../protocol/failure.ts'
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import type { QuorumTimeouts } from '../../replication/quorum/state.ts'
import type { Network } from '../net/network.ts'
import type { Clock, Random } from '../runtime/clock.ts'
import type { Stalls } from '../runtime/stalls.ts'
import type { LoadOptions } from './load-voters.ts'

/** `log` is the log of `__cluster_metadata-0`. It always uses group commit, and its syncs run before those of other
 *  logs. */
export interface MetadataLogOptions extends LoadOptions {
  readonly nodeId: BrokerId
  readonly timeouts: QuorumTimeouts
  readonly requestTimeoutMs: () => number
  readonly fetchMaxBytes: () => number
  readonly snapshotMaxBytes: () => number
  /** The cluster id in the directory; null if it has none. */
  readonly clusterId: () => Uuid | null
  /** The configured id for a new cluster (moldau.cluster.id), or null. */
  readonly configuredClusterId: Uuid | null
  /** Stores the cluster id durably. Rejects if the directory belongs to another cluster. */
  readonly adoptClusterId: (clusterId: Uuid) => Promise<void>
  readonly network: Network
  readonly clock: Clock
  readonly stalls: Stalls
  readonly random: Random
  readonly snapshotBytesMax: () => number
  readonly snapshotIntervalMs: () => number
  /** Called when this node cannot continue. */
  readonly onFatal: (reason: MoldauError) => void
}

/** The controller implements this interface, so that it learns whether this node leads the quorum. The calls are
 *  synchronous. */
export interface QuorumListener {
  /** Called when this node is the leader and the cache contains everything before its leader epoch. The listener may
   *  append during this call. */
  lead(): void
  /** Called when this node is no longer the leader or the log has failed. The listener must not append any more. */
  resign(): void
  /** Called when the high watermark has advanced while this node leads. The cache contains the committed records. */
  committed(): void
}
