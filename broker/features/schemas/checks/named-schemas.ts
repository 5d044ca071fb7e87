// Finds the schemas that the records of a batch name. This runs on the broker's thread for every batch of a checked
// topic, so it makes no object for a record that names the same schema as the one before. It reads the forms of
// protocol/schema-formats/base/wire.ts, from records that have been validated.
import { guidText, ID_HEADERS, type Side } from '../../../../protocol/schema-formats/base/wire.ts'

export interface Named {
  readonly side: Side
  /** A number is an id, a string a guid. Null if the record names no schema. */
  readonly schemaId: number | string | null
  /** The first record that names this schema. */
  readonly index: number
}

export const NAMED_MAX = 1000
/** Of the records that name no schema, so many are reported. */
export const REPORTED_MAX = 100

const ID_BYTES = 5
const GUID_BYTES = 17
const KEY_HEADER = Buffer.from(ID_HEADERS.key)
const VALUE_HEADER = Buffer.from(ID_HEADERS.value)

/** What was found on one side so far. */
class Finder {
  readonly #side: Side
  readonly #bytes: Buffer
  readonly #found: Named[]
  #seen: Set<number | string> | null = null
  #first: number | string | null = null
  #lastId = 0
  #hasLastId = false
  #lastGuidAt = -1
  #unnamed = 0

  constructor(side: Side, bytes: Buffer, found: Named[]) {
    this.#side = side
    this.#bytes = bytes
    this.#found = found
  }

  /** The bytes at `at` are the key, the value, or the header that names its schema. */
  read(at: number, length: number, index: number): void {
    const bytes = this.#bytes
    if (length >= ID_BYTES && bytes[at] === 0) {
      const id = (bytes[at + 1]! << 24) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 8) | bytes[at + 4]!
      if (id !== this.#lastId || !this.#hasLastId) this.#addId(id, index)
    } else this.#readOther(at, length, index)
  }

  #addId(id: number, index: number): void {
    this.#lastId = id
    this.#hasLastId = true
    this.#add(id, index)
  }

  #readOther(at: number, length: number, index: number): void {
    const bytes = this.#bytes
    if (length < GUID_BYTES || bytes[at] !== 1) {
      if (this.#unnamed++ < REPORTED_MAX) this.#found.push({ side: this.#side, schemaId: null, index })
    } else if (this.#lastGuidAt < 0 || !isSame(bytes, at, bytes, this.#lastGuidAt, GUID_BYTES)) {
      this.#lastGuidAt = at
      this.#add(guidText(bytes.subarray(at + 1, at + GUID_BYTES)), index)
    }
  }

  #add(schemaId: number | string, index: number): void {
    if (this.#first === null) this.#first = schemaId
    else {
      this.#seen ??= new Set([this.#first])
      if (this.#seen.has(schemaId)) return
      this.#seen.add(schemaId)
    }
    this.#found.push({ side: this.#side, schemaId, index })
  }
}

/** A zigzag varint. Every negative length means null. */
function lengthAt(bytes: Buffer, at: number): number {
  let value = bytes[at]!
  if (value > 127) value = bytes[at + 1]! > 127 ? longVarintAt(bytes, at) : (value & 127) | (bytes[at + 1]! << 7)
  return (value & 1) === 0 ? value >>> 1 : -1
}

function longVarintAt(bytes: Buffer, at: number): number {
  let value = 0
  for (let next = at, end = afterVarint(bytes, at); next < end; next++)
    value |= (bytes[next]! & 127) << (7 * (next - at))
  return value
}

function afterVarint(bytes: Buffer, at: number): number {
  let next = at
  while (bytes[next]! > 127) next++
  return next + 1
}

/** The common batch, in half the time: if all records have values with the same id in their prefix, no headers, and
 *  lengths of one or two bytes, this is the id. Otherwise null. */
