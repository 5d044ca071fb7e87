// The leader epochs of the records that were fetched from one partition.

interface Run {
  readonly epoch: number
  readonly fromOffset: number
  endOffset: number
}

const MAX_RUNS = 64

export class EpochHistory {
  /** In ascending order. */
  readonly #runs: Run[] = []

  /** Replaces what was known from `fromOffset` on. */
  note(epoch: number, fromOffset: number, endOffset: number): void {
    const runs = this.#runs
    while (runs.length > 0 && runs.at(-1)!.fromOffset >= fromOffset) runs.pop()
    const last = runs.at(-1)
    if (last !== undefined) last.endOffset = Math.min(last.endOffset, fromOffset)
    if (last?.epoch === epoch && last.endOffset === fromOffset) last.endOffset = endOffset
    else if (runs.push({ epoch, fromOffset, endOffset }) > MAX_RUNS) runs.shift()
  }

  /** The epoch of the record before `offset`, or -1. */
  before(offset: number): number {
    return this.#runs.findLast(each => each.fromOffset < offset && offset <= each.endOffset)?.epoch ?? -1
  }

  clear(): void {
    this.#runs.length = 0
  }
}
