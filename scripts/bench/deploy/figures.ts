// Computes pauses and errors from the handler calls of all members.

export interface Call {
  readonly pid: number
  readonly partition: number
  readonly offset: number
  readonly startMs: number
  readonly endMs: number
}

export interface Figures {
  /** The longest time between two calls for a partition, in the same member and in different members. */
  stayingMs: number
  movingMs: number
  repeated: number
  /** Calls that began during another call for their partition. */
  overlapping: number
  skipped: number
}

/** Covers the calls that began at `fromMs` or later. */
export function figuresOf(partitions: readonly Call[][], fromMs: number): Figures {
  const figures = { stayingMs: 0, movingMs: 0, repeated: 0, overlapping: 0, skipped: 0 }
  for (const all of partitions) {
    const calls = all.filter(each => each.startMs >= fromMs).sort((a, b) => a.startMs - b.startMs)
    const offsets = new Set(calls.map(each => each.offset))
    figures.repeated += calls.length - offsets.size
    figures.skipped += Math.max(...offsets) - Math.min(...offsets) + 1 - offsets.size
    let lastToEnd = calls[0]!
    for (const call of calls.slice(1)) {
      const kind = call.pid === lastToEnd.pid ? 'stayingMs' : 'movingMs'
      figures[kind] = Math.max(figures[kind], call.startMs - lastToEnd.endMs)
      if (call.startMs < lastToEnd.endMs) figures.overlapping++
      if (call.endMs > lastToEnd.endMs) lastToEnd = call
    }
  }
  return figures
}
