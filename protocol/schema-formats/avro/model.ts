// An Avro schema after parsing. A named type is one object wherever it is used, so a recursive schema has cycles.

import { listed } from '../../listing.ts'
import { isArray, isObject, type Json, JsonNumber, type JsonObject } from '../base/json-tree.ts'

export const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const

export interface Name {
  readonly short: string
  /** Empty if there is none. */
  readonly namespace: string
  readonly full: string
}

interface WithProperties {
  /** The keys that Avro does not reserve, such as `logicalType`. */
  readonly properties: JsonObject
}

export interface Declared extends WithProperties {
  readonly name: Name
  readonly doc: string | undefined
  readonly aliases: readonly Name[]
}

export interface Field extends WithProperties {
  readonly name: string
  readonly type: Type
  readonly doc: string | undefined
  readonly default: Json | undefined
  readonly order: string
  readonly aliases: readonly string[]
}

export interface Primitive extends WithProperties {
  readonly kind: (typeof PRIMITIVES)[number]
}

export interface Collection extends WithProperties {
  readonly kind: 'array' | 'map'
  readonly element: Type
}

export interface Union {
  readonly kind: 'union'
  readonly branches: readonly Type[]
}

export interface RecordType extends Declared {
  readonly kind: 'record'
  readonly isError: boolean
  /** By name, in their order. */
  readonly fields: ReadonlyMap<string, Field>
}

export interface EnumType extends Declared {
  readonly kind: 'enum'
  readonly symbols: readonly string[]
  readonly positions: ReadonlyMap<string, number>
  readonly default: string | undefined
}

export interface FixedType extends Declared {
  readonly kind: 'fixed'
  readonly size: number
}

export type Named = RecordType | EnumType | FixedType
export type Type = Primitive | Collection | Union | Named

export const isNamed = (type: Type): type is Named => 'name' in type
export const isPrimitive = (name: string): name is Primitive['kind'] => (PRIMITIVES as readonly string[]).includes(name)

/** What tells the branches of a union apart. */
export const branchName = (type: Type): string => (isNamed(type) ? type.name.full : type.kind)

/** The first part of the path of a field. */
export const rootPath = (type: Type): string => (isNamed(type) ? shortened(type.name.short) : `(${type.kind})`)

const SHOWN_CHARACTERS_MAX = 80
const LISTED_MAX = 8

/** Text from a schema or a value, fit for a message of one line. */
export function shortened(text: string): string {
  const start = JSON.stringify(text.slice(0, SHOWN_CHARACTERS_MAX)).slice(1, -1)
  return text.length > SHOWN_CHARACTERS_MAX ? `${start}...` : start
}

export function someOf<T>(items: readonly T[], show: (item: T) => string): string {
  return listed(items, LISTED_MAX, show)
}

/** A type in a message: `long`, `array of string`, `[null, shop.Address]`. */
export function describeType(type: Type): string {
  if (isNamed(type)) return `${type.kind} ${shortened(type.name.full)}`
  if (type.kind === 'union') return `[${someOf(type.branches, branch => shortened(branchName(branch)))}]`
  return 'element' in type ? `${type.kind} of ${shortened(branchName(type.element))}` : type.kind
}

export function describeValue(value: Json): string {
  if (isArray(value)) return 'an array'
  if (isObject(value)) return 'an object'
  if (value instanceof JsonNumber) return shortened(value.text)
  return typeof value === 'string' ? `"${shortened(value)}"` : String(value)
}

/** The result of `make` for each object, made once. */
export function remembered<K extends object, V>(make: (key: K) => V): (key: K) => V {
  const known = new WeakMap<K, V>()
  return key => {
    if (!known.has(key)) known.set(key, make(key))
    return known.get(key) as V
  }
}
