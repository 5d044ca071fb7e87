// Protobuf's binary format, for the types of link.ts. @bufbuild/protobuf reads and writes the numbers, strings and tags.
// The walk over the fields is here, so that an error names its field, and an empty message costs the same for any type.
import { isUtf8 } from 'node:buffer'
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { SchemaError } from '../base/format.ts'
import { isPackable, type LinkedField, type MessageType, messageOf, type Types } from './link.ts'
import { fieldsOf } from './members.ts'
import { refuse, type Scalar } from './model.ts'

/** Of messages in a record. Protobuf's own libraries have the same limit. */
export const DEPTH_MAX = 100
/** Of the messages that are kept in memory for one record. */
export const MESSAGES_MAX = 250_000

/** 64-bit integers are bigints, enums are numbers, and strings are their bytes. */
export type Value = number | bigint | boolean | Buffer | Values
/** The fields that are set, by `slotOf`. A field that is not repeated has one item. */
export type Values = Map<number | string, { readonly field: LinkedField; items: Value[] }>

/** The members of a oneof share their place, so that each replaces the others. */
export const slotOf = (field: LinkedField): number | string => field.oneof ?? field.number

export function itemsOf(values: Values, field: LinkedField): Value[] | undefined {
  const held = values.get(slotOf(field))
  return held?.field === field ? held.items : undefined
}

export function put(values: Values, field: LinkedField, item: Value): void {
  const items = field.isRepeated ? itemsOf(values, field) : undefined
  if (items === undefined) values.set(slotOf(field), { field, items: [item] })
  else items.push(item)
}

/** A path of field names and positions in lists. The middle of a long one is left out. */
export function pathText(path: readonly (string | number)[]): string {
  const parts = path.map((each, index) => (typeof each === 'number' ? `[${each}]` : index === 0 ? each : `.${each}`))
  return (parts.length > 12 ? [...parts.slice(0, 6), '..', ...parts.slice(-6)] : parts).join('')
}

const scalarOf = ({ type }: LinkedField): Scalar => (typeof type === 'string' ? type : 'int32')

function wireTypeOf(field: LinkedField): WireType {
  if (field.isDelimited) return WireType.StartGroup
  if (!isPackable(field.type)) return WireType.LengthDelimited
  const type = scalarOf(field)
  if (type === 'double' || type === 'fixed64' || type === 'sfixed64') return WireType.Bit64
  return type === 'float' || type === 'fixed32' || type === 'sfixed32' ? WireType.Bit32 : WireType.Varint
}

const WIRE_NAMES = ['a varint', '8 bytes', 'bytes with a length', 'a group', 'the end of a group', '4 bytes']

export interface Reading {
  readonly types: Types
  /** The place of the message, for errors. */
  readonly path: readonly (string | number)[]
  /** How many messages may be kept, and how many are. Null to keep no items of lists, for a check. */
  readonly budget: { readonly max: number; used: number } | null
  readonly onUnknownField?: () => void
}

export function readMessage(type: MessageType, bytes: Buffer, reading: Reading): Values {
  return new Reader(bytes, reading).whole(type)
}

class Reader {
  readonly #bytes: Buffer
  readonly #reader: BinaryReader
  readonly #reading: Reading
  readonly #path: (string | number)[]
  #depth = 0

  constructor(bytes: Buffer, reading: Reading) {
    this.#bytes = bytes
    this.#reader = new BinaryReader(bytes)
    this.#reading = reading
    this.#path = [...reading.path]
  }

  whole(type: MessageType): Values {
    try {
      return this.#message(type, undefined, this.#bytes.length, 0)
    } catch (cause) {
      if (cause instanceof SchemaError) throw cause
      // The library throws plain errors for bytes that are not Protobuf.
      return this.#fail(cause instanceof RangeError ? 'the bytes end too early' : (cause as Error).message)
    }
  }

