// Checks whether a range of a segment file is in the page cache, and remembers the result for VALID_MS. A query takes
// three system calls (mmap, mincore, munmap), so each query also covers the bytes that the consumer will read next. If
// the kernel evicts a page while the result is remembered, sendfile(2) blocks the event loop to read the page from
// disk, but still sends the correct bytes.
import type { Segment } from '../segments/segment.ts'
import type { LogState } from '../state/state.ts'

const AHEAD_BYTES = 16 * 1024 * 1024
const VALID_MS = 500
/** Maximum number of ranges remembered per segment. Each consumer of the segment needs one range. */
const RANGES_MAX = 16

interface Range {
  readonly position: number
  readonly end: number
  readonly untilMs: number
}

const rangesOf = new WeakMap<Segment, Range[]>()

export function isInPageCache({ options }: LogState, segment: Segment, position: number, bytes: number): boolean {
  const { sendfile } = options.files
  if (!sendfile) return false
  const nowMs = options.clock.monotonicMs()
  const ranges = rangesOf.get(segment) ?? []
  if (ranges.some(each => each.position <= position && position + bytes <= each.end && nowMs < each.untilMs))
    return true
  const asked = Math.min(bytes + AHEAD_BYTES, segment.writtenBytes - position)
  const cached = sendfile.cachedBytes(options.openFiles.use(segment.file), position, asked)
  if (cached < bytes) return false
  rangesOf.set(segment, [
    { position, end: position + cached, untilMs: nowMs + VALID_MS },
    ...ranges.slice(0, RANGES_MAX - 1)
  ])
  return true
}
