// Checks a payload in Avro's binary encoding, and turns it into JSON. A union is shown as its plain value, and bytes as
// in Avro's own JSON: one character for each byte. No count in the payload is trusted.
import { JSON_DEPTH_MAX } from '../base/json-tree.ts'
import { BinaryReader, refuse } from './binary.ts'
import { logicalBytesOf, logicalNumberOf } from './logical-types.ts'
import { Misfit } from './misfit.ts'
import type { Collection, Field, RecordType, Type } from './model.ts'

/** A null or an empty record takes no bytes, so a few bytes can stand for any number of values. */
export const VALUES_MAX = { base: 100_000, forEachByte: 8 }
/** The JSON repeats the names of fields and symbols, which the payload does not hold. */
export const JSON_LENGTH_MAX = { base: 32 * 2 ** 20, forEachByte: 8 }

export function decode(root: Type, payload: Buffer): string {
  const text = new Text(JSON_LENGTH_MAX.base + JSON_LENGTH_MAX.forEachByte * payload.length)
  new Decoder(payload, text).whole(root)
  return text.joined()
}

export function check(root: Type, payload: Buffer): void {
  new Decoder(payload, undefined).whole(root)
}

class Decoder {
  readonly #reader: BinaryReader
  /** Undefined if the payload is only checked. */
  readonly #text: Text | undefined
  #valuesLeft: number

  constructor(payload: Buffer, text: Text | undefined) {
    this.#reader = new BinaryReader(payload)
    this.#text = text
    this.#valuesLeft = VALUES_MAX.base + VALUES_MAX.forEachByte * payload.length
  }

  whole(root: Type): void {
    const reader = this.#reader
    try {
      // Serializers write bytes at the top level without a length.
      if (root.kind === 'bytes') this.#bytes(root, reader.left)
      else this.#value(root, 0)
      if (reader.left > 0) refuse(`the value ends after ${reader.at} of the payload's ${reader.bytes.length} bytes`)
    } catch (error) {
      throw error instanceof Misfit ? error.toError(root) : error
    }
  }

  #value(type: Type, depth: number): void {
    const reader = this.#reader
    if (type.kind === 'union') {
      this.#value(this.#chosen(type.branches, 'branch'), depth)
      return
    }
    this.#count(1)
    if (type.kind === 'record' || type.kind === 'array' || type.kind === 'map') {
      if (depth === JSON_DEPTH_MAX) refuse(`is nested more than ${JSON_DEPTH_MAX} levels deep`)
      if (type.kind === 'record') this.#record(type, depth + 1)
      else this.#collection(type, depth + 1)
    } else if (type.kind === 'string') {
      const start = reader.skipString()
      this.#text?.add(JSON.stringify(reader.bytes.toString('utf8', start, reader.at)))
    } else if (type.kind === 'int' || type.kind === 'long') {
      const value = type.kind === 'int' ? reader.int() : reader.long()
      this.#text?.add(logicalNumberOf(type)?.show(BigInt(value)) ?? String(value))
    } else if (type.kind === 'float' || type.kind === 'double') {
      const start = reader.skip(type.kind === 'float' ? 4 : 8)
      this.#text?.add(
        floatText(
          type.kind === 'float' ? shortFloat(reader.bytes.readFloatLE(start)) : reader.bytes.readDoubleLE(start)
        )
      )
    } else if (type.kind === 'enum') {
      const symbol = this.#chosen(type.symbols, 'symbol')
      this.#text?.add(JSON.stringify(symbol))
    } else if (type.kind === 'boolean') {
      const byte = reader.byte()
      if (byte > 1) refuse(`a boolean is 0 or 1, not ${byte}`)
      this.#text?.add(byte === 1 ? 'true' : 'false')
    } else if (type.kind === 'null') this.#text?.add('null')
    else this.#bytes(type, type.kind === 'fixed' ? type.size : reader.length())
  }

  #chosen<T>(choices: readonly T[], what: string): T {
    const index = this.#reader.long()
    return choices[Number(index)] ?? refuse(`has no ${what} with the index ${index}`)
  }

  #bytes(type: Type, length: number): void {
    const start = this.#reader.skip(length)
    if (!this.#text) return
    const bytes = this.#reader.bytes.subarray(start, start + length)
    this.#text.add(logicalBytesOf(type)?.show(bytes) ?? JSON.stringify(bytes.toString('latin1')))
  }

  #record(type: RecordType, depth: number): void {
    const layout = layoutOf(type, depth)
    if (!this.#text) this.#count(layout.emptyValues)
    this.#text?.add('{')
    for (const { field, label } of this.#text ? layout.all : layout.withBytes) {
      this.#text?.add(label)
      try {
        this.#value(field.type, depth)
      } catch (error) {
        throw error instanceof Misfit ? error.inside(field.name) : error
      }
    }
    this.#text?.add('}')
  }

  #collection(type: Collection, depth: number): void {
    const reader = this.#reader
    const emptyValues = type.kind === 'array' ? emptyValuesOf(type.element, depth) : 0
    this.#text?.add(type.kind === 'array' ? '[' : '{')
    let index = 0
    for (let signed = Number(reader.long()); signed !== 0; signed = Number(reader.long())) {
      // A negative count is followed by the size of its block.
      const end = signed < 0 ? reader.length() + reader.at : undefined
      const count = Math.abs(signed)
      if (emptyValues === 0 && count > reader.left)
        refuse(`counts ${count} items, but the payload has only ${reader.left} more bytes`)
      if (emptyValues > 0 && (!this.#text || count * emptyValues > this.#valuesLeft)) this.#count(count * emptyValues)
      else for (let item = 0; item < count; item++) this.#item(type, index++, depth)
      if (end !== undefined && end !== reader.at) refuse('a block of items does not have the size that it states')
    }
    this.#text?.add(type.kind === 'array' ? ']' : '}')
  }

  #item(type: Collection, index: number, depth: number): void {
    const reader = this.#reader
    if (index > 0) this.#text?.add(',')
    const keyStart = type.kind === 'map' ? reader.skipString() : undefined
    const keyEnd = reader.at
    if (keyStart !== undefined) this.#text?.add(`${JSON.stringify(reader.bytes.toString('utf8', keyStart, keyEnd))}:`)
    try {
      this.#value(type.element, depth)
    } catch (error) {
      if (!(error instanceof Misfit)) throw error
      throw error.inside(keyStart === undefined ? index : { key: reader.bytes.toString('utf8', keyStart, keyEnd) })
    }
  }

  #count(values: number): void {
    this.#valuesLeft -= values
    if (this.#valuesLeft < 0)
      refuse(`has more values than the limit of ${VALUES_MAX.base}, plus ${VALUES_MAX.forEachByte} for each byte`)
  }
}

