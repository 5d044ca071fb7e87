// What a new schema must fulfil beyond its grammar: the rules of protoc without which a client could not build the types,
// or records would be ambiguous.
import {
  allMessages,
  type Container,
  type EnumType,
  type LinkedField,
  type MessageType,
  messageNamed,
  qualified,
  undefinedType
} from './link.ts'
import {
  FIELD_NUMBER_MAX,
  type File,
  isScalar,
  optionValue,
  optionWord,
  type Range,
  type Reserved,
  refuse,
  shortened
} from './model.ts'
import { scalarValue } from './options.ts'

/** Protobuf keeps these numbers for itself. */
const INTERNAL: Range = { from: 19_000, to: 19_999 }

export function checkNew(root: Container): void {
  const messages = allMessages(root)
  for (const container of [root, ...messages]) {
    checkNames(container)
    for (const each of container.enums) checkEnum(each, root.file)
    for (const each of container.extensions) checkField(each, root.file)
  }
  for (const each of messages) checkMessage(each)
  for (const { name, methods } of root.file.services) {
    for (const { type } of methods.flatMap(each => [each.input, each.output]))
      if (messageNamed(root.scope, type) === undefined) undefinedType(shortened(name), type)
  }
}

function checkNames(container: Container | MessageType): void {
  const members = 'kind' in container ? [...container.fields, ...container.source.oneofs] : container.file.services
  const types = [...container.messages, ...container.enums].map(each => each.source)
  const seen = new Set<string>()
  for (const { name } of [...members, ...types, ...container.extensions]) {
    if (seen.has(name)) refuse(qualified(container.scope, shortened(name)), 'this name is defined twice')
    seen.add(name)
  }
}

/** Returns a test that takes logarithmic time. */
function covering(ranges: readonly Range[], place: string): (number: number) => boolean {
  const sorted = ranges.toSorted((one, other) => one.from - other.from)
  let highest = Number.NEGATIVE_INFINITY
  const reach = sorted.map(({ from, to }) => {
    if (to < from) refuse(place, `the range ${from} to ${to} ends before it begins`)
    highest = Math.max(highest, to)
    return highest
  })
  return number => {
    let low = 0
    let high = sorted.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((sorted[middle] as Range).from <= number) low = middle + 1
      else high = middle
    }
    return low > 0 && (reach[low - 1] as number) >= number
  }
}

function checkMembers(
  place: string,
  members: readonly { readonly name: string; readonly number: number }[],
  reserved: readonly Reserved[],
  allowsAliases: boolean
): void {
  const items = reserved.flat()
  const names = new Set(items.filter(each => typeof each === 'string'))
  const isReserved = covering(
    items.filter(each => typeof each !== 'string'),
    place
  )
  const owners = new Map<number, string>()
  for (const { name, number } of members) {
    const fail = (problem: string): never => refuse(`${place}.${shortened(name)}`, problem)
    const owner = owners.get(number)
    if (names.has(name)) fail('this name is reserved')
    if (isReserved(number)) fail(`the number ${number} is reserved`)
    if (owner !== undefined && !allowsAliases) fail(`${shortened(owner)} has the number ${number} already`)
    owners.set(number, name)
  }
}

function checkMessage({ scope, source, fields, file }: MessageType): void {
  for (const each of fields) checkField(each, file)
  checkMembers(scope.fullName, fields, source.reserved, false)
  for (const { name, fields: members } of source.oneofs)
    if (members.length === 0) refuse(qualified(scope, shortened(name)), 'a oneof needs a field')
}

function checkField({ source, scope, type, isRepeated, extendee }: LinkedField, file: File): void {
  const { number, mapKey } = source
  const fail = (problem: string): never => refuse(qualified(scope, source.name), problem)
  if (number < 1 || number > FIELD_NUMBER_MAX) fail(`the number ${number} is not between 1 and ${FIELD_NUMBER_MAX}`)
  if (number >= INTERNAL.from && number <= INTERNAL.to)
    fail(`Protobuf keeps the numbers ${INTERNAL.from} to ${INTERNAL.to} for itself`)
  if (mapKey !== undefined && extendee !== undefined) fail('an extension cannot be a map')
  if (mapKey !== undefined && (!isScalar(mapKey) || ['float', 'double', 'bytes'].includes(mapKey)))
    fail(`the keys of a map are integers, booleans or strings, not ${mapKey}`)
  const given = optionValue(source.options, 'default')
  if (file.syntax === 'proto3') {
    if (source.label === 'required') fail('proto3 has no required fields')
    if (source.group !== undefined) fail('proto3 has no groups')
    if (given !== undefined) fail('proto3 has no defaults')
  }
  if (given !== undefined && (isRepeated || scalarValue(type, given) === undefined))
    fail('the default does not fit its type')
}

function checkEnum({ scope, source }: EnumType, file: File): void {
  const { values } = source
  if (values.length === 0) refuse(scope.fullName, 'an enum needs a value')
  // protoc wants it first, but the normal form puts negative values before it.
  if (file.syntax === 'proto3' && !values.some(each => each.number === 0))
    refuse(scope.fullName, 'an enum of proto3 needs a value with the number 0')
  if (new Set(values.map(each => each.name)).size < values.length)
    refuse(scope.fullName, 'two values have the same name')
  checkMembers(scope.fullName, values, source.reserved, optionWord(source.options, 'allow_alias') === 'true')
}
