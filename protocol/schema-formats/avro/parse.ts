// Reads the text of an Avro schema. It accepts what Java's Schema.Parser accepts: comments, a name that is used before
// its definition, and a definition that is repeated unchanged.
import { SchemaError } from '../base/format.ts'
import { isArray, isObject, type Json, JsonNumber, type JsonObject, parseJson } from '../base/json-tree.ts'
import {
  branchName,
  type Declared,
  describeValue,
  type EnumType,
  type Field,
  type FixedType,
  isPrimitive,
  type Name,
  type Named,
  type RecordType,
  shortened,
  type Type
} from './model.ts'
import { structureOf } from './print.ts'

/** A namespace is written once and becomes part of many names, so it could multiply the size of a schema. */
export const FULL_NAME_LENGTH_MAX = 500

const TYPE_KEYS = new Set('type name namespace doc aliases fields symbols size items values'.split(' '))
const ENUM_KEYS = new Set([...TYPE_KEYS, 'default'])
const FIELD_KEYS = new Set(['name', 'type', 'doc', 'default', 'order', 'aliases'])
const ORDERS = ['ascending', 'descending', 'ignore']
const NO_PROPERTIES: JsonObject = new Map()
const VALID_NAME = /^[A-Za-z_]\w*$/
const FIXED_SIZE_MAX = 2 ** 31 - 9

/** Where the parser is. */
interface Place {
  readonly namespace: string
  /** For messages. Empty at the root. */
  readonly path: string
}

/** Parses a schema after those that it refers to, and keeps the named types of all. */
export class Parser {
  /** A type that is not defined yet has only its name, and gets the rest in place. */
  readonly #types = new Map<string, Named>()
  /** The path of the first use of each type that is not defined yet. */
  readonly #missing = new Map<string, string>()
  #checksNames = false
  #records: RecordType[] = []

  /** Returns the schema and the records that the text defines. */
  parse(text: string, checksNames: boolean): { root: Type; records: readonly RecordType[] } {
    this.#checksNames = checksNames
    this.#records = []
    const root = this.#type(parseJson(text, { allowsComments: true }), { namespace: '', path: '' })
    return { root, records: this.#records }
  }

  missingNames(): string[] {
    return [...this.#missing.keys()]
  }

  requireAllDefined(): void {
    for (const [name, path] of this.#missing)
      fail(path, `the type "${shortened(name)}" is not defined: correct the name, define it, or add a reference to it`)
  }

  #type(json: Json, place: Place): Type {
    if (typeof json === 'string')
      return isPrimitive(json) ? { kind: json, properties: NO_PROPERTIES } : this.#use(json, place)
    if (isArray(json)) return this.#union(json, place)
    if (!isObject(json)) fail(place.path, `a type is a name, an object or an array, not ${describeValue(json)}`)
    const kind = requiredText(json, 'type', place.path)
    if (isPrimitive(kind)) return { kind, properties: propertiesOf(json, TYPE_KEYS) }
    if (kind === 'array' || kind === 'map') {
      const element = this.#type(required(json, kind === 'array' ? 'items' : 'values', place.path), place)
      return { kind, element, properties: propertiesOf(json, TYPE_KEYS) }
    }
    return ['record', 'error', 'enum', 'fixed'].includes(kind)
      ? this.#define(kind, json, place)
      : this.#use(kind, place)
  }

  #union(json: readonly Json[], place: Place): Type {
    const names = new Set<string>()
    const branches = json.map(each => {
      if (isArray(each)) fail(place.path, 'a union cannot be a branch of a union')
      const branch = this.#type(each, place)
      const name = branchName(branch)
      if (names.has(name)) fail(place.path, `the union has "${shortened(name)}" twice`)
      names.add(name)
      return branch
    })
    return { kind: 'union', branches }
  }

  #use(text: string, place: Place): Named {
    const name = nameOf(text, place)
    const defined = [name.full, text].find(each => this.#types.has(each) && !this.#missing.has(each))
    if (defined === undefined && !this.#types.has(name.full)) {
      this.#types.set(name.full, { name } as Named)
      this.#missing.set(name.full, place.path)
    }
    return this.#types.get(defined ?? name.full) as Named
  }

  #define(kind: string, json: JsonObject, outer: Place): Named {
    const namespace = optionalText(json, 'namespace') ?? outer.namespace
    const name = nameOf(requiredText(json, 'name', outer.path), { ...outer, namespace })
    const place = { namespace: name.namespace, path: outer.path || shortened(name.short) }
    if (isPrimitive(name.full)) fail(place.path, `a type cannot be named "${name.full}"`)
    for (const part of name.full.split('.')) this.#checkName(part, place.path, name.full)
    const isFirst = !this.#types.has(name.full) || this.#missing.delete(name.full)
    const type = this.#types.get(name.full) ?? ({ name } as Named)
    this.#types.set(name.full, type)
    const aliases = aliasesOf(json, place.path).map(alias => nameOf(alias, place))
    for (const alias of aliases) this.#checkName(alias.short, place.path)
    const properties = propertiesOf(json, kind === 'enum' ? ENUM_KEYS : TYPE_KEYS)
    const definition = this.#body(kind, json, { name, doc: optionalText(json, 'doc'), aliases, properties }, place)
    if (isFirst) {
      Object.assign(type, definition)
      if (type.kind === 'record') this.#records.push(type)
    } else if (type.kind === undefined || structureOf(type) !== structureOf(definition))
      fail(place.path, `"${shortened(name.full)}" is defined twice: use only its name the second time`)
    return type
  }

