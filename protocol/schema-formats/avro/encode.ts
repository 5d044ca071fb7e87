// Turns JSON into Avro's binary encoding. It takes what decode.ts shows, and also Avro's own JSON, in which the value of
// a union is wrapped in the name of its branch: {"string":"a"}.
import { SchemaError } from '../base/format.ts'
import { isArray, isObject, JSON_DEPTH_MAX, type Json, JsonNumber, parseJson } from '../base/json-tree.ts'
import { BinaryWriter } from './binary.ts'
import { NOT_FINITE } from './defaults.ts'
import { logicalBytesOf, logicalNameOf, logicalNumberOf, UUID, unscaled } from './logical-types.ts'
import { Misfit } from './misfit.ts'
import {
  branchName,
  type Collection,
  describeType,
  describeValue,
  type EnumType,
  isNamed,
  type RecordType,
  remembered,
  shortened,
  someOf,
  type Type,
  type Union
} from './model.ts'

/** Unions try their branches, and defaults contain other defaults: both can multiply the work for a short text. */
export const ENCODING_STEPS_MAX = { base: 1_000_000, forEachCharacter: 2 }
const CHARACTERS_A_STEP = 16

/** Undefined if the value was written. */
type Outcome = Misfit | undefined

export function encode(root: Type, json: string): Buffer {
  const encoder = new Encoder(ENCODING_STEPS_MAX.base + ENCODING_STEPS_MAX.forEachCharacter * json.length)
  const misfit = encoder.whole(root, parseJson(json))
  if (misfit) throw misfit.toError(root)
  return encoder.writer.written()
}

class Encoder {
  readonly writer = new BinaryWriter()
  readonly #stepsMax: number
  #steps = 0
  /** A default is written in terms of the underlying types, and may have keys that are no fields. */
  #isInDefault = false

  constructor(stepsMax: number) {
    this.#stepsMax = stepsMax
  }

  whole(root: Type, value: Json): Outcome {
    // Serializers write bytes at the top level without a length.
    return root.kind === 'bytes' ? this.#bytes(root, value, false) : this.#value(root, value, 0)
  }