  #fail(problem: string): never {
    return refuse(pathText(this.#path), problem)
  }

  /** A message that occurs twice is merged into `earlier`. `group` is the number of the tag that ends it, or 0. */
  #message(type: MessageType, earlier: Values | undefined, end: number, group: number): Values {
    const { budget, types } = this.#reading
    if (++this.#depth > DEPTH_MAX) this.#fail(`messages are nested more than ${DEPTH_MAX} levels deep`)
    if (budget !== null && ++budget.used > budget.max) this.#fail(`there are more than ${budget.max} messages`)
    const values: Values = earlier ?? new Map()
    const { byNumber, required } = fieldsOf(type)
    for (;;) {
      if (this.#reader.pos === end && group === 0) break
      if (this.#reader.pos >= end) this.#fail('the bytes end too early')
      const [number, wireType] = this.#reader.tag()
      if (wireType === WireType.EndGroup) {
        if (number === group) break
        this.#fail(`a group with the number ${number} ends, but none has begun`)
      }
      const field = byNumber.get(number) ?? types.extensions.get(type.scope.fullName)?.get(number)
      this.#path.push(field?.name ?? `(field ${number})`)
      if (field === undefined) this.#reading.onUnknownField?.()
      if (field !== undefined) this.#field(field, wireType, values, end)
      else if (wireType === WireType.LengthDelimited) this.#reader.pos = this.#endOfValue(end)
      else this.#reader.skip(wireType, number, DEPTH_MAX - this.#depth)
      if (this.#reader.pos > end) this.#fail('the bytes end too early')
      this.#path.pop()
    }
    const missing = earlier ? undefined : required.find(each => !values.has(slotOf(each)))
    if (missing !== undefined) refuse(pathText([...this.#path, missing.name]), 'it is required, but absent')
    this.#depth--
    return values
  }

  #field(field: LinkedField, wireType: WireType, values: Values, end: number): void {
    const expected = wireTypeOf(field)
    const keeps = !field.isRepeated || this.#reading.budget !== null
    if (wireType === WireType.LengthDelimited && field.isRepeated && isPackable(field.type)) {
      const last = this.#endOfValue(end)
      while (this.#reader.pos < last) {
        const item = this.#scalar(field, last)
        if (keeps) put(values, field, item)
      }
      if (this.#reader.pos > last) this.#fail('the bytes end too early')
      return
    }
    if (wireType !== expected) this.#fail(`expected ${WIRE_NAMES[expected]}, but found ${WIRE_NAMES[wireType]}`)
    const type = messageOf(field)
    const earlier = field.isRepeated ? undefined : (itemsOf(values, field)?.[0] as Values | undefined)
    let item: Value
    if (type === undefined) item = this.#scalar(field, end)
    else if (field.isDelimited) item = this.#message(type, earlier, end, field.number)
    else item = this.#message(type, earlier, this.#endOfValue(end), 0)
    if (keeps) put(values, field, item)
  }

  /** Reads a length. */
  #endOfValue(end: number): number {
    const start = this.#reader.pos
    let length: number | bigint = this.#reader.uint32()
    // The library drops the bits above 32.
    if (this.#reader.pos - start > 4) {
      this.#reader.pos = start
      length = BigInt(this.#reader.uint64())
    }
    const left = Math.max(0, end - this.#reader.pos)
    if (length > left) this.#fail(`its length is ${length}, but only ${left} bytes follow`)
    return this.#reader.pos + Number(length)
  }

  #scalar(field: LinkedField, end: number): Value {
    const type = scalarOf(field)
    if (type !== 'string' && type !== 'bytes') return this.#reader[type]() as Value
    const last = this.#endOfValue(end)
    const bytes = this.#bytes.subarray(this.#reader.pos, last)
    this.#reader.pos = last
    if (type === 'string' && field.checksUtf8 && !isUtf8(bytes)) this.#fail('the string is not UTF-8')
    return bytes
  }
}

/** Writes the fields in the order of their numbers. */
export function writeMessage(values: Values): Buffer {
  const writer = new BinaryWriter()
  writeFields(writer, values)
  return Buffer.from(writer.finish())
}

function writeFields(writer: BinaryWriter, values: Values): void {
  for (const { field, items } of [...values.values()].sort((one, other) => one.field.number - other.field.number)) {
    if (field.isPacked) {
      writer.tag(field.number, WireType.LengthDelimited).fork()
      for (const item of items) writeItem(writer, field, item)
      writer.join()
    } else for (const item of items) writeItem(writer.tag(field.number, wireTypeOf(field)), field, item)
  }
}

function writeItem(writer: BinaryWriter, field: LinkedField, item: Value): void {
  if (item instanceof Map) {
    writeFields(field.isDelimited ? writer : writer.fork(), item)
    if (field.isDelimited) writer.tag(field.number, WireType.EndGroup)
    else writer.join()
  } else if (Buffer.isBuffer(item)) writer.bytes(item)
  else writer[scalarOf(field)](item as never)
}
