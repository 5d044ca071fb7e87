// Finds the fields of a message and the values of an enum. The tables are built when a type is first read or written.
import { type EnumType, jsonNameOf, type LinkedField, type MessageType } from './link.ts'

export function remembered<K extends object, V>(build: (key: K) => V): (key: K) => V {
  const known = new WeakMap<K, V>()
  return key => known.get(key) ?? (known.set(key, build(key)).get(key) as V)
}

export const fieldsOf = remembered(({ fields }: MessageType) => ({
  byNumber: new Map(fields.map(each => [each.number, each])),
  /** Also by the JSON name, and a group by the name of its type. */
  byName: new Map<string, LinkedField>([
    ...fields.map(each => [each.source.group?.name ?? jsonNameOf(each.source), each] as const),
    ...fields.map(each => [each.name, each] as const)
  ]),
  required: fields.filter(each => each.isRequired),
  withoutPresence: fields.filter(each => !each.hasPresence),
  positions: new Map(fields.map((each, position) => [each, position]))
}))

export const valuesOf = remembered(({ source: { values } }: EnumType) => ({
  /** Of aliases, the first. */
  names: new Map(values.toReversed().map(each => [each.number, each.name])),
  numbers: new Map(values.map(each => [each.name, each.number]))
}))
