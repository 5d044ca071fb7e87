// Lookups by timestamp across both tiers. The remote log, each list and each index name the largest timestamp of their
// parts, so a lookup reads one list, one index and one chunk, unless deleted records have that timestamp.
import { type RemoteList, type RemoteSegment, rangesOf } from '../../../../protocol/cluster/remote-log.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { maxTimestamp, partitionLeaderEpoch } from '../../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../../protocol/records/records.ts'
import type { Offset, TimestampMs } from '../../../../protocol/types.ts'
import type { TimestampOffset } from '../../../../storage/log/log.ts'
import { positionsIn } from '../../../../storage/log/segments/scan.ts'
import type { MappedChunk } from '../../../../storage/remote/chunk-map.ts'
import type { TieredPartition } from './parts.ts'
import type { RemoteReads } from './reads.ts'

export interface Lookup {
  readonly reads: RemoteReads
  readonly partition: TieredPartition
  /** The result is null unless the record is below this offset. */
  readonly upto: Offset
  /** When a lookup that needs the store rejects with ERR_TIMEOUT. */
  readonly deadlineMs: number
  /** If true before a search begins, the lookup rejects with ERR_TIMEOUT. */
  readonly isAbandoned?: () => boolean
}

export type Part = RemoteList | RemoteSegment | MappedChunk
type Found = TimestampOffset | null

/** Finds the first record whose timestamp is at least `timestamp`. */
export function offsetForTimestamp(lookup: Lookup, timestamp: TimestampMs): Promise<Found> {
  const { partition, upto } = lookup
  return whileUnchanged(lookup, async search => {
    const found = await search.inStore(timestamp, parts => search.first(parts, timestamp))
    return found ?? (await partition.log.offsetForTimestamp(timestamp, upto))
  })
}

/** Finds the first record with the largest timestamp. */
export function maxTimestampOffset(lookup: Lookup): Promise<Found> {
  const { log } = lookup.partition
  return whileUnchanged(lookup, async search => {
    const local = await log.maxTimestampOffset(log.logEndOffset)
    return (await search.inStore(local?.timestamp ?? 0, parts => search.newest(parts, local))) ?? local
  })
}

/** Repeats the lookup if records have left the disk or the log meanwhile, or if a list that it needs was replaced. */
async function whileUnchanged(lookup: Lookup, find: (search: Search) => Promise<Found>): Promise<Found> {
  const { partition, upto } = lookup
  for (;;) {
    if (lookup.isAbandoned?.()) throw new MoldauError('ERR_TIMEOUT', 'the client has left')
    const { remote, log } = partition
    const search = new Search(lookup)
    const hasMoved = (): boolean =>
      log.localStartOffset > log.logStartOffset
        ? search.from !== log.logStartOffset || search.upto !== log.localStartOffset
        : search.from < search.upto
    try {
      const found = await find(search)
      if (!hasMoved()) return found !== null && found.offset < upto ? found : null
    } catch (error) {
      if (!isFailure(error) || error.code === 'ERR_TIMEOUT') throw error
      if (!hasMoved() && (error.code !== 'ERR_REMOTE_CORRUPT' || remote === partition.remote)) throw error
    }
  }
}

/** The segments or pages of a list, or the chunks of a segment. */
export async function partsOf(
  { reads, partition }: Lookup,
  range: RemoteList | RemoteSegment
): Promise<readonly Part[]> {
  if ('count' in range) return await reads.documents.partsOf(partition, range)
  return (await reads.documents.chunksOf(partition, range)).chunks
}

/** A search among the records that are only in the store. */
class Search {
  readonly from: Offset
  readonly upto: Offset
  readonly #lookup: Lookup

  constructor(lookup: Lookup) {
    this.#lookup = lookup
    this.from = lookup.partition.log.logStartOffset
    this.upto = lookup.partition.log.localStartOffset
  }

  /** Null without a request if no part of the remote log reaches `timestamp`. */
  async inStore(timestamp: TimestampMs, find: (parts: readonly Part[]) => Promise<Found>): Promise<Found> {
    const { reads, partition, deadlineMs, isAbandoned } = this.#lookup
    if (this.from >= this.upto) return null
    if (partition.remote.endOffset < this.upto)
      throw new MoldauError(
        'ERR_REMOTE_STORE',
        `this broker does not know all remote segments of ${partition.log.name} yet`
      )
    const parts = this.#candidates(rangesOf(partition.remote), timestamp)
    return parts.length === 0 ? null : await reads.search(partition, deadlineMs, () => find(parts), isAbandoned)
  }

  async first(parts: readonly Part[], timestamp: TimestampMs): Promise<Found> {
    for (const part of this.#candidates(parts, timestamp)) {
      const found =
        'crc32c' in part
          ? this.#recordsIn(await this.#batchesOf(part), () => timestamp).next().value
          : await this.first(await partsOf(this.#lookup, part), timestamp)
      if (found) return found
    }
    return null
  }

  async newest(parts: readonly Part[], known: Found): Promise<Found> {
    let best = known
    const beats = (timestamp: TimestampMs, offset: Offset): boolean =>
      best === null || timestamp > best.timestamp || (timestamp === best.timestamp && offset < best.offset)
    for (const part of this.#candidates(parts, 0).sort((a, b) => b.maxTimestamp - a.maxTimestamp)) {
      if (!beats(part.maxTimestamp, part.baseOffset)) break
      if ('crc32c' in part) {
        for (const record of this.#recordsIn(await this.#batchesOf(part), () => best?.timestamp ?? 0)) {
          if (beats(record.timestamp, record.offset)) best = record
        }
      } else best = await this.newest(await partsOf(this.#lookup, part), best)
    }
    return best
  }

  #candidates(parts: readonly Part[], timestamp: TimestampMs): Part[] {
    return parts.filter(
      each => each.maxTimestamp >= timestamp && each.endOffset > this.from && each.baseOffset < this.upto
    )
  }

  async #batchesOf({ baseOffset, endOffset, length }: MappedChunk): Promise<readonly Buffer[]> {
    const { reads, partition, deadlineMs } = this.#lookup
    const o = { upto: endOffset, maxBytes: length, minOneMessage: true }
    return (await reads.readEitherTier(partition, Math.max(baseOffset, this.from), o, deadlineMs)).records
  }

  /** The records whose timestamp is at least `least()`. */
  *#recordsIn(pieces: readonly Buffer[], least: () => TimestampMs): Generator<TimestampOffset, null> {
    for (const bytes of pieces) {
      for (const at of positionsIn(bytes)) {
        if (maxTimestamp(bytes, at) < least()) continue
        const leaderEpoch = partitionLeaderEpoch(bytes, at)
        for (const { timestamp, offset } of decodeRecords(bytes, at)) {
          if (timestamp >= least() && offset >= this.from) yield { timestamp, offset, leaderEpoch }
        }
      }
    }
    return null
  }
}
