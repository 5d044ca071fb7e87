// Converts between JSON and the payload of a record: the message indexes, which choose a message of the file, and that
// message.
import { type Codec, SchemaError } from '../base/format.ts'
import { parseJson } from '../base/json-tree.ts'
import { MESSAGES_MAX, type Reading, readMessage, writeMessage } from './binary.ts'
import { fromJsonTree } from './from-json.ts'
import { allMessages, type Container, type MessageType, messageNamed, type Types } from './link.ts'
import { bestFitting, indexesOf, messagesAt, readIndexes } from './message-indexes.ts'
import { shortened } from './model.ts'
import { toJsonText } from './to-json.ts'

/** No message begins with a smaller byte, because no field has the number 0. */
const LOWEST_TAG = 8

export function codecOf(root: Container, types: Types): Codec {
  const reading = (type: MessageType, keeps: boolean): Reading => ({
    types,
    path: [type.source.name],
    budget: keeps ? { max: MESSAGES_MAX, used: 0 } : null
  })
  return {
    decode: (payload, indexes) =>
      withMessage(root, types, payload, indexes, (type, bytes) => {
        const shared = reading(type, true)
        return toJsonText(type, readMessage(type, bytes, shared), shared)
      }),
    check(payload, indexes) {
      withMessage(root, types, payload, indexes, (type, bytes) => readMessage(type, bytes, reading(type, false)))
    },
    messageOf: (payload, indexes) =>
      withMessage(root, types, payload, indexes, (type, bytes) => {
        readMessage(type, bytes, reading(type, false))
        return type.scope.fullName
      }),
    encode(json, name) {
      const type = name === undefined ? firstMessage(root) : chosen(root, name)
      return Buffer.concat([indexesOf(root, type), writeMessage(fromJsonTree(type, parseJson(json), types))])
    }
  }
}

function withMessage<T>(
  root: Container,
  types: Types,
  payload: Buffer,
  header: Buffer | undefined,
  read: (type: MessageType, bytes: Buffer) => T
): T {
  const bare = (): T => read(firstMessage(root), payload)
  if (header?.length === 0 || (header === undefined && payload.length === 0)) return bare()
  const indexes = readIndexes(header ?? payload)
  const isCertain = header !== undefined || (payload[0] as number) < LOWEST_TAG
  if (indexes === null && isCertain) throw new SchemaError('the message indexes are malformed')
  if (indexes === null) return bare()
  const candidates = messagesAt(root, indexes.path)
  if (!isCertain && candidates.length === 0) return bare()
  const bytes = header === undefined ? payload.subarray(indexes.length) : payload
  try {
    return read(bestFitting(candidates, bytes, types) ?? noMessage(root, indexes.path), bytes)
  } catch (cause) {
    // Four indexes or more begin like a field, and the client of kafkajs writes no indexes.
    if (isCertain || !(cause instanceof SchemaError)) throw cause
    return bare()
  }
}

const firstMessage = (root: Container): MessageType => messagesAt(root, [0])[0] ?? noMessage(root, [0])

function noMessage(root: Container, path: readonly number[]): never {
  throw new SchemaError(
    root.messages.length === 0
      ? 'the schema has no message'
      : `the schema has no message with the indexes [${path.join(', ')}]`
  )
}

/** By its full name, its name in the package, or its last name if no other message has that. */
function chosen(root: Container, name: string): MessageType {
  const all = allMessages(root).filter(each => !each.isMapEntry)
  const resolved = messageNamed(root.scope, name)
  const found = resolved && all.includes(resolved) ? [resolved] : all.filter(each => each.source.name === name)
  if (found.length === 1) return found[0] as MessageType
  const names = (found.length > 1 ? found : all).slice(0, 12).map(each => each.scope.fullName)
  throw new SchemaError(
    `${JSON.stringify(shortened(name))} does not name one message of the schema: choose from ${names.join(', ') || 'none'}`
  )
}
