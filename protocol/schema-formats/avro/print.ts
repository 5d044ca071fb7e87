// Prints an Avro schema byte for byte as Java's Schema.toString does, because the guid of a schema is a hash of that text.
import { SchemaError } from '../base/format.ts'
import { isArray, isObject, JSON_DEPTH_MAX, type Json, JsonNumber, type JsonObject } from '../base/json-tree.ts'
import { logicalKeysOf } from './logical-types.ts'
import { type Field, isNamed, isPrimitive, type Name, type Named, remembered, type Type } from './model.ts'

/** A short name may be printed as a long full name, so the text can be longer than its source. */
export const PRINTED_LENGTH_MAX = 16 * 2 ** 20

/** `normalized` sorts properties, aliases and the keys of values. `structure` also leaves out what does not count when
 *  two definitions of one name are compared. */
type Style = 'plain' | 'normalized' | 'structure'

const COMPLEX_KINDS = ['record', 'enum', 'array', 'map', 'union', 'fixed']

/** Prints the types in `known` by name, and defines any other at its first use. */
export function print(type: Type, known: Iterable<string>, style: Style): string {
  return new Printer(known, style).whole(type)
}

export const structureOf: (type: Named) => string = remembered(type => print(type, [], 'structure'))

class Printer {
  readonly #known: Set<string>
  readonly #style: Style
  readonly #parts: string[] = []
  #length = 0
  #depth = 0
  #isFirst = true

  constructor(known: Iterable<string>, style: Style) {
    this.#known = new Set(known)
    this.#style = style
  }

  whole(type: Type): string {
    this.#type(type, '')
    return this.#parts.join('')
  }

  #type(type: Type, namespace: string): void {
    if (isNamed(type)) this.#named(type, namespace)
    else if (type.kind === 'union') {
      this.#open('[')
      for (const branch of type.branches) this.#type(branch, namespace)
      this.#close(']')
    } else if ('element' in type || type.properties.size > 0) {
      this.#open('{')
      this.#entry('type', type.kind)
      if ('element' in type) {
        this.#key(type.kind === 'array' ? 'items' : 'values')
        this.#type(type.element, namespace)
      }
      this.#entries(type.properties, logicalKeysOf(type))
      this.#close('}')
    } else this.#value(type.kind)
  }

  #named(type: Named, namespace: string): void {
    const { name } = type
    if (this.#known.has(name.full) || (this.#style === 'structure' && this.#depth > 0)) {
      this.#value(nameIn(namespace, name))
      return
    }
    this.#known.add(name.full)
    this.#open('{')
    this.#entry('type', type.kind === 'record' && type.isError && this.#style === 'plain' ? 'error' : type.kind)
    this.#entry('name', name.short)
    if (name.namespace !== namespace) this.#entry('namespace', name.namespace)
    if (this.#style === 'plain' || type.doc !== '') this.#doc(type.doc)
    if (type.kind === 'record') {
      this.#key('fields')
      this.#open('[')
      for (const field of type.fields.values()) this.#field(field, name.namespace)
      this.#close(']')
    } else if (type.kind === 'enum') {
      this.#entry('symbols', type.symbols)
      if (this.#style !== 'structure') this.#entry('default', type.default)
    } else this.#entry('size', new JsonNumber(String(type.size)))
    this.#entries(type.properties, logicalKeysOf(type))
    const aliases = this.#ordered(type.aliases, alias => alias.full)
    this.#aliases(aliases.map(alias => nameIn(name.namespace, alias)))
    this.#close('}')
  }

  #field(field: Field, namespace: string): void {
    this.#open('{')
    this.#entry('name', field.name)
    this.#key('type')
    this.#type(field.type, namespace)
    this.#doc(field.doc)
    this.#entry('default', this.#style === 'plain' ? field.default : normalizedDefault(field))
    if (field.order !== 'ascending') this.#entry('order', field.order)
    this.#aliases(this.#ordered(field.aliases, alias => alias))
    this.#entries(field.properties)
    this.#close('}')
  }

  #doc(doc: string | undefined): void {
    if (this.#style !== 'structure') this.#entry('doc', doc)
  }

  #aliases(aliases: readonly string[]): void {
    if (aliases.length > 0 && this.#style !== 'structure') this.#entry('aliases', [...new Set(aliases)])
  }

  /** Sorting puts the `leading` keys first. */
  #entries(object: JsonObject, leading: readonly string[] = []): void {
    if (object.size === 0) return
    const rank = (key: string): string => (leading.includes(key) ? `0${key}` : `1${key}`)
    for (const key of this.#ordered([...object.keys()], rank)) this.#entry(key, object.get(key))
  }

  #ordered<T>(items: readonly T[], keyOf: (item: T) => string): readonly T[] {
    if (this.#style === 'plain' || items.length < 2) return items
    const keyed = items.map(item => ({ item, key: keyOf(item) }))
    return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ item }) => item)
  }

  #entry(key: string, value: Json | undefined): void {
    if (value === undefined) return
    this.#key(key)
    this.#value(value)
  }

  #value(value: Json): void {
    if (isArray(value)) {
      this.#open('[')
      for (const each of value) this.#value(each)
      this.#close(']')
    } else if (isObject(value)) {
      this.#open('{')
      this.#entries(value)
      this.#close('}')
    } else if (value instanceof JsonNumber) this.#item(numberText(value.text))
    else this.#item(typeof value === 'string' ? quoted(value) : String(value))
  }

  #key(key: string): void {
    this.#item(`${quoted(key)}:`)
    this.#isFirst = true
  }

  #open(bracket: string): void {
    if (++this.#depth > JSON_DEPTH_MAX)
      throw new SchemaError(
        `with each type defined at its first use, it is nested more than ${JSON_DEPTH_MAX} levels deep`
      )
    this.#item(bracket)
    this.#isFirst = true
  }

  #close(bracket: string): void {
    this.#depth--
    this.#parts.push(bracket)
    this.#isFirst = false
  }

  #item(text: string): void {
    if (!this.#isFirst) this.#parts.push(',')
    this.#isFirst = false
    this.#parts.push(text)
    this.#length += text.length
    if (this.#length > PRINTED_LENGTH_MAX)
      throw new SchemaError(`the printed schema has more than ${PRINTED_LENGTH_MAX} characters`)
  }
}

