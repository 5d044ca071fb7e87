// The records that a test passes to `produce()`.
import { types } from 'node:util'
import type { OutgoingRecord } from '../../operations/requests/writer.ts'
import { COUNT, checkOptions, checkValue, isObject, type Rule, refuse } from './arguments.ts'

/** A text is written as UTF-8, and bytes as they are. A number, a boolean, an array or an object is written as JSON. */
type Content = string | Uint8Array | number | boolean | object | null

export type RecordToProduce =
  | string
  | Uint8Array
  | {
      readonly key?: Content
      /** Null deletes the key in a compacted topic. */
      readonly value: Content
      readonly headers?:
        | Readonly<Record<string, Content>>
        | readonly { readonly key: string; readonly value: Content }[]
      /** By default, the partition is chosen by the key, as Kafka's Java producer and kafkajs do. */
      readonly partition?: number
      /** A date, or milliseconds since 1970. The default is the current time. */
      readonly timestamp?: Date | number
    }

const isContent = (value: unknown): boolean =>
  value === null ||
  types.isUint8Array(value) ||
  isObject(value) ||
  Array.isArray(value) ||
  /^(string|number|boolean)$/.test(typeof value)
const CONTENT: Rule = ['a text, bytes, null, or data for JSON', isContent]
const IGNORED: Rule = ['anything', () => true]
const RULES: Readonly<Record<string, Rule>> = {
  key: CONTENT,
  value: CONTENT,
  headers: [
    "an object such as { source: 'web' }",
    value =>
      Array.isArray(value)
        ? value.every(each => typeof each?.key === 'string' && isContent(each.value))
        : isObject(value) && Object.values(value).every(isContent)
  ],
  partition: COUNT,
  timestamp: ['a date, or milliseconds since 1970', value => COUNT[1](types.isDate(value) ? value.getTime() : value)],
  // What `records()` returns can be written again.
  offset: IGNORED,
  text: IGNORED
}

/** Throws ERR_USAGE before any record is written. */
export function outgoingRecords(topic: string, records: readonly RecordToProduce[]): readonly OutgoingRecord[] {
  checkValue('produce', 'the records', records, ["a list such as ['one', { key: 'a', value: 'two' }]", Array.isArray])
  return records.map((record, index) => {
    if (typeof record === 'string' || types.isUint8Array(record)) return { topic, key: null, value: bytesOf(record) }
    const call = `produce, record ${index}`
    if (!isObject(record) || record.value === undefined) {
      refuse(call, "it has no value; write 'text', { value: { id: 7 } } for JSON, or { key: 'a', value: null }")
    }
    checkOptions(call, record, RULES, 'field')
    const { key = null, value, headers = [], partition = null, timestamp } = record
    const pairs: [string, Content][] = Array.isArray(headers)
      ? headers.map(each => [each.key, each.value])
      : Object.entries(headers)
    return {
      topic,
      partition,
      timestamp: timestamp === undefined ? null : Number(timestamp),
      key: bytesOf(key),
      value: bytesOf(value),
      // As in kafkajs, a list is a header that is repeated.
      headers: pairs.flatMap(([name, each]) => [each].flat().map(one => ({ key: name, value: bytesOf(one) })))
    }
  })
}

function bytesOf(content: Content): Buffer | null {
  if (content === null) return null
  if (types.isUint8Array(content)) return Buffer.from(content)
  return Buffer.from(typeof content === 'string' ? content : JSON.stringify(content))
}
