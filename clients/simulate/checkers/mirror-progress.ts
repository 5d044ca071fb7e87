// Checks that a copy which is behind gets further while nothing is in its way.
import type { Offset } from '../../../protocol/types.ts'
import { demand } from '../world/violation.ts'
import { type MirroredTopics, type Topic, WHOLE_TOPICS } from './mirrored-topics.ts'

/** Enough for a fetch that times out, and then for several bulky batches under a rate. */
const STALL_MS = 90_000

export class MirrorProgress {
  readonly #copies: MirroredTopics
  readonly #last = new Map<Topic, { readonly end: Offset; readonly atMs: number }>()

  constructor(copies: MirroredTopics) {
    this.#copies = copies
  }

  look(nowMs: number, isHindered: boolean): void {
    const copies = this.#copies
    for (const topic of WHOLE_TOPICS) {
      const end = copies.endOf(topic)
      const last = this.#last.get(topic)
      if (isHindered || last?.end !== end || end >= copies.sourceEndOf(topic) || copies.promoted.has(topic))
        this.#last.set(topic, { end, atMs: nowMs })
      else
        demand(
          nowMs - last.atMs < STALL_MS,
          'mirror-advances',
          () => `${topic} has stayed at offset ${end} of ${copies.sourceEndOf(topic)} for ${STALL_MS / 1000} s`
        )
    }
  }
}
