// Writes the tail of a partition in a backup snapshot as an ordinary remote segment, from which a log can begin. Each transaction that
// is open at the end of the tail gets a marker.
import { buildMarker } from '../../protocol/cluster/marker.ts'
import type { RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import { MoldauError } from '../../protocol/failure.ts'
import {
  baseOffset,
  batchesOf,
  lastOffset,
  maxTimestamp,
  NO_TIMESTAMP,
  partitionLeaderEpoch,
  setBaseOffset,
  setPartitionLeaderEpoch
} from '../../protocol/records/batch.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../protocol/types.ts'
import type { AbortedTransaction } from '../log/segments/aborted-index.ts'
import type { EpochEntry } from '../log/segments/epochs.ts'
import type { ObjectStore } from '../store/store.ts'
import { OBJECT_BYTES } from './data-objects.ts'
import { damaged, encodeDocument } from './documents.ts'
import { dataKey, indexKey, type SegmentName } from './keys.ts'
import { type Chunk, INDEX, type SegmentIndex } from './segment-index.ts'
import type { UploadedProducers } from './uploaded-producers.ts'

export interface TailSegmentOptions {
  readonly store: ObjectStore
  readonly folder: string
  readonly of: Pick<SegmentIndex, 'topic' | 'topicId' | 'partition'>
  readonly name: Omit<SegmentName, 'baseOffset' | 'endOffset'>
  /** Batches that end before this offset are left out. */
  readonly from: Offset
  /** The segment that ends at `from`, if there is one, and the state of the producers at `from`. */
  readonly previous: SegmentIndex | null
  readonly producers: UploadedProducers
  /** Each reads whole batches, and may be called twice. Null ends the tail early. */
  readonly pieces: readonly { readonly followsGap?: boolean; read(): Promise<Buffer | null> }[]
  readonly takenMs: TimestampMs
}

/** Null if the tail has no batch. */
export async function writeTailSegment(o: TailSegmentOptions): Promise<SegmentIndex | null> {
  const tail = new Tail(o)
  // The keys name the end offset, which is known only after all batches. A large tail is therefore read twice.
  for (const { read, followsGap } of o.pieces) {
    const bytes = await read()
    if (bytes === null) break
    if (followsGap) tail.skipTo(baseOffset(bytes, 0))
    tail.add(bytes, read)
  }
  if (tail.isEmpty) return null
  tail.endTransactions(o.name.uploaderEpoch)
  return await tail.write()
}

class Tail {
  readonly #o: TailSegmentOptions
  readonly #chunks: (Chunk & { read(): Promise<Buffer | undefined> })[] = []
  readonly #aborted: AbortedTransaction[] = []
  readonly #epochs: EpochEntry[]
  #baseOffset: Offset
  #endOffset: Offset
  #object = 0
  #position = 0

  constructor(o: TailSegmentOptions) {
    this.#o = o
    this.#epochs = [...(o.previous?.epochs ?? [])]
    this.#baseOffset = o.from
    this.#endOffset = o.from
  }

  get isEmpty(): boolean {
    return this.#chunks.length === 0
  }

  add(piece: Buffer, readAgain: () => Promise<Buffer | null>): void {
    const start = [...batchesOf(piece)].find(at => lastOffset(piece, at) >= this.#endOffset)
    if (start === undefined) return
    const bytes = piece.subarray(start)
    // The log start may lie inside the first batch.
    this.#baseOffset = Math.min(this.#baseOffset, baseOffset(bytes, 0))
    let newest = NO_TIMESTAMP
    for (const at of batchesOf(bytes)) {
      const aborted = this.#o.producers.update(bytes, at)
      if (aborted !== null) this.#aborted.push(aborted)
      const epoch = partitionLeaderEpoch(bytes, at)
      if (epoch > this.#lastEpoch) this.#epochs.push({ epoch, startOffset: baseOffset(bytes, at) })
      newest = Math.max(newest, maxTimestamp(bytes, at))
      this.#endOffset = lastOffset(bytes, at) + 1
    }
    if (this.#position >= OBJECT_BYTES) {
      this.#object++
      this.#position = 0
    }
    const read = readerOf(this.#object === 0 ? piece : null, readAgain, start)
    this.#chunks.push({ ...this.#extentOf(bytes), endOffset: this.#endOffset, maxTimestamp: newest, read })
    this.#position += bytes.length
  }

  /** The markers of open transactions may be among the lost offsets. Their records must not join later transactions. */
  skipTo(offset: Offset): void {
    const { producers, of } = this.#o
    if (offset <= this.#endOffset) return
    if (producers.inTransactions.length > offset - this.#endOffset) {
      const what = `${of.topic}-${of.partition}: the snapshots lack the outcome of transactions before offset ${offset}`
      throw new MoldauError('ERR_REQUEST_FAILED', `${what}; restore the snapshots one by one, with --at and --as`)
    }
    this.endTransactions(this.#lastEpoch)
  }

  /** A transaction with records in the previous segment had ended, and that segment knows how. The others abort. */
  endTransactions(epoch: LeaderEpoch): void {
    const { producers, previous, from, takenMs } = this.#o
    const markers = producers.inTransactions.map((producer, index) => {
      const hasEnded = previous !== null && producer.currentTxnFirstOffset < from
      const commits =
        hasEnded && !previous.aborted.some(each => each.producerId === producer.producerId && each.lastOffset >= from)
      const marker = buildMarker({ ...producer, commits }, takenMs)
      setBaseOffset(marker, 0, this.#endOffset + index)
      setPartitionLeaderEpoch(marker, 0, Math.max(this.#lastEpoch, epoch))
      return marker
    })
    const bytes = Buffer.concat(markers)
    this.add(bytes, async () => bytes)
  }

  async write(): Promise<SegmentIndex> {
    const { store, folder, takenMs, of } = this.#o
    const chunks = this.#chunks.map(({ read: _, ...chunk }) => chunk)
    const newest = chunks.reduce((max, each) => Math.max(max, each.maxTimestamp), NO_TIMESTAMP)
    const segment: RemoteSegment = {
      ...this.#o.name,
      baseOffset: this.#baseOffset,
      endOffset: this.#endOffset,
      maxTimestamp: newest < 0 ? takenMs : newest,
      sizeInBytes: chunks.reduce((sum, each) => sum + each.length, 0),
      objects: this.#object + 1
    }
    const snapshot = this.#o.producers.snapshot()
    for (let object = 0; object < segment.objects; object++) {
      const key = dataKey(folder, segment, object)
      const pieces: Buffer[] = []
      for (const chunk of this.#chunks.filter(each => each.object === object)) {
        const bytes = await chunk.read()
        if (bytes === undefined) throw damaged(store, key, 'cannot be written, because a pack was lost meanwhile')
        pieces.push(bytes)
      }
      await store.put(key, object === this.#object ? [...pieces, snapshot] : pieces)
    }
    const history = { aborted: this.#aborted, epochs: this.#epochs }
    const index = { ...of, segment, uploadedMs: takenMs, chunks, ...history, producers: this.#extentOf(snapshot) }
    await store.put(indexKey(folder, segment), encodeDocument(INDEX, index))
    return index
  }

  get #lastEpoch(): LeaderEpoch {
    return this.#epochs.at(-1)?.epoch ?? -1
  }

  #extentOf(bytes: Buffer) {
    return { object: this.#object, position: this.#position, length: bytes.length, crc32c: crc32c(bytes) }
  }
}

/** Not a closure of `add`, which would keep every piece in memory. */
function readerOf(kept: Buffer | null, readAgain: () => Promise<Buffer | null>, start: number) {
  return async (): Promise<Buffer | undefined> => (kept ?? (await readAgain()))?.subarray(start)
}
