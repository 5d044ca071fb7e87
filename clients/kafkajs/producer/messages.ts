// Checks the messages of a send, and converts them for the record writer.
import { types } from 'node:util'
import type { Message } from 'kafkajs'
import type { RecordContent, RecordField } from '../../../protocol/records/builder.ts'
import { kafkajs } from '../hooks/stock.ts'

const RECORD_OVERHEAD_BYTES = 12
const HEADER_OVERHEAD_BYTES = 3

export interface CheckedMessage extends RecordContent {
  readonly original: Message
  readonly partition: number | undefined
  readonly timestamp: number | undefined
  /** An estimate, with one byte for each character. */
  readonly bytes: number
}

/** Throws if the message cannot be encoded. So no send fails after a part of it has been written to a shared batch. */
export function checkMessage(original: Message): CheckedMessage {
  const key = original.key ?? null
  const { value, headers: given } = original
  let bytes = RECORD_OVERHEAD_BYTES + lengthOf(key, 'key') + lengthOf(value, 'value')
  const headers: { key: string; value: RecordField }[] = []
  for (const name of given ? Object.keys(given) : []) {
    const values = given![name]
    if (Array.isArray(values)) for (const each of values) headers.push({ key: name, value: each })
    else if (values !== undefined) headers.push({ key: name, value: values })
  }
  for (const each of headers) bytes += HEADER_OVERHEAD_BYTES + each.key.length + lengthOf(each.value, 'header value')
  const timestamp = original.timestamp ? Number(original.timestamp) : undefined
  if (timestamp !== undefined && !(Number.isInteger(timestamp) && Math.abs(timestamp) < 2 ** 62)) {
    throw new kafkajs.KafkaJSNonRetriableError(
      `The timestamp of a message must be a whole number of milliseconds, but is ${original.timestamp}`
    )
  }
  return { original, partition: original.partition, key, value, headers, timestamp, bytes }
}

function lengthOf(field: unknown, name: string): number {
  if (field === null) return 0
  if (typeof field === 'string') return field.length
  if ((field instanceof Buffer || types.isUint8Array(field)) && field.length === field.byteLength) return field.length
  throw new kafkajs.KafkaJSNonRetriableError(
    `The ${name} of a message must be a string, a Buffer or null, but has the type ${typeof field}`
  )
}

export function bytesOf(messages: readonly CheckedMessage[]): number {
  let bytes = 0
  for (const each of messages) bytes += each.bytes
  return bytes
}
