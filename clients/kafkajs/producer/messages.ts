// Checks the messages of a send, and converts them for the record writer.

import { types } from 'node:util'
import type { Message } from 'kafkajs'
import type { RecordField } from '../../../protocol/records/builder.ts'
import { estimatedBytes, type ProducerRecord } from '../../cluster/produce/context.ts'
import { kafkajs } from '../hooks/stock.ts'

export interface CheckedMessage extends ProducerRecord {
  readonly original: Message
  readonly partition: number | undefined
}

/** Throws if the message cannot be encoded. So no send fails after a part of it has been written to a shared batch. */
export function checkMessage(original: Message): CheckedMessage {
  const key = original.key ?? null
  const { value, headers: given } = original
  checkField(key, 'key')
  checkField(value, 'value')
  const headers: { key: string; value: RecordField }[] = []
  for (const name of given ? Object.keys(given) : []) {
    const values = given![name]
    if (Array.isArray(values)) for (const each of values) headers.push({ key: name, value: each })
    else if (values !== undefined) headers.push({ key: name, value: values })
  }
  for (const each of headers) checkField(each.value, 'header value')
  const timestamp = original.timestamp ? Number(original.timestamp) : undefined
  if (timestamp !== undefined && !(Number.isInteger(timestamp) && Math.abs(timestamp) < 2 ** 62)) {
    throw new kafkajs.KafkaJSNonRetriableError(
      `The timestamp of a message must be a whole number of milliseconds, but is ${original.timestamp}`
    )
  }
  const bytes = estimatedBytes({ key, value, headers })
  return { original, partition: original.partition, key, value, headers, timestamp, bytes }
}

function checkField(field: unknown, name: string): void {
  if (field === null || typeof field === 'string') return
  if ((field instanceof Buffer || types.isUint8Array(field)) && field.length === field.byteLength) return
  throw new kafkajs.KafkaJSNonRetriableError(
    `The ${name} of a message must be a string, a Buffer or null, but has the type ${typeof field}`
  )
}