  #body(kind: string, json: JsonObject, declared: Declared, place: Place): Named {
    if (kind === 'enum') return this.#enum(json, declared, place.path)
    if (kind === 'fixed') return fixedOf(json, declared, place.path)
    const fields = new Map<string, Field>()
    for (const each of requiredArray(json, 'fields', place.path)) {
      const field = this.#field(each, place)
      if (fields.has(field.name)) fail(place.path, `the field "${shortened(field.name)}" occurs twice`)
      fields.set(field.name, field)
    }
    return { kind: 'record', ...declared, isError: kind === 'error', fields }
  }

  #field(json: Json, record: Place): Field {
    if (!isObject(json)) fail(record.path, `a field is an object with "name" and "type", not ${describeValue(json)}`)
    const name = optionalText(json, 'name') ?? fail(record.path, 'a field needs a "name", which is a string')
    this.#checkName(name, record.path)
    const path = `${record.path}.${shortened(name)}`
    const type = this.#type(required(json, 'type', path), { namespace: record.namespace, path })
    const order = json.has('order') ? requiredText(json, 'order', path).toLowerCase() : 'ascending'
    if (!ORDERS.includes(order)) fail(path, '"order" must be ascending, descending or ignore')
    return {
      name,
      type,
      doc: optionalText(json, 'doc'),
      default: defaultOf(json.get('default'), type),
      order,
      aliases: aliasesOf(json, path),
      properties: propertiesOf(json, FIELD_KEYS)
    }
  }

  #enum(json: JsonObject, declared: Declared, path: string): EnumType {
    const positions = new Map<string, number>()
    for (const symbol of requiredArray(json, 'symbols', path)) {
      if (typeof symbol !== 'string') fail(path, `a symbol is a string, not ${describeValue(symbol)}`)
      this.#checkName(symbol, path)
      if (positions.has(symbol)) fail(path, `the symbol "${shortened(symbol)}" occurs twice`)
      positions.set(symbol, positions.size)
    }
    const fallback = optionalText(json, 'default')
    if (fallback !== undefined && !positions.has(fallback))
      fail(path, `the default "${shortened(fallback)}" is not one of the symbols`)
    return { kind: 'enum', ...declared, symbols: [...positions.keys()], positions, default: fallback }
  }

  #checkName(part: string, path: string, whole = part): void {
    if (this.#checksNames && !VALID_NAME.test(part))
      fail(
        path,
        `"${shortened(whole)}" is not a valid name: use A to Z, a to z, digits and _, and do not begin with a digit`
      )
  }
}

function fixedOf(json: JsonObject, declared: Declared, path: string): FixedType {
  const size = required(json, 'size', path)
  if (!(size instanceof JsonNumber && /^\d+$/.test(size.text) && Number(size.text) <= FIXED_SIZE_MAX))
    fail(path, `"size" must be a number of bytes, not ${describeValue(size)}`)
  return { kind: 'fixed', ...declared, size: Number(size.text) }
}

function nameOf(text: string, place: Place): Name {
  const dot = text.lastIndexOf('.')
  const namespace = dot < 0 ? place.namespace : text.slice(0, dot)
  const short = text.slice(dot + 1)
  const full = namespace === '' ? short : `${namespace}.${short}`
  if (full.length > FULL_NAME_LENGTH_MAX)
    fail(place.path, `the name "${shortened(full)}" has more than ${FULL_NAME_LENGTH_MAX} characters`)
  return { short, namespace, full }
}

/** Java reads a string as the default of a floating-point field if it holds a number. */
function defaultOf(json: Json | undefined, type: Type): Json | undefined {
  const isNumberInString =
    (type.kind === 'float' || type.kind === 'double') &&
    typeof json === 'string' &&
    /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(json.trim()) &&
    Number.isFinite(Number(json))
  return isNumberInString ? new JsonNumber(Number(json).toExponential()) : json
}

function aliasesOf(json: JsonObject, path: string): string[] {
  if (!json.has('aliases')) return []
  const aliases = requiredArray(json, 'aliases', path).map(alias =>
    typeof alias === 'string' ? alias : fail(path, `an alias is a string, not ${describeValue(alias)}`)
  )
  return [...new Set(aliases)]
}

function propertiesOf(json: JsonObject, reserved: ReadonlySet<string>): JsonObject {
  const entries = [...json].filter(([key]) => !reserved.has(key))
  return entries.length === 0 ? NO_PROPERTIES : new Map(entries)
}

function optionalText(json: JsonObject, key: string): string | undefined {
  const value = json.get(key)
  return typeof value === 'string' ? value : undefined
}

function required(json: JsonObject, key: string, path: string): Json {
  const value = json.get(key)
  return value === undefined ? fail(path, `"${key}" is missing`) : value
}

function requiredText(json: JsonObject, key: string, path: string): string {
  const value = required(json, key, path)
  return typeof value === 'string' ? value : fail(path, `"${key}" must be a string, not ${describeValue(value)}`)
}

function requiredArray(json: JsonObject, key: string, path: string): readonly Json[] {
  const value = required(json, key, path)
  return isArray(value) ? value : fail(path, `"${key}" must be an array, not ${describeValue(value)}`)
}

function fail(path: string, problem: string): never {
  throw new SchemaError(path === '' ? problem : `${path}: ${problem}`)
}
