// Counts the records of the metadata log and the time until their commit, for /metrics.
import type { Offset } from '../../protocol/types.ts'

export class QuorumCounts {
  appendedRecords = 0
  fetchedRecords = 0
  /** The batches that this node has appended and committed as the leader, and the sum of their times. */
  commits = 0
  commitMs = 0
  readonly #open: { readonly endOffset: Offset; readonly atMs: number }[] = []

  appended(baseOffset: Offset, endOffset: Offset, atMs: number): void {
    this.appendedRecords += endOffset - baseOffset
    this.#open.push({ endOffset, atMs })
  }

  committed(upto: Offset, nowMs: number): void {
    const length = this.#open.findIndex(each => each.endOffset > upto)
    for (const { atMs } of this.#open.splice(0, length < 0 ? this.#open.length : length)) {
      this.commits++
      this.commitMs += nowMs - atMs
    }
  }

  /** The next leader may put other records at these offsets. */
  resigned(): void {
    this.#open.length = 0
  }
}
