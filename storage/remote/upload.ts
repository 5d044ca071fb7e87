// Copies a range of a log to the object store as one remote segment. The data objects are written first and the index
// last, so a segment with an index is whole.
import assert from 'node:assert/strict'
import type { RemoteSegment } from '../../protocol/cluster/remote-log.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { NO_TIMESTAMP } from '../../protocol/records/batch.ts'
import { boundsOfAll } from '../../protocol/records/time-bounds.ts'
import type { Uuid } from '../../protocol/types.ts'
import { abortedBetween } from '../log/read/committed-read.ts'
import { DataObjects, type DataOptions } from './data-objects.ts'
import { encodeDocument } from './documents.ts'
import { indexKey } from './keys.ts'
import { type Chunk, type Extent, INDEX, type SegmentIndex } from './segment-index.ts'
import { UploadedProducers } from './uploaded-producers.ts'

export interface UploadOptions extends DataOptions {
  readonly topicId: Uuid
  /** The producer snapshot at the base offset. If null, it is worked out from the local log. */
  readonly producers: Buffer | null
}

export interface Uploaded {
  readonly segment: RemoteSegment
  /** The epoch of the last record. */
  readonly lastEpoch: number
  /** The producer snapshot at the end offset. */
  readonly producers: Buffer
}

export class SegmentUpload {
  readonly options: UploadOptions
  readonly #truncations: number
  readonly #history: Pick<SegmentIndex, 'aborted' | 'epochs'>
  #objects: DataObjects | null = null
  /** Kept, because a key may be written again only with the same bytes. */
  #index: SegmentIndex | null = null

  constructor(options: UploadOptions) {
    const { log, name } = options
    const { state } = log
    assert(name.baseOffset < name.endOffset && name.endOffset <= log.logEndOffset)
    this.options = options
    this.#truncations = state.truncation.count
    this.#history = {
      aborted: abortedBetween(state, name.baseOffset, name.endOffset),
      epochs: log.epochs.entries.filter(each => each.startOffset < name.endOffset)
    }
  }

  /** If this rejects, no request is under way, but some objects may exist. After ERR_REMOTE_STORE or a success it may be
   *  called again, and then sends only the data objects that are missing. */
  async run(): Promise<Uploaded> {
    const { store, folder, log, name, producers } = this.options
    this.#objects ??= new DataObjects(this.options, await UploadedProducers.at(log, name.baseOffset, producers))
    const { snapshot, extent } = await this.#objects.writeAll()
    const { truncation } = log.state
    if (truncation.isRunning || truncation.count !== this.#truncations)
      throw new MoldauError('ERR_NOT_LEADER', `${log.name} was truncated during an upload`)
    this.#index ??= this.#indexOf(this.#objects.chunks, extent)
    const { segment, epochs } = this.#index
    await store.put(indexKey(folder, segment), encodeDocument(INDEX, this.#index))
    return { segment, lastEpoch: epochs.at(-1)?.epoch ?? -1, producers: snapshot }
  }

  #indexOf(chunks: readonly Chunk[], producers: Extent): SegmentIndex {
    const { log, name, topicId } = this.options
    const uploadedMs = log.state.options.clock.nowMs()
    const newest = chunks.reduce((max, each) => Math.max(max, each.maxTimestamp), NO_TIMESTAMP)
    const segment: RemoteSegment = {
      ...name,
      maxTimestamp: newest < 0 ? Math.floor(uploadedMs) : newest,
      ...(log.config.tiering && boundsOfAll(chunks)),
      sizeInBytes: chunks.reduce((sum, each) => sum + each.length, 0),
      objects: producers.object + 1
    }
    return {
      ...log.topicPartition,
      topicId,
      segment,
      uploadedMs,
      compacts: log.config.compacts,
      chunks,
      ...this.#history,
      producers
    }
  }
}
