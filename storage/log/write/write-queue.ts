// The batches of a log that have their offsets but are not written yet. An empty queue refers to no other object. With
// many partitions, each object that an append touches is a miss in the processor's cache, unless the object is new.
import assert from 'node:assert/strict'
import { Holds, memoryPool } from '../../../protocol/memory-pool.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Segment } from '../segments/segment.ts'

/** Queued batches that are contiguous in one segment file, and are written with one `writev`. */
export interface Run {
  readonly segment: Segment
  readonly position: number
  readonly buffers: Buffer[]
  sizeInBytes: number
  /** The offset after the last record. */
  end: Offset
  /** Prevents the memory of the batches from being reused before they are written. */
  readonly holds: Holds
  next: Run | null
}

export class WriteQueue {
  #first: Run | null = null
  #last: Run | null = null

  get first(): Run | null {
    return this.#first
  }

  get isEmpty(): boolean {
    return this.#first === null
  }

  add(segment: Segment, position: number, batch: Buffer, end: Offset): void {
    let run = this.#last
    if (run?.segment === segment) {
      assert(run.position + run.sizeInBytes === position)
      run.buffers.push(batch)
      run.sizeInBytes += batch.length
      run.end = end
    } else {
      run = { segment, position, buffers: [batch], sizeInBytes: batch.length, end, holds: new Holds(), next: null }
      if (this.#last === null) this.#first = run
      else this.#last.next = run
      this.#last = run
    }
    memoryPool.hold(batch, run.holds)
  }

  /** Removes the first run, if there is one. */
  shift(): void {
    const run = this.#first
    if (run === null) return
    this.#first = run.next
    if (run.next === null) this.#last = null
    run.holds.letGo()
  }

  clear(): void {
    while (this.#first !== null) this.shift()
  }
}
