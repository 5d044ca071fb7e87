// Prints a message as JSON, in Protobuf's mapping with two differences: fields have their names of the .proto file, and
// 64-bit integers are numbers with all their digits. A field that cannot be absent is printed even if it is zero.
import { SchemaError } from '../base/format.ts'
import { DEPTH_MAX, itemsOf, type Reading, readMessage, type Value, type Values } from './binary.ts'
import { entryOf, type LinkedField, type MessageType, messageNamed, messageOf, qualified } from './link.ts'
import { fieldsOf, valuesOf } from './members.ts'
import { isAny, wellKnown } from './well-known.ts'

/** A few bytes can stand for many empty messages, each with many fields. */
export const JSON_VALUES_MAX = 2_000_000
export const JSON_LENGTH_MAX = 32 * 1024 * 1024

const NO_BYTES = Buffer.alloc(0)

export function toJsonText(type: MessageType, values: Values, reading: Reading): string {
  return new Printer(reading).message(type, values)
}

function zeroOf({ type }: LinkedField): Value {
  if (typeof type !== 'string') return type.kind === 'message' ? new Map() : (type.source.values[0]?.number ?? 0)
  if (type === 'string' || type === 'bytes') return NO_BYTES
  return type === 'bool' ? false : 0
}

function floatJson(value: number, type: 'float' | 'double'): string {
  if (!Number.isFinite(value)) return `"${value}"`
  if (Object.is(value, -0)) return '-0'
  // The fewest digits that give the same 32 bits.
  for (let digits = 6; type === 'float' && digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === value) return String(short)
  }
  return String(value)
}

function scalarJson({ type }: LinkedField, value: Value): string {
  if (Buffer.isBuffer(value)) return JSON.stringify(value.toString(type === 'bytes' ? 'base64' : 'utf8'))
  if (type === 'float' || type === 'double') return floatJson(value as number, type)
  if (typeof type === 'string' || type.kind !== 'enum') return String(value)
  if (type.scope.fullName === 'google.protobuf.NullValue') return 'null'
  return JSON.stringify(valuesOf(type).names.get(value as number) ?? value)
}

class Printer {
  readonly #reading: Reading
  #values = 0
  #length = 0
  #depth = 0

  constructor(reading: Reading) {
    this.#reading = reading
  }

  message(type: MessageType, values: Values): string {
    // Each message in an Any is read on its own, so the reader's limit does not cover their sum.
    if (++this.#depth > DEPTH_MAX) throw new SchemaError(`messages are nested more than ${DEPTH_MAX} levels deep`)
    const text = this.#wellKnown(type, values) ?? `{${this.#members(type, values).join(',')}}`
    this.#depth--
    return text
  }

  #counted(text: string): string {
    this.#length += text.length
    if (++this.#values > JSON_VALUES_MAX || this.#length > JSON_LENGTH_MAX)
      throw new SchemaError(
        `as JSON, the record has more than ${JSON_VALUES_MAX} names and values or ${JSON_LENGTH_MAX} characters`
      )
    return text
  }

  #members(type: MessageType, values: Values): string[] {
    const { withoutPresence, positions } = fieldsOf(type)
    const position = (field: LinkedField): number => positions.get(field) ?? positions.size + field.number
    const present = [...values.values()].map(each => each.field).filter(each => each.hasPresence || each.extendee)
    const fields =
      present.length === 0
        ? withoutPresence
        : [...withoutPresence, ...present].sort((one, other) => position(one) - position(other))
    return fields.map(field => {
      const name = field.extendee ? `[${qualified(field.scope, field.name)}]` : field.name
      return this.#counted(`"${name}":`) + this.#field(field, values)
    })
  }

  #field(field: LinkedField, values: Values): string {
    const items = itemsOf(values, field) ?? []
    const entry = entryOf(field)
    if (entry !== undefined) {
      const pairs = new Map(items.map(each => [this.#single(entry[0], each as Values), each as Values]))
      const texts = [...pairs].map(
        ([key, each]) => `${key.startsWith('"') ? key : `"${key}"`}:${this.#single(entry[1], each)}`
      )
      return `{${texts.join(',')}}`
    }
    return field.isRepeated ? `[${items.map(each => this.#item(field, each)).join(',')}]` : this.#single(field, values)
  }

  #single(field: LinkedField, values: Values): string {
    return this.#item(field, itemsOf(values, field)?.[0] ?? zeroOf(field))
  }

  #item(field: LinkedField, value: Value): string {
    const type = messageOf(field)
    return type === undefined ? this.#counted(scalarJson(field, value)) : this.message(type, value as Values)
  }

  #wellKnown(type: MessageType, values: Values): string | undefined {
    const items = (number: number): readonly Value[] => values.get(number)?.items ?? []
    if (isAny(type)) return this.#any(`${items(1)[0] ?? ''}`, (items(2)[0] ?? NO_BYTES) as Buffer)
    const known = wellKnown(type)
    if (known === undefined) return undefined
    if (known.show !== undefined) {
      const text = known.show(items)
      return text && this.#counted(text)
    }
    const [set] = values.values()
    return this.#field(set?.field ?? (type.fields[0] as LinkedField), values)
  }

  /** Undefined, for the plain fields, if the schema does not define the type or the bytes do not fit it. */
  #any(url: string, bytes: Buffer): string | undefined {
    const type = messageNamed(this.#reading.types.root, url.slice(url.lastIndexOf('/') + 1))
    if (type === undefined) return undefined
    let values: Values
    try {
      values = readMessage(type, bytes, this.#reading)
    } catch (cause) {
      if (!(cause instanceof SchemaError)) throw cause
      // An error costs as much time as some dozens of values.
      this.#values += 50
      return undefined
    }
    const members =
      isAny(type) || wellKnown(type) ? [`"value":${this.message(type, values)}`] : this.#members(type, values)
    return `{${[this.#counted(`"@type":${JSON.stringify(url)}`), ...members].join(',')}}`
  }
}
