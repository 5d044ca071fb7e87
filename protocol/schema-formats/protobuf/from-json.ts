// Reads a message from JSON: what to-json.ts prints, and Protobuf's own mapping with its names in camel case and its
// numbers in strings.
import { isArray, isObject, type Json, JsonNumber, type JsonObject, printJson } from '../base/json-tree.ts'
import { DEPTH_MAX, MESSAGES_MAX, pathText, put, slotOf, type Value, type Values, writeMessage } from './binary.ts'
import { type EnumType, entryOf, type LinkedField, type MessageType, messageNamed, type Types } from './link.ts'
import { fits } from './literals.ts'
import { fieldsOf, valuesOf } from './members.ts'
import { refuse, type Scalar, shortened } from './model.ts'
import { fieldNamed } from './options.ts'
import { decimalOf, isAny, wellKnown } from './well-known.ts'

export function fromJsonTree(type: MessageType, json: Json, types: Types): Values {
  return new Reader(types, type.source.name).message(type, json)
}

const textOf = (json: Json): string => (json instanceof JsonNumber ? json.text : typeof json === 'string' ? json : '')
const listed = (names: readonly string[]): string => names.slice(0, 12).join(', ') + (names.length > 12 ? ', ...' : '')

function integerOf(type: Scalar, json: Json): Value | undefined {
  const { unscaled, scale } = decimalOf(textOf(json)) ?? {}
  if (unscaled === undefined || scale === undefined || Math.abs(scale) > 40) return undefined
  const power = 10n ** BigInt(Math.abs(scale))
  const value = scale > 0 ? unscaled / power : unscaled * power
  if ((scale > 0 && unscaled % power !== 0n) || !fits(type, value)) return undefined
  return type.endsWith('64') ? value : Number(value)
}

function scalarOf(type: Scalar, json: Json): Value | undefined {
  if (type === 'bool') return typeof json === 'boolean' ? json : undefined
  if (type === 'string') return typeof json === 'string' && !/\p{Surrogate}/u.test(json) ? Buffer.from(json) : undefined
  if (type === 'bytes') {
    const isBase64 = typeof json === 'string' && /^[\w+/-]*=?=?$/.test(json) && json.replace(/=/g, '').length % 4 !== 1
    return isBase64 ? Buffer.from(json, 'base64') : undefined
  }
  if (type !== 'float' && type !== 'double') return integerOf(type, json)
  const text = textOf(json)
  if (['NaN', 'Infinity', '-Infinity'].includes(text)) return Number(text)
  const value = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN
  const rounded = type === 'float' ? Math.fround(value) : value
  return Number.isFinite(rounded) ? rounded : undefined
}

function enumOf(type: EnumType, json: Json): Value | undefined {
  if (json === null && type.scope.fullName === 'google.protobuf.NullValue') return 0
  return typeof json === 'string' ? valuesOf(type).numbers.get(json) : integerOf('int32', json)
}

/** For other fields, null means absent. */
const holdsNull = ({ type, isRepeated }: LinkedField): boolean =>
  !isRepeated && typeof type !== 'string' && /^google\.protobuf\.(Null)?Value$/.test(type.scope.fullName)
const isZero = (value: Value): boolean =>
  Buffer.isBuffer(value) ? value.length === 0 : Object.is(value, 0) || value === 0n || value === false

class Reader {
  readonly #types: Types
  readonly #path: (string | number)[]
  #depth = 0
  #messages = 0

  constructor(types: Types, name: string) {
    this.#types = types
    this.#path = [name]
  }