  #value(type: Type, value: Json, depth: number): Outcome {
    this.#step(value instanceof JsonNumber ? value.text : value)
    if (depth > JSON_DEPTH_MAX) return new Misfit(() => `is nested more than ${JSON_DEPTH_MAX} levels deep`)
    switch (type.kind) {
      case 'null':
        return value === null ? undefined : expected('null', value)
      case 'boolean':
        return typeof value === 'boolean' ? void this.writer.byte(Number(value)) : expected('true or false', value)
      case 'int':
      case 'long':
        return this.#integer(type, value)
      case 'float':
      case 'double':
        return this.#float(type, value)
      case 'string':
        return this.#string(type, value)
      case 'bytes':
      case 'fixed':
        return this.#bytes(type, value, type.kind === 'bytes')
      case 'enum':
        return this.#symbol(type, value)
      case 'array':
      case 'map':
        return this.#collection(type, value, depth + 1)
      case 'record':
        return this.#record(type, value, depth + 1)
      case 'union':
        return this.#union(type, value, depth)
    }
  }

  #integer(type: Type, value: Json): Outcome {
    const logical = logicalNumberOf(type)
    const bits = type.kind === 'int' ? 32 : 64
    const number = value instanceof JsonNumber ? unscaled(value.text, 0, 19) : logical?.read(value)
    if (number === undefined || BigInt.asIntN(bits, number) !== number)
      return expected(
        logical?.expected ?? `${bits === 32 ? 'an int' : 'a long'} (a whole number of ${bits} bits)`,
        value
      )
    return void this.writer.long(number)
  }

  #float(type: Type, value: Json): Outcome {
    const isFloat = type.kind === 'float'
    const number = Number(value instanceof JsonNumber ? value.text : typeof value === 'string' && value)
    const fits =
      value instanceof JsonNumber
        ? Number.isFinite(isFloat ? Math.fround(number) : number)
        : typeof value === 'string' && NOT_FINITE.includes(value)
    if (!fits) return expected(`a ${type.kind}`, value)
    if (isFloat) this.writer.float(number)
    else this.writer.double(number)
    return undefined
  }

  #string(type: Type, value: Json): Outcome {
    if (typeof value !== 'string') return expected('a string', value)
    if (logicalNameOf(type) === 'uuid' && !this.#isInDefault && !UUID.test(value)) return expected('a UUID', value)
    return void this.writer.string(value)
  }

  #bytes(type: Type, value: Json, writesLength: boolean): Outcome {
    const logical = this.#isInDefault ? undefined : logicalBytesOf(type)
    const bytes = logical ? logical.read(value) : bytesOf(value)
    if (!bytes || (type.kind === 'fixed' && bytes.length !== type.size)) {
      const count = type.kind === 'fixed' ? `${type.size} bytes` : 'bytes'
      return expected(logical?.expected ?? `${count} as a string of the characters \\u0000 to \\u00ff`, value)
    }
    if (logical) this.#steps += bytes.length
    if (writesLength) this.writer.long(bytes.length)
    return void this.writer.raw(bytes)
  }

  #symbol(type: EnumType, value: Json): Outcome {
    const position = typeof value === 'string' ? type.positions.get(value) : undefined
    if (position !== undefined) return void this.writer.long(position)
    return new Misfit(() => `expected one of ${someOf(type.symbols, shortened)}, but found ${describeValue(value)}`)
  }

  #collection(type: Collection, value: Json, depth: number): Outcome {
    const items = type.kind === 'array' ? isArray(value) && value : isObject(value) && value
    if (!items) return expected(type.kind === 'array' ? 'an array' : 'an object', value)
    const count = isArray(items) ? items.length : items.size
    if (count > 0) this.writer.long(count)
    for (const [key, item] of items.entries()) {
      if (typeof key === 'string') {
        this.#step(key)
        this.writer.string(key)
      }
      const misfit = this.#value(type.element, item, depth)
      if (misfit) return misfit.inside(typeof key === 'string' ? { key } : key)
    }
    return void this.writer.long(0)
  }

  #record(type: RecordType, value: Json, depth: number): Outcome {
    if (!isObject(value)) return expected('an object', value)
    for (const key of this.#isInDefault ? [] : value.keys()) {
      this.#step(key)
      if (type.fields.has(key)) continue
      const fields = (): string => someOf([...type.fields.keys()], shortened) || 'none'
      return new Misfit(() => `is not a field of ${describeType(type)}, which has ${fields()}`, -1).inside(key)
    }
    for (const field of type.fields.values()) {
      const given = value.get(field.name)
      const misfit =
        given === undefined ? this.#default(field.type, field.default, depth) : this.#value(field.type, given, depth)
      if (misfit) return misfit.inside(field.name)
    }
    return undefined
  }

  #default(type: Type, value: Json | undefined, depth: number): Outcome {
    if (value === undefined) return new Misfit(() => 'is missing, and has no default')
    const wasInDefault = this.#isInDefault
    this.#isInDefault = true
    const misfit = this.#value(type, value, depth)
    this.#isInDefault = wasInDefault
    return misfit && new Misfit(() => 'is missing, and its default does not fit its type')
  }

  /** A plain value comes first, so that what was decoded is encoded as the same value. */
  #union(type: Union, value: Json, depth: number): Outcome {
    const { byName, forNumbers, forOthers, declared } = branchesOf(type)
    const plain = value instanceof JsonNumber ? forNumbers : forOthers
    const isOptional = type.branches.length === 2 && byName.has('null')
    let nearest: Misfit | undefined
    for (const index of this.#isInDefault ? declared : plain) {
      const misfit = this.#branch(type, index, value, depth)
      if (!misfit) return undefined
      if (isOptional ? index !== byName.get('null') : misfit.nearness > (nearest?.nearness ?? 0)) nearest = misfit
    }
    if (isObject(value) && value.size === 1)
      for (const [name, wrapped] of value)
        if (byName.has(name)) return this.#branch(type, byName.get(name) as number, wrapped, depth)
    return nearest ?? new Misfit(() => `expected one of ${describeType(type)}, but found ${describeValue(value)}`)
  }

  #branch(type: Union, index: number, value: Json, depth: number): Outcome {
    const start = this.writer.length
    this.writer.long(index)
    const misfit = this.#value(type.branches[index] as Type, value, depth)
    if (!misfit) return undefined
    this.writer.length = start
    return misfit
  }

  #step(value: Json): void {
    this.#steps += 1 + (typeof value === 'string' ? Math.floor(value.length / CHARACTERS_A_STEP) : 0)
    if (this.#steps > this.#stepsMax)
      throw new SchemaError(
        `encoding takes more than ${this.#stepsMax} steps: name the branches of unions, as in {"string":"a"}`
      )
  }
}

const expected = (what: string, value: Json): Misfit =>
  new Misfit(() => `expected ${what}, but found ${describeValue(value)}`)

function bytesOf(value: Json): Buffer | undefined {
  return typeof value === 'string' && !/[\u0100-\uffff]/.test(value) ? Buffer.from(value, 'latin1') : undefined
}

/** The indexes of a union's branches by name, and in the orders in which they are tried. */
const branchesOf = remembered(({ branches }: Union) => {
  const declared = [...branches.keys()]
  const withLast = (kinds: readonly string[]): number[] =>
    declared.toSorted((a, b) => kinds.indexOf((branches[a] as Type).kind) - kinds.indexOf((branches[b] as Type).kind))
  const shortNames = branches.flatMap((type, index) => (isNamed(type) ? [[type.name.short, index] as const] : []))
  return {
    declared,
    byName: new Map([...shortNames.reverse(), ...branches.map((type, index) => [branchName(type), index] as const)]),
    // The types that would round a number come last, and those that read a string as something else.
    forNumbers: withLast(['double', 'float']),
    forOthers: withLast(['fixed', 'bytes', 'double', 'float'])
  }
})
