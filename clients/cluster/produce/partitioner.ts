// Chooses the partition of a record that names none, for all producers.
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import type { Cluster } from '../cluster.ts'

export class Partitioner {
  readonly #cluster: Pick<Cluster, 'topics'>
  /** By topic: the partition of the latest record without a key. */
  readonly #latest = new Map<string, number>()

  constructor(cluster: Pick<Cluster, 'topics'>) {
    this.#cluster = cluster
  }

  /** A key has the same partition as in kafkajs and Java. Records without one take the partitions that have a leader in
   *  turn, or stay in that of the previous one if `isSticky`. The first is random, so that short-lived producers spread
   *  their records too. */
  partitionOf(topic: string, count: number, key: Uint8Array | string | null, isSticky = false): number {
    if (key !== null) return partitionOfKey(key, count)
    const known = this.#cluster.topics.get(topic)?.partitions
    const latest = this.#latest.get(topic) ?? Math.floor(Math.random() * count)
    let partition = (isSticky ? latest : latest + 1) % count
    for (let left = count; left > 0 && (known?.[partition]?.leaderId ?? 0) < 0; left--)
      partition = (partition + 1) % count
    this.#latest.set(topic, partition)
    return partition
  }
}
