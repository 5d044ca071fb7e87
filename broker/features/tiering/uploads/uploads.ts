// Starts a round for every tiered partition that this broker leads, each remote.log.manager.task.interval.ms. A broker
// without a store has no timer for this.

import { isBug } from '../../../../protocol/failure.ts'
import { partitionsAmong } from '../../../../replication/metadata/store-state.ts'
import { isFirstBroker } from '../../../controller/first-broker.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { inSlices } from '../../../runtime/slices.ts'
import type { UploadStatus } from '../ports.ts'
import { PartitionUploads } from './partition-uploads.ts'
import type { UploadParts } from './parts.ts'

export class Uploads {
  readonly #o: UploadParts
  readonly #led = new Map<Partition, PartitionUploads>()
  /** Whether an entry has changed since this broker has last marked the progress. */
  #hasProgress = false
  #timer: Timer | null = null
  #isRunning = false

  constructor(o: UploadParts) {
    this.#o = o
    o.metadata.onChange((_, delta) => {
      if (this.#isRunning) this.#hasProgress ||= !partitionsAmong(delta.configs).next().done
    })
    o.config.onChange(() => this.#schedule())
  }

  /** Called when the broker has started. */
  start(): void {
    this.#isRunning = true
    this.#schedule()
  }

  /** Steps that are under way end at their next request, and commit nothing. */
  stop(): void {
    this.#isRunning = false
    this.#timer?.cancel()
    for (const each of this.#led.values()) each.remote.end()
  }

  /** Null unless this broker leads the partition and it is tiered. */
  statusOf(partition: Partition): UploadStatus | null {
    return partition.log.config.tiering ? (this.#uploadsOf(partition)?.status ?? null) : null
  }

  /** Resolves when all partitions have ended their rounds. Never rejects. */
  async round(): Promise<void> {
    const { partitions, clock, logger } = this.#o
    for (const [partition, uploads] of this.#led) if (!uploads.remote.isLed) this.#led.delete(partition)
    const rounds = [this.#markProgress()]
    try {
      await inSlices(clock, partitions.all(), partition => {
        const uploads = this.#uploadsOf(partition)
        if (uploads !== null) rounds.push(uploads.round())
      })
    } catch (err) {
      logger.error({ err }, 'remote-copy-failed')
    }
    await Promise.all(rounds)
  }

  /** For those of the partitions that have at least `bytes` to upload: resolves when their stable records are uploaded. */
  async uploadTails(partitions: readonly Partition[], bytes: number): Promise<void> {
    const large = partitions.filter(each => each.log.sizeInBytes >= bytes)
    await Promise.all(large.map(each => this.#uploadsOf(each)?.uploadTail(bytes)))
  }

  /** Backup snapshots mark it too, but uploads go on without them. */
  async #markProgress(): Promise<void> {
    if (!this.#hasProgress || !isFirstBroker(this.#o)) return
    this.#hasProgress = false
    await this.#o.access.markProgress().catch(err => {
      this.#hasProgress = true
      if (isBug(err)) this.#o.logger.error({ err }, 'remote-copy-failed')
    })
  }

  #schedule(): void {
    const { access, clock, config } = this.#o
    if (this.#timer !== null || !this.#isRunning || !access.isNamed) return
    this.#timer = clock.after(config.get('remote.log.manager.task.interval.ms'), () => {
      this.#timer = null
      if (access.isNamed) void this.round()
      this.#schedule()
    })
  }

  #uploadsOf(partition: Partition): PartitionUploads | null {
    if (!partition.isLeader || !this.#isRunning) return null
    const known = this.#led.get(partition)
    if (known?.remote.isLed) return known
    // A topic whose tiering is turned off has an entry, and may have objects to delete.
    if (!partition.log.config.tiering && partition.remote.sequence === 0) return null
    const uploads = new PartitionUploads(this.#o, partition)
    if (!uploads.remote.isLed) return null
    this.#led.set(partition, uploads)
    return uploads
  }
}