  message(type: MessageType, json: Json): Values {
    return this.#nested(() => {
      const known = wellKnown(type)
      const object =
        known?.fields(json) ?? (isObject(json) ? json : this.#expected(known?.expected ?? 'an object', json))
      return isAny(type) && object.has('@type') ? this.#any(type, object) : this.#fields(type, object, object === json)
    })
  }

  #nested(read: () => Values): Values {
    if (++this.#depth > DEPTH_MAX) this.#fail(`messages are nested more than ${DEPTH_MAX} levels deep`)
    if (++this.#messages > MESSAGES_MAX) this.#fail(`there are more than ${MESSAGES_MAX} messages`)
    const values = read()
    this.#depth--
    return values
  }

  #fail(problem: string): never {
    return refuse(pathText(this.#path), problem)
  }

  #expected(what: string, json: Json): never {
    const found = isObject(json) ? 'an object' : isArray(json) ? 'an array' : shortened(printJson(json))
    return this.#fail(`expected ${what}, but found ${found}`)
  }

  #at(step: string | number, read: () => void): void {
    this.#path.push(typeof step === 'string' ? shortened(JSON.stringify(step).slice(1, -1)) : step)
    read()
    this.#path.pop()
  }

  /** The fields of a well-known type are not `asWritten`, so errors do not name them. */
  #fields(type: MessageType, object: JsonObject, asWritten: boolean): Values {
    const values: Values = new Map()
    const seen = new Map<string | number, string>()
    const read = (name: string, json: Json): void => {
      const field = fieldNamed(type, name, this.#types.root)
      if (field === undefined)
        this.#fail(
          `${type.source.name} has no such field; it has ${listed(type.fields.map(each => each.name)) || 'none'}`
        )
      if (json === null && !holdsNull(field)) return
      const other = seen.get(slotOf(field))
      if (other !== undefined)
        this.#fail(
          field.oneof ? `${other} is set too, and both are in the oneof ${field.oneof}` : `it is also given as ${other}`
        )
      seen.set(slotOf(field), name)
      this.#field(field, json, values)
    }
    for (const [name, json] of object) {
      if (asWritten) this.#at(name, () => read(name, json))
      else read(name, json)
    }
    const missing = fieldsOf(type).required.find(each => !values.has(slotOf(each)))
    if (missing !== undefined) this.#at(missing.name, () => this.#fail('it is required, but absent'))
    return values
  }

  #field(field: LinkedField, json: Json, values: Values): void {
    const entry = entryOf(field)
    if (entry !== undefined) {
      if (!isObject(json)) this.#expected('an object', json)
      for (const [key, value] of json) this.#at(key, () => put(values, field, this.#entry(entry, key, value)))
    } else if (field.isRepeated) {
      if (!isArray(json)) this.#expected('an array', json)
      for (const [index, item] of json.entries()) this.#at(index, () => put(values, field, this.#item(field, item)))
    } else {
      const item = this.#item(field, json)
      if (field.hasPresence || !isZero(item)) put(values, field, item)
    }
  }

  #entry([keyField, valueField]: readonly [LinkedField, LinkedField], key: string, value: Json): Values {
    return this.#nested(() => {
      const values: Values = new Map()
      const isBoolean = keyField.type === 'bool' && (key === 'true' || key === 'false')
      put(values, keyField, this.#item(keyField, isBoolean ? key === 'true' : key))
      put(values, valueField, this.#item(valueField, value))
      return values
    })
  }

  #item({ type }: LinkedField, json: Json): Value {
    if (typeof type === 'string') {
      const article = type.startsWith('i') ? 'an' : 'a'
      return scalarOf(type, json) ?? this.#expected(type === 'bytes' ? 'bytes in base64' : `${article} ${type}`, json)
    }
    if (type.kind === 'message') return this.message(type, json)
    return enumOf(type, json) ?? this.#expected(`one of ${listed(type.source.values.map(each => each.name))}`, json)
  }

  #any(any: MessageType, object: JsonObject): Values {
    const url = textOf(object.get('@type') ?? null)
    const type =
      messageNamed(this.#types.root, url.slice(url.lastIndexOf('/') + 1)) ??
      this.#fail(`the schema has no type ${JSON.stringify(shortened(url))}; give type_url, and value in base64`)
    const inner =
      isAny(type) || wellKnown(type)
        ? (object.get('value') ?? null)
        : new Map([...object].filter(([name]) => name !== '@type'))
    const values: Values = new Map()
    put(values, any.fields[0] as LinkedField, Buffer.from(url))
    put(values, any.fields[1] as LinkedField, writeMessage(this.message(type, inner)))
    return values
  }
}