function onlyValueId(bytes: Buffer, from: number, count: number): number | null {
  let first = 0
  for (let index = 0, at = from; index < count; index++) {
    let size = bytes[at++]!
    if (size > 127) size = (size & 127) | (bytes[at++]! << 7)
    const end = at++ + (size >> 1)
    at = afterVarint(bytes, at) // The timestamp.
    at = afterVarint(bytes, at) // The offset.
    let key = bytes[at++]!
    if (key > 127) key = (key & 127) | (bytes[at++]! << 7)
    if ((key & 1) === 0) at += key >> 1
    let value = bytes[at++]!
    if (value > 127) value = (value & 127) | (bytes[at++]! << 7)
    const isShort = (size | key | value) < 1 << 14
    if (!isShort || (value & 1) !== 0 || value < 2 * ID_BYTES || at + (value >> 1) + 1 !== end || bytes[at] !== 0)
      return null
    const id = (bytes[at + 1]! << 24) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 8) | bytes[at + 4]!
    if (index === 0) first = id
    else if (id !== first) return null
    at = end
  }
  return first
}

/** `bytes` has `count` decompressed records from `from` on. Null keys and values name nothing and need not. The search
 *  ends once it has more than NAMED_MAX results. */
export function namedSchemas(bytes: Buffer, from: number, count: number, ofKeys: boolean, ofValues: boolean): Named[] {
  const schemaId = ofValues && !ofKeys ? onlyValueId(bytes, from, count) : null
  if (schemaId !== null) return [{ side: 'value', schemaId, index: 0 }]
  const found: Named[] = []
  const keys = ofKeys ? new Finder('key', bytes, found) : null
  const values = ofValues ? new Finder('value', bytes, found) : null
  for (let index = 0, at = from; index < count && at < bytes.length && found.length <= NAMED_MAX; index++) {
    const attributesAt = afterVarint(bytes, at)
    const end = attributesAt + Math.max(0, lengthAt(bytes, at))
    // Skips the timestamp delta and the offset delta.
    at = afterVarint(bytes, afterVarint(bytes, attributesAt + 1))
    let keyLength = lengthAt(bytes, at)
    let keyAt = afterVarint(bytes, at)
    at = keyLength > 0 ? keyAt + keyLength : keyAt
    let valueLength = lengthAt(bytes, at)
    let valueAt = afterVarint(bytes, at)
    const isKeyNull = keyLength < 0
    const isValueNull = valueLength < 0
    at = valueLength > 0 ? valueAt + valueLength : valueAt
    if (at + 1 < end) {
      const headers = idHeaders(bytes, at, end)
      if (headers.keyLength >= 0) ({ keyAt, keyLength } = headers)
      if (headers.valueLength >= 0) ({ valueAt, valueLength } = headers)
    }
    if (keys !== null && !isKeyNull) keys.read(keyAt, keyLength, index)
    if (values !== null && !isValueNull) values.read(valueAt, valueLength, index)
    at = end
  }
  return found
}

/** The values of the last headers that name schemas. A length of -1 means that there is none. Reused for each record. */
const places = { keyAt: 0, keyLength: -1, valueAt: 0, valueLength: -1 }

function idHeaders(bytes: Buffer, from: number, end: number): typeof places {
  places.keyLength = places.valueLength = -1
  for (let at = afterVarint(bytes, from); at < end && at < bytes.length;) {
    const nameLength = lengthAt(bytes, at)
    const nameAt = afterVarint(bytes, at)
    const length = lengthAt(bytes, nameAt + Math.max(0, nameLength))
    const next = afterVarint(bytes, nameAt + Math.max(0, nameLength))
    if (nameLength === KEY_HEADER.length && isSame(bytes, nameAt, KEY_HEADER, 0, nameLength)) {
      places.keyAt = next
      places.keyLength = length
    } else if (nameLength === VALUE_HEADER.length && isSame(bytes, nameAt, VALUE_HEADER, 0, nameLength)) {
      places.valueAt = next
      places.valueLength = length
    }
    at = next + Math.max(0, length)
  }
  return places
}

/** For so few bytes, a loop is faster than Buffer.compare. */
function isSame(a: Buffer, inA: number, b: Buffer, inB: number, length: number): boolean {
  for (let offset = 0; offset < length; offset++) if (a[inA + offset] !== b[inB + offset]) return false
  return true
}
