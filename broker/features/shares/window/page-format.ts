// The encoding of the pages in which a large window is stored. A page has a type byte, and then either ranges or parked
// keys. A range takes 3 to 8 bytes, because offsets and times are relative to the previous range.
import { Cursor, malformed } from '../../../../protocol/cursor.ts'
import { Sink } from '../../../../protocol/sink.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { BLOCKED, NEVER, type Range, type StoredStatus, storedStatusOf, waiting } from './status.ts'

/** A key is kept as Latin-1 text. A longer one is cut off here, and followed by the first half of its SHA-256. */
export const KEPT_KEY_BYTES = 48
const RANGES = 1
const PARKED_KEYS = 2
/** The index is stored. */
const STATES = ['waiting', 'blocked', 'header', 'backoff', 'worker', 'rejected', 'exhausted'] as const
const STATE_CODES = 8
const PAGE_BYTES_MAX = 8192

/** Every record with this key from `first` to `last` is unfinished, although it is in no range of the window. */
export interface ParkedKey {
  readonly key: string
  first: Offset
  last: Offset
  /** Too high if compaction has removed some of the records. */
  count: number
}

let shared: Sink | undefined

/** The result owns its memory, because it may be kept for days. */
function encode(type: number, write: (sink: Sink) => void): Buffer {
  shared ??= new Sink()
  if (shared.limit - shared.position < PAGE_BYTES_MAX) shared.renew()
  shared.begin()
  shared.i8(type)
  write(shared)
  return Buffer.from(new Uint8Array(shared.finish()[0]!).buffer)
}

export function encodeRanges(ranges: readonly Range[]): Buffer {
  return encode(RANGES, sink => {
    let offset = 0
    let timeMs = 0
    for (const { first, last, status: current } of ranges) {
      const status = storedStatusOf(current)
      if (status === null) continue
      sink.varlong(first - offset)
      sink.varlong(last === NEVER ? -1 : last - first)
      sink.uvarint(status.deliveryCount * STATE_CODES + STATES.indexOf('cause' in status ? status.cause : status.kind))
      if (status.deliveryCount > 0) sink.varlong('deliverySize' in status ? status.deliverySize : 0)
      if (status.kind === 'delayed') {
        sink.varlong(Math.ceil(status.notBeforeMs) - timeMs)
        timeMs = Math.ceil(status.notBeforeMs)
      }
      offset = last + 1
    }
  })
}

export function encodeParkedKeys(keys: Iterable<ParkedKey>): Buffer {
  return encode(PARKED_KEYS, sink => {
    for (const { key, first, last, count } of keys) {
      sink.uvarint(key.length)
      sink.raw(Buffer.from(key, 'latin1'))
      sink.varlong(first)
      sink.varlong(last - first)
      sink.varlong(count)
    }
  })
}

/** Throws ERR_MALFORMED for a page that this version cannot read. */
export function decodePage(content: Buffer): { ranges: Range<StoredStatus>[]; parkedKeys: ParkedKey[] } {
  const cursor = new Cursor(content)
  const type = cursor.i8()
  if (type === RANGES) return { ranges: readRanges(cursor), parkedKeys: [] }
  if (type === PARKED_KEYS) return { ranges: [], parkedKeys: readParkedKeys(cursor) }
  throw malformed(`the page type ${type}`, 0)
}

function readRanges(cursor: Cursor): Range<StoredStatus>[] {
  const ranges: Range<StoredStatus>[] = []
  let timeMs = 0
  const readStatus = (): StoredStatus => {
    const code = cursor.uvarint()
    const cause = STATES[code % STATE_CODES]
    const deliveryCount = Math.floor(code / STATE_CODES)
    const deliverySize = deliveryCount > 0 ? cursor.varlong() : 0
    if (cause === undefined) throw malformed(`the state ${code}`, cursor.position)
    if (cause === 'blocked') return BLOCKED
    if (cause === 'waiting') return waiting(deliveryCount, deliverySize)
    if (cause === 'rejected' || cause === 'exhausted') return { kind: 'archiving', deliveryCount, cause }
    timeMs += cursor.varlong()
    return { kind: 'delayed', deliveryCount, deliverySize, cause, notBeforeMs: timeMs, bytes: 0 }
  }
  for (let offset = 0; cursor.remaining > 0;) {
    const first = offset + cursor.varlong()
    const distance = cursor.varlong()
    const last = distance < 0 ? NEVER : first + distance
    ranges.push({ first, last, status: readStatus() })
    offset = last + 1
  }
  return ranges
}

function readParkedKeys(cursor: Cursor): ParkedKey[] {
  const keys: ParkedKey[] = []
  while (cursor.remaining > 0) {
    const key = cursor.take(cursor.uvarint()).toString('latin1')
    const first = cursor.varlong()
    keys.push({ key, first, last: first + cursor.varlong(), count: cursor.varlong() })
  }
  return keys
}
