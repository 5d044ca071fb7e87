// The message indexes of a record: the path to its message in the file.
//
// Writers count nested messages in two ways. Confluent's Java client counts those that the stored text declares. Clients
// that go by their own descriptor also count the entry type of each `map<,>`, at a place that the stored text does not keep.
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'
import { SchemaError } from '../base/format.ts'
import { readMessage } from './binary.ts'
import type { Container, MessageType, Types } from './link.ts'
import { NESTING_MAX } from './model.ts'

/** A payload is read once for each. */
const CANDIDATES_MAX = 8

export function readIndexes(bytes: Buffer): { path: number[]; length: number } | null {
  if (bytes[0] === 0) return { path: [0], length: 1 }
  const reader = new BinaryReader(bytes)
  try {
    const count = reader.sint32()
    if (count < 1 || count > NESTING_MAX || count >= bytes.length) return null
    return { path: Array.from({ length: count }, () => reader.sint32()), length: reader.pos }
  } catch {
    return null
  }
}

export function indexesOf(root: Container, type: MessageType): Uint8Array {
  const path: number[] = []
  for (let inner: MessageType | undefined = type; inner !== undefined;) {
    const outer: MessageType | undefined =
      inner.scope.parent === root.scope ? undefined : (inner.scope.parent?.type as MessageType)
    path.unshift(orderOf(outer ?? root).declaredFirst.indexOf(inner))
    inner = outer
  }
  const writer = new BinaryWriter()
  for (const number of path.length === 1 && path[0] === 0 ? [0] : [path.length, ...path]) writer.sint32(number)
  return writer.finish()
}

interface Order {
  /** As Java counts. The types of maps and groups follow. */
  readonly declaredFirst: readonly MessageType[]
  readonly withoutEntries: readonly MessageType[]
  /** The number of entry types that the text does not declare. */
  readonly maps: number
}

const orders = new WeakMap<Container, Order>()

export function orderOf(outer: Container): Order {
  const { messages } = outer
  const order = orders.get(outer) ?? {
    declaredFirst: [...messages.filter(each => !each.madeFor), ...messages.filter(each => each.madeFor)],
    withoutEntries: messages.filter(each => !each.isMapEntry),
    maps: messages.filter(each => each.isMapEntry && each.madeFor).length
  }
  orders.set(outer, order)
  return order
}

/** The messages that a writer may mean, with Java's first. */
export function messagesAt(root: Container, path: readonly number[]): readonly MessageType[] {
  let found: readonly MessageType[] | undefined
  for (const index of path) found = (found ?? [root]).flatMap(each => nestedAt(each, index)).slice(0, CANDIDATES_MAX)
  return found ?? []
}

function nestedAt(outer: Container, index: number): MessageType[] {
  if (index < 0) return []
  const { declaredFirst, withoutEntries, maps } = orderOf(outer)
  const inDescriptor = outer.messages[index]
  if (maps === 0 && inDescriptor?.isMapEntry === false && inDescriptor === declaredFirst[index]) return [inDescriptor]
  const afterSomeMaps = withoutEntries.slice(Math.max(0, index - maps), index + 1)
  const all = new Set([declaredFirst[index], inDescriptor, ...afterSomeMaps])
  return [...all].filter((each): each is MessageType => each?.isMapEntry === false)
}

/** The first of the messages that know the most fields of the payload. */
export function bestFitting(candidates: readonly MessageType[], bytes: Buffer, types: Types): MessageType | undefined {
  if (candidates.length < 2) return candidates[0]
  const counts = candidates.map(each => unknownFields(each, bytes, types))
  return candidates[counts.indexOf(Math.min(...counts))]
}

/** Infinity if the bytes are not such a message. */
function unknownFields(type: MessageType, bytes: Buffer, types: Types): number {
  let count = 0
  try {
    readMessage(type, bytes, { types, path: [], budget: null, onUnknownField: () => count++ })
    return count
  } catch (error) {
    if (error instanceof SchemaError) return Number.POSITIVE_INFINITY
    throw error
  }
}
