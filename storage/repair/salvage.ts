// Finds the valid batches of a file that may be damaged in any way, or that has other data between its batches.
import {
  BATCH_HEADER_BYTES,
  lastOffsetDelta,
  MAGIC,
  magic,
  recordCount,
  sizeInBytes
} from '../../protocol/records/batch.ts'
import type { Files } from '../files/files.ts'
import { possibleBatches } from '../log/state/quarantine.ts'
import { isValidBatch } from '../log/state/walk.ts'

export interface ByteSource {
  readonly size: number
  /** Returns some of the bytes from `position` on; none only at the end of the file. */
  read(position: number): Promise<Buffer>
}

export interface Piece {
  readonly position: number
  readonly length: number
  /** Null for bytes that are no valid batch. */
  readonly batch: Buffer | null
}

const CHUNK_BYTES = 1024 * 1024
const SEARCH_BYTES = 64 * 1024
/** Bounds the memory that a damaged length can claim. Above the default of socket.request.max.bytes. */
const BATCH_BYTES_MAX = 128 * 1024 * 1024

export async function* salvage(source: ByteSource, from = 0): AsyncGenerator<Piece> {
  const reader = new BatchReader(source)
  for (let position = from; position < source.size;) {
    const batch = await reader.batchAt(position)
    const length = batch?.length ?? (await reader.nextBatchAfter(position)) - position
    yield { position, length, batch }
    position += length
  }
}

class BatchReader {
  readonly #source: ByteSource
  #buffer: Buffer = Buffer.alloc(0)
  #start = 0

  constructor(source: ByteSource) {
    this.#source = source
  }

  async batchAt(position: number): Promise<Buffer | null> {
    const length = await this.#lengthAt(position)
    if (length === null) return null
    const bytes = await this.#bytes(position, length)
    return bytes.length === length && isValidBatch(bytes, 0) ? bytes : null
  }

  /** Returns the size of the file if no batch follows. */
  async nextBatchAfter(damaged: number): Promise<number> {
    const { size } = this.#source
    // The stated length is tried first, because a search could find a batch within the value of a record.
    const end = damaged + ((await this.#lengthAt(damaged)) ?? 0)
    if (end === size || (await this.batchAt(end)) !== null) return end
    for (let position = damaged + 1; position < size; position += SEARCH_BYTES) {
      const slice = await this.#bytes(position, SEARCH_BYTES + BATCH_HEADER_BYTES)
      for (const at of possibleBatches(slice, Number.MAX_SAFE_INTEGER)) {
        if ((await this.batchAt(position + at)) !== null) return position + at
      }
    }
    return size
  }

  async #lengthAt(position: number): Promise<number | null> {
    const header = await this.#bytes(position, BATCH_HEADER_BYTES)
    if (header.length < BATCH_HEADER_BYTES || magic(header, 0) !== MAGIC) return null
    // These two checks spare most checksums of bytes that only resemble a header.
    const count = recordCount(header, 0)
    if (count < 0 || count > lastOffsetDelta(header, 0) + 1) return null
    const length = sizeInBytes(header, 0)
    const lengthMax = Math.min(BATCH_BYTES_MAX, this.#source.size - position)
    return length >= BATCH_HEADER_BYTES && length <= lengthMax ? length : null
  }

  async #bytes(position: number, length: number): Promise<Buffer> {
    const upto = Math.min(position + length, this.#source.size)
    if (position < this.#start || upto > this.#start + this.#buffer.length) {
      const parts: Buffer[] = []
      for (let end = position; end < upto;) {
        const part = await this.#source.read(end)
        if (part.length === 0) break
        parts.push(part)
        end += part.length
      }
      this.#buffer = Buffer.concat(parts)
      this.#start = position
    }
    return this.#buffer.subarray(position - this.#start, upto - this.#start)
  }
}

/** The `read` of a ByteSource for a local file. */
export async function readChunk(files: Files, file: string, position: number): Promise<Buffer> {
  const fd = files.open(file, 'read')
  try {
    const buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES)
    return buffer.subarray(0, await files.read(fd, buffer, position))
  } finally {
    files.close(fd)
  }
}
