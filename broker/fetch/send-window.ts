// The records of one partition that a leader has sent in a continued fetch session, and that the follower has not yet
// reported as synced. Invariant: the synced end never passes what was sent.
import assert from 'node:assert/strict'
import type { Offset } from '../../protocol/types.ts'

/** Bounds the memory of a window whose follower gets tiny batches, and has a hung disk. */
const RESPONSES_MAX = 256

export class SendWindow {
  readonly #maxBytes: number
  readonly #unsynced: { readonly endOffset: Offset; readonly bytes: number }[] = []
  #bytes = 0
  #syncedEndOffset: Offset

  /** The follower has synced everything before `fetchOffset`. */
  constructor(fetchOffset: Offset, maxBytes: number) {
    this.#syncedEndOffset = fetchOffset
    this.#maxBytes = maxBytes
  }

  get syncedEndOffset(): Offset {
    return this.#syncedEndOffset
  }

  /** An empty window is never full, so that a batch of any size gets through. */
  get isFull(): boolean {
    return this.#unsynced.length >= RESPONSES_MAX || (this.#bytes > 0 && this.#bytes >= this.#maxBytes)
  }

  get #sentEndOffset(): Offset {
    return this.#unsynced.at(-1)?.endOffset ?? this.#syncedEndOffset
  }

  sent(endOffset: Offset, bytes: number): void {
    assert(endOffset > this.#sentEndOffset, 'records are sent once, in order')
    this.#unsynced.push({ endOffset, bytes })
    this.#bytes += bytes
  }

  /** Returns false for a report that is outdated, or that covers records which were not sent. */
  synced(endOffset: Offset): boolean {
    if (endOffset <= this.#syncedEndOffset || endOffset > this.#sentEndOffset) return false
    this.#syncedEndOffset = endOffset
    while (this.#unsynced.length > 0 && this.#unsynced[0]!.endOffset <= endOffset) {
      this.#bytes -= this.#unsynced.shift()!.bytes
    }
    return true
  }
}
