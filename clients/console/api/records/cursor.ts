// The cursor with which a page asks for more records. It encodes the order, the block size and the offset ranges that
// remain to be searched: `newest:256:0@10-20,3@0-7`. If the first range ends in `~SINCE~BEFORE`, these times apply to all.
import { MoldauError } from '../../../../protocol/failure.ts'
import type { Order, Range } from './search.ts'

export interface Position {
  readonly order: Order
  /** How many offsets of a partition are read at once. */
  readonly block: number
  readonly ranges: readonly Range[]
}

const RANGE = /^(\d{1,9})@(\d{1,15})-(\d{1,15})(?:~(-?\d{1,16}|-Infinity)~(-?\d{1,16}|Infinity))?$/

export function cursorText({ order, block, ranges }: Position): string {
  const texts = ranges.map((each, at) => rangeText(at === 0 ? each : { ...each, times: undefined }))
  return `${order}:${block}:${texts.join(',')}`
}

/** Throws ERR_USAGE if the text was not produced by `cursorText`. */
export function parseCursor(text: string): Position {
  const refuse = (): never => {
    throw new MoldauError('ERR_USAGE', 'invalid cursor; use the cursor of a previous response')
  }
  const [, order, block, parts = ''] = /^(newest|oldest):(\d{1,6}):(.*)$/.exec(text) ?? refuse()
  const ranges = parts.split(',').map(part => (RANGE.test(part) ? parseRange(part) : refuse()))
  return { order: order as Order, block: Number(block), ranges }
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
