// What operators are told about the tiers: where the records of each partition are, and how long the disks would last if
// nothing could be uploaded any more.
import { isList, rangesOf, remoteBytesOf, remoteSegmentCount } from '../../../protocol/cluster/remote-log.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { UploadParts } from './uploads/parts.ts'
import type { Uploads } from './uploads/uploads.ts'

type Parts = Pick<UploadParts, 'config' | 'partitions' | 'clock' | 'dataClock' | 'access'> & {
  readonly uploads: Pick<Uploads, 'statusOf'>
}

interface Sample {
  readonly ms: number
  readonly endOffset: Offset
}

export interface Growth {
  readonly bytesPerMs: number
  /** After this much growth, the retention of the whole log deletes as much as is written. */
  readonly bytesMax: number
}

export interface DiskOutlook {
  readonly directory: string
  /** Above the reserve. */
  readonly roomBytes: number
  /** Infinity if the tiered logs do not fill it. */
  readonly fullInMs: number
}

/** Together ten minutes. */
const SAMPLES = 20
const SAMPLE_MS = 30_000

export class TierFigures {
  readonly #o: Parts
  readonly #samples = new WeakMap<Partition, Sample[]>()
  #timer: Timer | null = null
  #isRunning = false

  constructor(o: Parts) {
    this.#o = o
    o.config.onChange(() => this.#schedule())
  }

  start(): void {
    this.#isRunning = true
    this.#schedule()
  }

  stop(): void {
    this.#isRunning = false
    this.#timer?.cancel()
  }

  /** Notes where each log ends. */
  sample(): void {
    const ms = this.#o.clock.monotonicMs()
    for (const partition of this.tiered()) {
      const samples = this.#samples.get(partition) ?? []
      if (ms - (samples.at(-1)?.ms ?? -Infinity) < SAMPLE_MS) continue
      this.#samples.set(partition, [...samples, { ms, endOffset: partition.log.logEndOffset }].slice(-SAMPLES))
    }
  }

  /** The replicas on this broker. */
  *tiered(): Generator<Partition> {
    for (const partition of this.#o.partitions.all()) if (partition.log.config.tiering) yield partition
  }

  /** Null unless the partition is tiered. Only its leader knows what waits for an upload. */
  of(partition: Partition) {
    const { log, remote } = partition
    if (!log.config.tiering) return null
    const status = this.#o.uploads.statusOf(partition)
    const [first] = rangesOf(remote)
    return {
      localStartOffset: log.localStartOffset,
      localRetentionMs: finite(log.config.tiering.localRetentionMs),
      localRetentionBytes: finite(log.config.tiering.localRetentionBytes),
      bytesPerDay: Math.round(this.#bytesPerMs(partition) * 86_400_000),
      remoteEndOffset: first === undefined ? -1 : remote.endOffset,
      remoteBytes: remoteBytesOf(remote),
      remoteSegments: remoteSegmentCount(remote),
      oldestRemoteTimestamp: first === undefined || isList(first) ? -1 : first.maxTimestamp,
      pendingBytes: status?.pendingBytes ?? 0,
      pendingMs: Math.max(0, Math.round(this.#o.dataClock.nowMs() - (status?.pendingSinceMs ?? Infinity))),
      failure: status?.failure ?? null,
      status
    }
  }

  /** For the disk that would be full first; null if none has reported its size. Directories may share a disk. */
  diskOutlook(members: readonly Catalog[]): DiskOutlook | null {
    const partitions = [...this.tiered()]
    const outlooks = members.flatMap(({ directory, diskSpace: { usage } }) => {
      if (usage === null) return []
      const sharing = members.filter(
        each => each.directory === directory || (usage.device && each.diskSpace.usage?.device === usage.device)
      )
      const here = partitions.filter(({ log }) => sharing.some(each => each.owns(log)))
      const roomBytes = Math.max(0, usage.freeBytes - usage.reserveBytes)
      return {
        directory,
        roomBytes,
        fullInMs: msUntilFull(
          roomBytes,
          here.map(each => this.#growthOf(each))
        )
      }
    })
    return outlooks.sort((a, b) => a.fullInMs - b.fullInMs || a.roomBytes - b.roomBytes)[0] ?? null
  }

  #growthOf(partition: Partition): Growth {
    const { config, sizeInBytes } = partition.log
    const bytesPerMs = this.#bytesPerMs(partition)
    const limits = [config.retentionBytes, config.retentionMs < 0 ? -1 : config.retentionMs * bytesPerMs]
    // Retention deletes whole segments, so a log exceeds its limit by up to one.
    const largest = Math.min(...limits.filter(each => config.deletes && each >= 0)) + config.segmentBytes
    return { bytesPerMs, bytesMax: Math.max(0, largest - sizeInBytes) }
  }

  /** From offsets, because the size of a log also shrinks. Only the records on the disk have a known size. */
  #bytesPerMs(partition: Partition): number {
    const { logEndOffset, localStartOffset, sizeInBytes } = partition.log
    const samples = this.#samples.get(partition) ?? []
    const from = samples.find(each => each.endOffset >= localStartOffset) ?? samples.at(-1)
    const records = logEndOffset - Math.max(from?.endOffset ?? Infinity, localStartOffset)
    if (from === undefined || records <= 0) return 0
    const elapsedMs = Math.max(1000, this.#o.clock.monotonicMs() - from.ms)
    return (records * sizeInBytes) / (logEndOffset - localStartOffset) / elapsedMs
  }

  #schedule(): void {
    const { access, clock, config } = this.#o
    if (this.#timer !== null || !this.#isRunning || !access.isNamed) return
    this.sample()
    this.#timer = clock.after(config.get('remote.log.manager.task.interval.ms'), () => {
      this.#timer = null
      this.#schedule()
    })
  }
}

export function msUntilFull(roomBytes: number, logs: readonly Growth[]): number {
  const endMs = ({ bytesMax, bytesPerMs }: Growth): number => bytesMax / bytesPerMs
  const growing = logs.filter(each => each.bytesPerMs > 0).sort((a, b) => endMs(a) - endMs(b) || 0)
  let bytesPerMs = growing.reduce((sum, each) => sum + each.bytesPerMs, 0)
  let leftBytes = roomBytes
  for (const log of growing) {
    if (leftBytes / bytesPerMs <= endMs(log)) return leftBytes / bytesPerMs
    leftBytes -= log.bytesMax
    bytesPerMs -= log.bytesPerMs
  }
  return Infinity
}

function finite(limit: number): number {
  return Number.isFinite(limit) ? limit : -1
}
