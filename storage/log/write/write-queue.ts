// The batches of a log that have their offsets but are not written yet. An empty queue refers to no other object. With
// many partitions, each object that an append touches is a miss in the processor's cache, unless the object is new.
import assert from 'node:assert/strict'
import { Holds, memoryPool } from '../../../protocol/memory-pool.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { DiskSpace } from '../../files/disk-space.ts'
import type { Segment } from '../segments/segment.ts'

export type QueuedSpace = Partial<Pick<DiskSpace, 'beginWrite' | 'endWrite'>>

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
  /** Counts the batches until they are written. The log may have moved to another directory by then. */
  readonly space: QueuedSpace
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

  add(segment: Segment, position: number, batch: Buffer, end: Offset, space: QueuedSpace): void {
    let run = this.#last
    if (run?.segment === segment) {
      assert(run.position + run.sizeInBytes === position)
      run.buffers.push(batch)
      run.sizeInBytes += batch.length
      run.end = end
    } else {
      run = {
        segment,
        position,
        buffers: [batch],
        sizeInBytes: batch.length,
        end,
        holds: new Holds(),
        space,
        next: null
      }
      if (this.#last === null) this.#first = run
      else this.#last.next = run
      this.#last = run
    }
    run.space.beginWrite?.(batch.length)
    memoryPool.hold(batch, run.holds)
  }

  /** Removes the first run, if there is one. */
  shift(): void {
    const run = this.#first
    if (run === null) return
    this.#first = run.next
    if (run.next === null) this.#last = null
    run.space.endWrite?.(run.sizeInBytes)
    run.holds.letGo()
  }

  clear(): void {
    while (this.#first !== null) this.shift()
  }
}
