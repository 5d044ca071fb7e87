// The producer state of a log during recovery: loaded from a snapshot and updated by the batches after it.

import { baseOffset } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { encodeProducers, type ProducerFiles, type ProducerSnapshots } from '../producers/producer-snapshots.ts'
import { type ProducerOptions, ProducerStates } from '../producers/producers.ts'
import type { Segment } from '../segments/segment.ts'

export class RecoveredProducers {
  readonly #snapshots: ProducerSnapshots
  readonly #options: ProducerOptions
  #states: ProducerStates
  /** The producer state that replaces `#states` when recovery reaches `offset`. */
  #later: { readonly offset: Offset; readonly states: ProducerStates } | null = null
  /** Producer snapshots, each taken when recovery reached the base offset of a segment. */
  #atRoll: { readonly offset: Offset; readonly files: ProducerFiles }[] = []

  constructor(snapshots: ProducerSnapshots, options: ProducerOptions) {
    this.#snapshots = snapshots
    this.#options = options
    this.#states = this.#none()
  }

  #none(): ProducerStates {
    return new ProducerStates(this.#options)
  }

  get states(): ProducerStates {
    return this.#states
  }

  clear(): void {
    this.#states.release()
    this.#states = this.#none()
  }

  /** Loads the snapshot at `offset`. Deletes it and returns false if it cannot be read. */
  async load(offset: Offset): Promise<boolean> {
    const isLoaded = await this.#snapshots.load(offset, this.#states)
    if (!isLoaded) await this.#snapshots.delete(offset)
    return isLoaded
  }

  /** Called when recovery starts at `from` without a producer state, because the batches before `from` were deleted.
   *  Loads the first snapshot at or after `from`, which still knows the producers of the deleted batches. That snapshot
   *  is applied when recovery reaches its offset. */
  async loadLater(from: Offset): Promise<void> {
    for (const offset of this.#snapshots.offsets.filter(each => each >= from)) {
      const states = this.#none()
      if (!(await this.#snapshots.load(offset, states))) continue
      this.#later = { offset, states }
      return
    }
  }

  /** Called when recovery has found valid batches up to `offset`. */
  reach(offset: Offset): void {
    if (this.#later === null || offset < this.#later.offset) return
    this.#states.release()
    this.#states = this.#later.states
    this.#later = null
  }

  /** Called for each valid batch of `segment`. */
  update(segment: Segment, buffer: Buffer, at: number): void {
    this.reach(baseOffset(buffer, at))
    const aborted = this.#states.update(buffer, at)
    if (aborted !== null) segment.noteAborted(aborted)
  }

  segmentBegins(offset: Offset): void {
    this.reach(offset)
    this.#atRoll.push({ offset, files: encodeProducers(this.#states) })
  }

  async writeSnapshots(): Promise<void> {
    for (const { offset, files } of this.#atRoll) await this.#snapshots.write(offset, files, false)
  }
}
