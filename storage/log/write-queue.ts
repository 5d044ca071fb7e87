// The batches of a log that have their offsets but are not written yet.
import assert from 'node:assert/strict'
import { Holds, memoryPool } from '../../protocol/memory-pool.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Segment } from './segment.ts'

/** Queued batches that are contiguous in one segment file, and are written with one `writev`. */
export interface Run {
  readonly segment: Segment
  readonly position: number
  readonly buffers: Buffer[]
  sizeInBytes: number
  /** The offset after the last record. */
  end: Offset
}

export class WriteQueue {
  #runs: Run[] = []
  /** Prevents the memory of queued batches from being reused before they are written. */
  readonly #holds = new Holds()

  get first(): Run | undefined {
    return this.#runs[0]
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0
  }

  add(segment: Segment, position: number, batch: Buffer, end: Offset): void {
    const last = this.#runs.at(-1)
    if (last && last.segment === segment) {
      assert.equal(last.position + last.sizeInBytes, position)
      last.buffers.push(batch)
      last.sizeInBytes += batch.length
      last.end = end
    } else this.#runs.push({ segment, position, buffers: [batch], sizeInBytes: batch.length, end })
    memoryPool.hold(batch, this.#holds)
  }

  /** Removes the first run, which has been written. */
  shift(): void {
    this.#runs.shift()
    if (this.#runs.length === 0) this.#holds.letGo()
  }

  clear(): void {
    this.#runs = []
    this.#holds.letGo()
  }
}
