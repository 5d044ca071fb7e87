// Loads the chunks that a reader is going to ask for. The distance grows with the bytes that the reader has read in
// sequence, so a look at a few records costs few requests. Neighbouring chunks share a request.
import type { RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { ChunkMap, MappedChunk } from '../../../../storage/remote/chunk-map.ts'
import { type CachedChunk, chunkAt } from './chunk-cache.ts'
import { folderOf, indexAt, rangeAt } from './documents.ts'
import type { Loader } from './loader.ts'
import type { PartitionReads } from './partition-reads.ts'
import type { ReadParts } from './parts.ts'

const MIB = 1024 * 1024
const AHEAD_BYTES_MAX = 80 * MIB
/** The bytes ahead for each byte that was read. */
const GROWTH = 2
/** Enough for a whole data object. */
const REQUEST_BYTES_MAX = 10 * MIB
/** The part of the cache that all readers together may have ahead of them. */
const PART_OF_CACHE = 3 / 4
/** A small segment costs two requests, so it counts as at least this many bytes. */
const COUNTED_BYTES_MIN = MIB / 2
/** A reader that has not finished a chunk for this long no longer has a share of the cache. */
const READER_MS = 5000
const READERS_MAX = 10_000
const PAUSE_AFTER_FAILURE_MS = 1000

export class ReadAhead {
  readonly #parts: ReadParts
  readonly #loader: Loader
  /** The readers, by the place at which they have finished a chunk; the least recent first. */
  readonly #readers = new Map<string, { readonly sequentialBytes: number; readonly atMs: number }>()

  constructor(parts: ReadParts, loader: Loader) {
    this.#parts = parts
    this.#loader = loader
  }

  /** Called for each chunk that a reader has read to its end. */
  noteFinished({ partition }: PartitionReads, chunk: CachedChunk): void {
    const nowMs = this.#parts.clock.monotonicMs()
    const folder = folderOf(partition)
    const before = folder + chunk.baseOffset
    const after = folder + chunk.endOffset
    const sequentialBytes = (this.#readers.get(before)?.sequentialBytes ?? 0) + countedBytes(chunk.length)
    chunk.sequentialBytes = Math.max(chunk.sequentialBytes, sequentialBytes)
    this.#readers.delete(before)
    this.#readers.delete(after)
    for (const [place, { atMs }] of this.#readers) {
      if (atMs > nowMs - READER_MS && this.#readers.size < READERS_MAX) break
      this.#readers.delete(place)
    }
    this.#readers.set(after, { sequentialBytes: chunk.sequentialBytes, atMs: nowMs })
  }

  /** Loads what is missing ahead of the last chunk that a reader has finished. */
  after(reads: PartitionReads, finished: CachedChunk): void {
    const { config, clock } = this.#parts
    if (clock.monotonicMs() < reads.aheadFromMs || reads.loadsOnDemand || finished.isPart) return
    const distance = Math.min(
      AHEAD_BYTES_MAX,
      GROWTH * finished.sequentialBytes,
      (PART_OF_CACHE * this.#loader.chunkBytesMax) / this.#readers.size,
      config.get('remote.log.manager.fetch.max.bytes.per.second')
    )
    let from = finished.endOffset
    let missing = distance
    for (let next = chunkAt(reads.chunks, from); next && missing > 0; next = chunkAt(reads.chunks, from)) {
      missing -= countedBytes(next.length)
      from = next.endOffset
    }
    // Waiting until enough is missing keeps the requests large.
    if (missing < Math.min(REQUEST_BYTES_MAX, distance / 2) || !this.#mayRequest()) return
    this.#load(reads, from, missing).catch(() => this.#pause(reads))
  }

  #mayRequest(): boolean {
    const { config } = this.#parts
    const most = Math.min(config.get('remote.log.reader.threads'), config.get('remote.log.reader.max.pending.tasks'))
    return this.#loader.waiting < most
  }

  /** A failure is not reported here. The reader then asks for one chunk at a time, and so gets everything up to the chunk
   *  that cannot be read. */
  #pause(reads: PartitionReads): void {
    reads.aheadFromMs = this.#parts.clock.monotonicMs() + PAUSE_AFTER_FAILURE_MS
  }

  async #load(reads: PartitionReads, from: Offset, bytes: number): Promise<void> {
    const { documents } = this.#loader
    const maps: Promise<ChunkMap>[] = []
    for (const segment of await this.#segmentsFrom(reads, from, bytes)) {
      if (maps.length > 0 && !this.#mayRequest()) break
      const map = documents.chunksOf(reads.partition, segment)
      map.catch(() => this.#pause(reads))
      maps.push(map)
    }
    let left = bytes
    for (const coming of maps) {
      const map = await coming
      for (const run of runsOf(reads, map, from, Math.min(REQUEST_BYTES_MAX, bytes))) {
        left -= run.reduce((sum, each) => sum + countedBytes(each.length), 0)
        if (left < 0 || !this.#mayRequest()) return
        const loading = this.#loader.loadIfRoom(reads, map, run, { isUrgent: false })
        if (loading === null) return
        loading.catch(() => this.#pause(reads))
      }
    }
  }

  /** The segments that have the next `bytes`, and at least one more, whose index is then there in time. */
  async #segmentsFrom({ partition }: PartitionReads, from: Offset, bytes: number): Promise<RemoteSegment[]> {
    const { remote, log } = partition
    const found: RemoteSegment[] = []
    for (let offset = from, left = bytes; left > 0;) {
      const range = rangeAt(remote, offset)
      if (range === undefined || offset >= log.localStartOffset) break
      const segment = await this.#loader.documents.segmentAt(partition, range, offset)
      if (found.push(segment) > 1) left -= countedBytes(segment.sizeInBytes)
      offset = segment.endOffset
    }
    return found
  }
}

function countedBytes(bytes: number): number {
  return Math.max(bytes, COUNTED_BYTES_MIN)
}

/** The chunks from `from` on that are neither cached nor on the local disk, in groups that one request can read. */
function* runsOf(
  reads: PartitionReads,
  { chunks }: ChunkMap,
  from: Offset,
  maxBytes: number
): Generator<MappedChunk[]> {
  let run: MappedChunk[] = []
  let bytes = 0
  for (let index = indexAt(chunks, from); index < chunks.length; index++) {
    const chunk = chunks[index]!
    if (chunk.baseOffset >= reads.partition.log.localStartOffset) break
    const isCached = chunkAt(reads.chunks, chunk.baseOffset) !== undefined
    bytes += countedBytes(chunk.length)
    if (run.length > 0 && (isCached || chunk.object !== run[0]!.object || bytes > maxBytes)) {
      yield run
      run = []
    }
    if (run.length === 0) bytes = countedBytes(chunk.length)
    if (!isCached) run.push(chunk)
  }
  if (run.length > 0) yield run
}
