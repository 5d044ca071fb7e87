// The start offset of each leader epoch of a log. The leader uses these offsets to find the point at which a follower
// has to truncate its log, and to fence consumers with an old epoch (KIP-101, KIP-279, KIP-320). Epochs and start
// offsets both increase. The text form is Kafka's file leader-epoch-checkpoint.
import { MoldauError } from '../../../protocol/failure.ts'
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import { linesOf } from '../../files/text-lines.ts'

export interface EpochEntry {
  readonly epoch: LeaderEpoch
  readonly startOffset: Offset
}

export interface EpochEnd {
  readonly leaderEpoch: LeaderEpoch
  readonly endOffset: Offset
}

/** The result for an unknown epoch. The values are UNDEFINED_EPOCH and UNDEFINED_EPOCH_OFFSET of Kafka's protocol. */
export const UNDEFINED_EPOCH_END: EpochEnd = { leaderEpoch: -1, endOffset: -1 }

const VERSION = '0'

export class LeaderEpochs {
  /** Sorted by epoch. This is also the order of the start offsets. */
  #entries: EpochEntry[] = []

  /** Throws ERR_MALFORMED if the text is not a valid leader-epoch-checkpoint. The entries can then be rebuilt from the
   *  log's batches. */
  static parse(text: string): LeaderEpochs {
    const lines = linesOf(text)
    const malformed = (line: number): MoldauError =>
      new MoldauError('ERR_MALFORMED', `leader-epoch-checkpoint: line ${line + 1} cannot be read`)
    if (lines[0] !== VERSION) throw malformed(0)
    const count = Number(lines[1])
    if (!/^\d+$/.test(lines[1] ?? '') || lines.length < count + 2) throw malformed(1)
    if (lines.slice(count + 2).some(line => line !== '')) throw malformed(count + 2)
    const epochs = new LeaderEpochs()
    for (let i = 0; i < count; i++) {
      const [, epoch, startOffset] = /^(\d{1,10}) (\d{1,16})$/.exec(lines[i + 2]!) ?? []
      if (epoch === undefined) throw malformed(i + 2)
      epochs.assign(Number(epoch), Number(startOffset))
    }
    return epochs
  }

  format(): string {
    const lines = this.#entries.map(({ epoch, startOffset }) => `${epoch} ${startOffset}\n`)
    return `${VERSION}\n${lines.length}\n${lines.join('')}`
  }

  get entries(): readonly EpochEntry[] {
    return this.#entries
  }

  get latest(): EpochEntry | undefined {
    return this.#entries[this.#entries.length - 1]
  }

  /** Records the start offset of an epoch, and returns true if the entries changed. Existing entries that conflict with
   *  the new one are removed, because their batches were truncated. The epoch -1 of very old batches is ignored. */
  assign(epoch: LeaderEpoch, startOffset: Offset): boolean {
    const latest = this.latest
    if (epoch < 0 || (latest?.epoch === epoch && startOffset >= latest.startOffset)) return false
    while (this.latest !== undefined && (this.latest.epoch >= epoch || this.latest.startOffset >= startOffset)) {
      this.#entries.pop()
    }
    this.#entries.push({ epoch, startOffset })
    return true
  }

  /** Returns the largest known epoch that is not above `epoch`, and the offset where it ends: the start of the next
   *  epoch, or the log end offset (LeaderEpochFileCache.endOffsetFor). */
  endOffsetFor(epoch: LeaderEpoch, logEndOffset: Offset): EpochEnd {
    const above = this.#entries.findIndex(entry => entry.epoch > epoch)
    if (epoch < 0) return UNDEFINED_EPOCH_END
    if (above === -1) {
      const isLatest = this.latest?.epoch === epoch
      return isLatest ? { leaderEpoch: epoch, endOffset: logEndOffset } : UNDEFINED_EPOCH_END
    }
    const endOffset = this.#entries[above]!.startOffset
    return { leaderEpoch: this.#entries[above - 1]?.epoch ?? epoch, endOffset }
  }

  /** The epoch in which the batch at `offset` was written. */
  epochForOffset(offset: Offset): LeaderEpoch | undefined {
    return this.#entries.findLast(entry => entry.startOffset <= offset)?.epoch
  }

  /** Replaces what is known about the offsets below `upto` by `entries`. */
  replaceBelow(upto: Offset, entries: readonly EpochEntry[]): void {
    this.truncateFromStart(upto)
    const later = this.#entries
    this.#entries = entries.filter(entry => entry.startOffset < upto)
    // Compaction may have hidden from this log that a later epoch had begun.
    const lastEpoch = this.latest?.epoch ?? -1
    for (const { epoch, startOffset } of later) if (epoch > lastEpoch) this.assign(epoch, startOffset)
  }

  /** Records that the offsets from `from` to `upto` have this epoch, and drops what contradicts that. */
  correct(epoch: LeaderEpoch, from: Offset, upto: Offset): void {
    const next = { epoch: this.epochForOffset(upto) ?? epoch, startOffset: upto }
    const later = [next, ...this.#entries.filter(entry => entry.startOffset > upto)]
    this.#entries = this.#entries.filter(entry => entry.startOffset < from && entry.epoch <= epoch)
    this.assign(epoch, from)
    for (const entry of later) if (entry.epoch > epoch) this.assign(entry.epoch, entry.startOffset)
  }

  /** Removes entries at or beyond the new log end. Returns true if there were any. */
  truncateFromEnd(endOffset: Offset): boolean {
    const before = this.#entries.length
    while (this.latest !== undefined && this.latest.startOffset >= endOffset) this.#entries.pop()
    return this.#entries.length < before
  }

  /** Removes the epochs that end before the new log start. The first remaining epoch then starts at the new log start.
   *  Returns true if anything changed. */
  truncateFromStart(startOffset: Offset): boolean {
    const last = this.#entries.findLastIndex(entry => entry.startOffset <= startOffset)
    const entry = this.#entries[last]
    if (entry === undefined || (last === 0 && entry.startOffset === startOffset)) return false
    this.#entries.splice(0, last + 1, { epoch: entry.epoch, startOffset })
    return true
  }
}
