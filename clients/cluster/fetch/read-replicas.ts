// Chooses the broker from which a partition is read: its leader, or a follower that the leader has named (KIP-392).

import type { Cluster } from '../cluster.ts'
import type { PartitionBuffer } from './partition-buffer.ts'

/** How long a named follower is used, and how long followers are avoided after one has failed. */
const PREFERRED_MS = 300_000
const AVOIDED_MS = 10_000

export class ReadReplicas {
  readonly #cluster: Cluster
  readonly #rackId: string
  readonly #preferred = new WeakMap<PartitionBuffer, { nodeId: number; untilMs: number }>()
  #onlyLeadersUntilMs = 0

  constructor(cluster: Cluster, rackId: string) {
    this.#cluster = cluster
    this.#rackId = rackId
  }

  /** For the next request. A leader names no follower to a client without a rack. */
  get rackId(): string {
    return performance.now() < this.#onlyLeadersUntilMs ? '' : this.#rackId
  }

  prefer(buffer: PartitionBuffer, nodeId: number): void {
    this.#preferred.set(buffer, { nodeId, untilMs: performance.now() + PREFERRED_MS })
  }

  avoid(buffer: PartitionBuffer): void {
    if (this.#preferred.delete(buffer)) this.#onlyLeadersUntilMs = performance.now() + AVOIDED_MS
  }

  /** -1 if the partition has no leader. */
  nodeOf(buffer: PartitionBuffer): number {
    const preferred = this.#preferred.get(buffer)
    if (preferred !== undefined && performance.now() < preferred.untilMs) {
      if (this.#cluster.topics.partition(buffer)?.isrNodes.includes(preferred.nodeId)) return preferred.nodeId
      this.avoid(buffer)
    }
    return this.#cluster.leaderOf(buffer) ?? -1
  }
}
