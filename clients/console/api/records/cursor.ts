// The cursors with which a page asks for more records. That of a search has the order, the block size, the offset ranges
// that remain and the topic id: `newest:256:0@10-20,3@0-7:ID`. If the first range ends in `~SINCE~BEFORE`, these times apply
// to all. That of a live view has the times of its first and its last read, an offset with a leader epoch or a time for
// each partition, and the topic id: `live:1797000000000:1798000000000:0@20e4,3~1797000000000:ID`.
import { MoldauError } from '../../../../protocol/failure.ts'
import type { LeaderEpoch, TimestampMs } from '../../../../protocol/types.ts'
import type { Place } from '../../../operations/ranges.ts'
import type { Order, Range } from './search.ts'

export interface Position {
  readonly order: Order
  /** How many offsets of a partition are read at once. */
  readonly block: number
  readonly ranges: readonly Range[]
  readonly topicId?: string | undefined
}

export type LivePosition = Extract<Place, { kind: 'offset' | 'time' }> & { readonly epoch?: LeaderEpoch | undefined }

interface LiveCursor {
  /** What `now` means in the view's filters. */
  readonly beganMs: TimestampMs
  readonly readMs: TimestampMs
  /** By partition. */
  readonly positions: ReadonlyMap<number, LivePosition>
  readonly topicId: string
}

const RANGE = /^(\d{1,9})@(\d{1,15})-(\d{1,15})(?:~(-?\d{1,16}|-Infinity)~(-?\d{1,16}|Infinity))?$/

export function cursorText({ order, block, ranges, topicId }: Position): string {
  const texts = ranges.map((each, at) => rangeText(at === 0 ? each : { ...each, times: undefined }))
  return `${order}:${block}:${texts.join(',')}${topicId === undefined ? '' : `:${topicId}`}`
}

/** Throws ERR_USAGE if the text was not produced by `cursorText`. */
export function parseCursor(text: string): Position {
  const refuse = (): never => {
    throw new MoldauError('ERR_USAGE', 'invalid cursor; use the cursor of a previous response')
  }
  const [, order, block, parts = '', topicId] =
    /^(newest|oldest):([1-9]\d{0,5}):([^:]*)(?::(.+))?$/.exec(text) ?? refuse()
  const ranges = parts.split(',').map(part => (RANGE.test(part) ? parseRange(part) : refuse()))
  return { order: order as Order, block: Number(block), ranges, topicId }
}

export function liveCursorText({ beganMs, readMs, positions, topicId }: LiveCursor): string {
  const texts = Array.from(positions, ([partition, each]) =>
    each.kind === 'offset' ? `${partition}@${each.offset}e${each.epoch ?? ''}` : `${partition}~${each.timestamp}`
  )
  return `live:${beganMs}:${readMs}:${texts.join(',')}:${topicId}`
}

/** Null if the text was not produced by `liveCursorText`. */
export function parseLiveCursor(text: string): LiveCursor | null {
  const [, beganMs, readMs, parts = '', topicId] = /^live:(\d{1,15}):(\d{1,15}):([^:]+):(.+)$/.exec(text) ?? []
  if (topicId === undefined) return null
  const positions = new Map<number, LivePosition>()
  for (const part of parts.split(',')) {
    const [, partition, sign, digits, epoch] = /^(\d{1,9})([@~])(\d{1,15})(?:e(\d{0,9}))?$/.exec(part) ?? []
    if (partition === undefined) return null
    const at = Number(digits)
    positions.set(
      Number(partition),
      sign === '@'
        ? { kind: 'offset', offset: at, epoch: epoch ? Number(epoch) : undefined }
        : { kind: 'time', timestamp: at }
    )
  }
  return { beganMs: Number(beganMs), readMs: Number(readMs), positions, topicId }
}

export function rangeText({ partition, from, to, times }: Range): string {
  return `${partition}@${from}-${to}${times ? `~${times.since}~${times.before}` : ''}`
}

/** Throws ERR_USAGE. */
export function parseRange(text: string): Range {
  const [, partition, from, to, since, before] = RANGE.exec(text) ?? []
  if (partition === undefined)
    throw new MoldauError('ERR_USAGE', 'invalid range; write PARTITION@FROM-TO, as in 0@10-20')
  const range = { partition: Number(partition), from: Number(from), to: Number(to) }
  return since === undefined ? range : { ...range, times: { since: Number(since), before: Number(before) } }
}
