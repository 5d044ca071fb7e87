// Remembers which parts of a segment file the page cache had a moment ago. Asking the system takes three calls, so each
// question also covers the bytes that the consumer will read next. If the system evicts a page within that moment,
// sendfile blocks the event loop while it reads the page from the disk; the bytes are correct in any case.
import type { Segment } from './segment.ts'
import type { LogState } from './state.ts'

const AHEAD_BYTES = 16 * 1024 * 1024
const VALID_MS = 500
/** For each segment. One consumer needs one range. */
const RANGES_MAX = 16

interface Range {
  readonly position: number
  readonly end: number
  readonly untilMs: number
}

const rangesOf = new WeakMap<Segment, Range[]>()

export function isInPageCache({ options }: LogState, segment: Segment, position: number, bytes: number): boolean {
  const nowMs = options.clock.monotonicMs()
  const ranges = rangesOf.get(segment) ?? []
  if (ranges.some(each => each.position <= position && position + bytes <= each.end && nowMs < each.untilMs))
    return true
  const asked = Math.min(bytes + AHEAD_BYTES, segment.writtenBytes - position)
  const cached = options.files.sendfile?.cachedBytes(options.openFiles.use(segment.file), position, asked) ?? 0
  if (cached < bytes) return false
  rangesOf.set(segment, [
    { position, end: position + cached, untilMs: nowMs + VALID_MS },
    ...ranges.slice(0, RANGES_MAX - 1)
  ])
  return true
}
