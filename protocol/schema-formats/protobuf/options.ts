// Interprets options: from the model to the values of descriptor.proto's messages for options, and back.
import { itemsOf, put, type Value, type Values } from './binary.ts'
import { type LinkedField, lookUp, type MessageType, messageOf, qualified, type Scope } from './link.ts'
import { fits, floatOf, floatText, integerOf } from './literals.ts'
import { fieldsOf, valuesOf } from './members.ts'
import { type Literal, type Option, word } from './model.ts'

/** `Field` stands for google.protobuf.FieldOptions, and so on. */
export type OptionsKind =
  'File' | 'Message' | 'Field' | 'Oneof' | 'ExtensionRange' | 'Enum' | 'EnumValue' | 'Service' | 'Method'

const BOOLEANS = new Map([
  ...['true', 'True', 't', '1'].map(text => [text, true] as const),
  ...['false', 'False', 'f', '0'].map(text => [text, false] as const)
])

/** Undefined if the literal is no value of this type, or the type is a message. */
export function scalarValue(type: LinkedField['type'], literal: Literal): Value | undefined {
  if (type === 'string' || type === 'bytes') return literal.kind === 'string' ? literal.bytes : undefined
  if (literal.kind !== 'word') return undefined
  if (type === 'bool') return BOOLEANS.get(literal.text)
  if (type === 'float' || type === 'double') {
    const value = floatOf(literal.text) ?? undefined
    return type === 'float' && value !== undefined ? Math.fround(value) : value
  }
  if (typeof type !== 'string')
    return type.kind === 'enum'
      ? (valuesOf(type).numbers.get(literal.text) ?? scalarValue('int32', literal))
      : undefined
  const integer = integerOf(literal.text)
  if (integer === null || !fits(type, integer)) return undefined
  return type.endsWith('64') ? integer : Number(integer)
}

export function literalOf(type: LinkedField['type'], value: Value): Literal {
  if (Buffer.isBuffer(value)) return { kind: 'string', bytes: value }
  if (type === 'float' || type === 'double') return word(floatText(value as number, type))
  if (typeof type !== 'string' && type.kind === 'enum')
    return word(valuesOf(type).names.get(value as number) ?? String(value))
  if (!(value instanceof Map)) return word(String(value))
  const entries = inOrder(value).map(({ field, items }): [string, Literal] => {
    const literals = items.map(each => literalOf(field.type, each))
    const key = field.extendee ? `[${qualified(field.scope, field.name)}]` : (field.source.group?.name ?? field.name)
    return [key, literals.length === 1 ? (literals[0] as Literal) : { kind: 'list', items: literals }]
  })
  return { kind: 'message', entries: new Map(entries) }
}

const inOrder = (values: Values): { field: LinkedField; items: Value[] }[] =>
  [...values.values()].sort((one, other) => one.field.number - other.field.number)

/** The standard options in the order of descriptor.proto, then the custom ones by number. */
export function optionsOf(type: MessageType, values: Values): Option[] {
  const { positions } = fieldsOf(type)
  const position = (field: LinkedField): number => positions.get(field) ?? positions.size
  return inOrder(values)
    .filter(({ field }) => field.name !== 'uninterpreted_option')
    .sort((one, other) => position(one.field) - position(other.field))
    .flatMap(({ field, items }) => {
      const name = [field.extendee ? `(${qualified(field.scope, field.name)})` : field.name]
      return items.map(each => ({ name, value: literalOf(field.type, each) }))
    })
}

/** `others` are the options that no import defines, or whose value does not fit. Confluent accepts those, so they stay in
 *  the text, but a descriptor cannot hold them. */
export function interpret(
  type: MessageType,
  options: readonly Option[],
  scope: Scope
): { values: Values; others: Option[] } {
  const values: Values = new Map()
  const others = options.filter(option => {
    const path = pathOf(type, option.name, scope)
    const last = path?.pop()
    const items = last && itemsFrom(last, option.value, scope)
    if (path === undefined || last === undefined || items === undefined) return true
    const holder = path.reduce((outer, field) => {
      if (itemsOf(outer, field) === undefined) put(outer, field, new Map())
      return itemsOf(outer, field)?.at(-1) as Values
    }, values)
    for (const item of items) merge(holder, last, item)
    return false
  })
  return { values, others }
}

function merge(values: Values, field: LinkedField, item: Value): void {
  const earlier = field.isRepeated ? undefined : itemsOf(values, field)?.[0]
  if (!(earlier instanceof Map)) put(values, field, item)
  else for (const each of (item as Values).values()) for (const inner of each.items) merge(earlier, each.field, inner)
}

/** An extension is named in parentheses or square brackets. */
export function fieldNamed(type: MessageType, name: string, scope: Scope): LinkedField | undefined {
  const field = /^[([]/.test(name)
    ? lookUp(scope, name.slice(1, -1), ({ extension }) =>
        extension?.extendee?.scope.fullName === type.scope.fullName ? extension : undefined
      )
    : fieldsOf(type).byName.get(name)
  return field && field.number > 0 ? field : undefined
}

function pathOf(type: MessageType, names: readonly string[], scope: Scope): LinkedField[] | undefined {
  const path: LinkedField[] = []
  let holder: MessageType | undefined = type
  for (const name of names) {
    const field: LinkedField | undefined = holder && fieldNamed(holder, name, scope)
    if (field === undefined) return undefined
    path.push(field)
    holder = messageOf(field)
  }
  return path
}

function itemsFrom(field: LinkedField, literal: Literal, scope: Scope): Value[] | undefined {
  const type = messageOf(field)
  const items = (literal.kind === 'list' ? literal.items : [literal]).map(each =>
    type === undefined ? scalarValue(field.type, each) : messageValue(type, each, scope)
  )
  return items.includes(undefined) ? undefined : (items as Value[])
}

function messageValue(type: MessageType, literal: Literal, scope: Scope): Values | undefined {
  if (literal.kind !== 'message') return undefined
  const values: Values = new Map()
  for (const [name, inner] of literal.entries) {
    const field = fieldNamed(type, name, scope)
    const items = field && itemsFrom(field, inner, scope)
    if (field === undefined || items === undefined) return undefined
    for (const item of items) merge(values, field, item)
  }
  return values
}