interface Labelled {
  readonly field: Field
  /** What precedes the value in JSON. */
  readonly label: string
}

/** A check does not visit the fields that take no bytes, so that its time depends on the size of the payload. */
interface Layout {
  readonly all: readonly Labelled[]
  readonly withBytes: readonly Labelled[]
  /** The number of values in the other fields. */
  readonly emptyValues: number
}

const layouts = new WeakMap<RecordType, Layout>()

function layoutOf(type: RecordType, depth: number): Layout {
  const known = layouts.get(type)
  if (known) return known
  const all = [...type.fields.values()].map((field, index) => ({
    field,
    label: `${index === 0 ? '' : ','}${JSON.stringify(field.name)}:`
  }))
  // Visiting every field is always right. It also holds for a record that contains itself.
  layouts.set(type, { all, withBytes: all, emptyValues: 0 })
  const withBytes: Labelled[] = []
  let emptyValues = 0
  for (const each of all) {
    const values = depth < JSON_DEPTH_MAX ? emptyValuesOf(each.field.type, depth) : 0
    if (values === 0) withBytes.push(each)
    emptyValues += values
  }
  const layout = { all, withBytes, emptyValues }
  layouts.set(type, layout)
  return layout
}

/** The number of values in a type that takes no bytes, and 0 for any other type. */
function emptyValuesOf(type: Type, depth: number): number {
  if (type.kind !== 'record') return type.kind === 'null' || (type.kind === 'fixed' && type.size === 0) ? 1 : 0
  const layout = layoutOf(type, depth + 1)
  return layout.withBytes.length === 0 ? 1 + layout.emptyValues : 0
}

/** The number with the fewest digits that is stored as this float: 0.1, not 0.10000000149011612. */
function shortFloat(value: number): number {
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 24) return value
  for (let digits = 6; digits < 9; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === value) return short
  }
  return Number(value.toPrecision(9))
}

function floatText(value: number): string {
  if (Object.is(value, -0)) return '-0.0'
  return Number.isFinite(value) ? String(value) : `"${value}"`
}

const PARTS_TO_JOIN = 4096

/** Joins its parts as they come, because millions of small strings take many times the memory of their text. */
class Text {
  readonly #lengthMax: number
  #length = 0
  #joined = ''
  #parts: string[] = []

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax
  }

  add(part: string): void {
    this.#length += part.length
    if (this.#length > this.#lengthMax) refuse(`its JSON has more than ${this.#lengthMax} characters`)
    if (this.#parts.push(part) === PARTS_TO_JOIN) this.joined()
  }

  joined(): string {
    this.#joined += this.#parts.join('')
    this.#parts = []
    return this.#joined
  }
}