function nameIn(namespace: string, name: Name): string {
  const isKeyword = isPrimitive(name.short) || COMPLEX_KINDS.includes(name.short)
  return name.namespace === namespace && !isKeyword ? name.short : name.full
}

/** For a floating-point field, the defaults 1 and 1.0 are the same. */
function normalizedDefault({ type, default: value }: Field): Json | undefined {
  const kind = type.kind === 'union' ? type.branches[0]?.kind : type.kind
  const isWhole = value instanceof JsonNumber && /^-?\d{1,15}$/.test(value.text)
  return isWhole && (kind === 'float' || kind === 'double') ? new JsonNumber(`${value.text}.0`) : value
}

/** Java writes the digits of an escape in upper case. */
function quoted(text: string): string {
  const json = JSON.stringify(text)
  if (!json.includes('\\u')) return json
  return json.replace(/\\(?:u(....)|.)/g, (whole, digits?: string) => (digits ? `\\u${digits.toUpperCase()}` : whole))
}

/** A whole number keeps all its digits. Any other is a double for Java's clients, and they look a schema up as they
 *  print it: 1.50 as 1.5, and 1e7 as 1.0E7. */
function numberText(text: string): string {
  if (/^-?\d+$/.test(text)) return text === '-0' ? '0' : text
  const value = Number(text)
  if (!Number.isFinite(value)) return text
  if (Object.is(value, -0)) return '-0.0'
  const size = Math.abs(value)
  if (size === 0 || (size >= 1e-3 && size < 1e7)) return Number.isInteger(value) ? `${value}.0` : String(value)
  const shortest = value.toExponential()
  return (shortest.includes('.') ? shortest : value.toExponential(1)).replace(/e\+?/, 'E')
}
