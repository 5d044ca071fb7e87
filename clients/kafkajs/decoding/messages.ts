// Decodes one record batch into the message objects of kafkajs. Keys and values are views of the batch.
import * as batch from '../../../protocol/records/batch.ts'
import { RecordCursor } from '../../../protocol/records/records.ts'

type Headers = Record<string, Buffer | null | (Buffer | null)[]>
type ViewClass = new (memory: ArrayBufferLike, at: number, length: number) => Buffer

/** Positions in the header of a batch. */
const AT = { baseOffset: 0, baseTimestamp: 27, maxTimestamp: 35, producerId: 43 }
const CACHED_NAMES = 16

/** The class behind `subarray`, whose checks cost as much as the view. Other runtimes may not expose it. */
const View = Reflect.get(Buffer, Symbol.species) as ViewClass | undefined
const hasViewClass = View !== undefined && (View as unknown) !== Buffer && View.prototype === Buffer.prototype

/** The header names of the previous record. Most records repeat them. */
const lastNames: string[] = []

function viewOf(memory: ArrayBufferLike, at: number, length: number): Buffer | null {
  if (length < 0) return null
  return hasViewClass ? new View!(memory, at, length) : Buffer.from(memory, at, length)
}

/** Appends to `messages`. `payload` has the decompressed records of a compressed batch. */
export function decodeBatch(records: Buffer, at: number, payload: Buffer | undefined, messages: object[]): void {
  const cursor = new RecordCursor(records, at, { payload })
  const { buffer: memory, byteOffset } = cursor.payload
  const batchContext = contextOf(records, at)
  const firstOffset = batch.baseOffset(records, at)
  const firstTimestamp = batch.baseTimestamp(records, at)
  const isAppendTime = batchContext.timestampType === 1
  let timestamp = isAppendTime ? batchContext.maxTimestamp : batchContext.firstTimestamp
  let delta = 0
  while (cursor.next()) {
    if (cursor.timestampDelta !== delta && !isAppendTime) {
      delta = cursor.timestampDelta
      const isExact = Number.isSafeInteger(firstTimestamp)
      timestamp = String(isExact ? firstTimestamp + delta : BigInt(batchContext.firstTimestamp) + BigInt(delta))
    }
    messages.push({
      magicByte: batch.MAGIC,
      attributes: 0,
      timestamp,
      offset: String(firstOffset + cursor.offsetDelta),
      key: viewOf(memory, byteOffset + cursor.keyAt, cursor.keyLength),
      value: viewOf(memory, byteOffset + cursor.valueAt, cursor.valueLength),
      headers: headersOf(cursor, memory, byteOffset),
      isControlRecord: batchContext.isControlBatch,
      batchContext
    })
  }
}

function contextOf(records: Buffer, at: number) {
  return {
    firstOffset: int64Text(records, at + AT.baseOffset),
    firstTimestamp: int64Text(records, at + AT.baseTimestamp),
    partitionLeaderEpoch: batch.partitionLeaderEpoch(records, at),
    inTransaction: batch.isTransactional(records, at),
    isControlBatch: batch.isControl(records, at),
    lastOffsetDelta: batch.lastOffsetDelta(records, at),
    producerId: int64Text(records, at + AT.producerId),
    producerEpoch: batch.producerEpoch(records, at),
    firstSequence: batch.baseSequence(records, at),
    maxTimestamp: int64Text(records, at + AT.maxTimestamp),
    timestampType: batch.timestampTypeOf(records, at) === 'LogAppendTime' ? 1 : 0,
    magicByte: batch.MAGIC
  }
}

/** Exact also beyond 2^53, for example for a timestamp in nanoseconds. */
function int64Text(records: Buffer, at: number): string {
  const value = batch.int64(records, at)
  return Number.isSafeInteger(value) ? String(value) : String(records.readBigInt64BE(at))
}

/** A repeated name gets an array of values. */
function headersOf(cursor: RecordCursor, memory: ArrayBufferLike, byteOffset: number): Headers {
  const headers: Headers = {}
  for (let index = 0; index < cursor.headerCount; index++) {
    cursor.readHeader(index)
    const name = nameOf(cursor, index)
    const value = viewOf(memory, byteOffset + cursor.headerValueAt, cursor.headerValueLength)
    if (index > 0 && Object.hasOwn(headers, name)) {
      const earlier = headers[name]!
      if (Array.isArray(earlier)) earlier.push(value)
      else headers[name] = [earlier, value]
    } else if (name === '__proto__') {
      Object.defineProperty(headers, name, { value, enumerable: true, writable: true, configurable: true })
    } else headers[name] = value
  }
  return headers
}

function nameOf({ payload, headerKeyAt: at, headerKeyLength: length }: RecordCursor, index: number): string {
  const last = lastNames[index]
  if (last?.length === length) {
    let equal = 0
    while (equal < length && payload[at + equal]! < 128 && payload[at + equal] === last.charCodeAt(equal)) equal++
    if (equal === length) return last
  }
  const name = payload.toString('utf8', at, at + length)
  // V8 interns the names of properties, and stores under an interned name faster.
  if (index < CACHED_NAMES) lastNames[index] = Object.keys({ [name]: null })[0]!
  return name
}
