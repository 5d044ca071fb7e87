// Random descriptions of what an application writes, and of how it reads.
import * as fc from 'fast-check'
import type { Message } from 'kafkajs'

export type PartitionerName = 'unset' | 'default' | 'legacy' | 'custom'

export interface Send {
  readonly messages: Message[]
  readonly isCompressed: boolean
  /** Uses `sendBatch()`, with two entries for the topic. */
  readonly isSplit: boolean
}

export interface Writing {
  readonly partitions: number
  readonly timestampType: 'CreateTime' | 'LogAppendTime'
  readonly partitioner: PartitionerName
  readonly producer: 'plain' | 'idempotent' | 'transactional'
  /** A transactional producer uses one transaction for each step. */
  readonly steps: readonly { readonly sends: readonly Send[]; readonly end: 'commit' | 'abort' }[]
  readonly isConcurrent?: boolean
}

/** What a handler does after a message. A number seeks to that offset, modulo the length of the log. */
export type Action = 'continue' | 'throw' | 'pause' | 'commit' | 'leave-unresolved' | number

export interface Reading {
  readonly handler: 'eachMessage' | 'eachBatch'
  readonly readUncommitted: boolean
  readonly autoCommit: boolean
  readonly eachBatchAutoResolve: boolean
  /** With 1, each fetch returns one record batch. */
  readonly maxBytesPerPartition: number
  /** The group's committed offset, modulo the length of the log. */
  readonly start: number | null
  readonly actions: readonly Action[]
}

/** Later timestamps come from a clock. */
export const LATEST_TIMESTAMP = 1_600_000_000_000

/** The length prefix grows at 64 and at 8,192 bytes. */
const longText = fc
  .tuple(fc.constantFrom('x', 'é', '€'), fc.constantFrom(21, 22, 32, 63, 64, 2731, 8191, 8192))
  .map(([character, count]) => character.repeat(count))

/** The first and the last character of each length in UTF-8, the end of Latin-1, and a byte order mark. */
const unicode = fc.string({ unit: fc.constantFrom(...'\0\x7f\x80\xff\u07ff\u0800\ufeff\uffff\u{10000}\u{10ffff}') })

export const content = fc.oneof(
  fc.string(),
  unicode,
  fc.uint8Array().map(bytes => Buffer.from(bytes)),
  fc.constantFrom<string | Buffer>('', Buffer.alloc(0), 'unpaired \ud83d'),
  longText
)

const headerName = fc
  .oneof(fc.constantFrom('', 'type', 'Type', '0', '17', 'a.b c', 'length', '\0', 'größe'), unicode)
  .filter(name => !(name in {}))

const headers = fc.dictionary(headerName, fc.oneof(content, fc.array(content, { maxLength: 3 })), { maxKeys: 3 })

/** Stock kafkajs takes any record with this key for the end of an aborted transaction. */
const ABORT_MARKER_KEY = Buffer.alloc(4)

function messageIn(partitions: number): fc.Arbitrary<Message> {
  const fields = {
    key: fc.option(content.filter(key => !ABORT_MARKER_KEY.equals(Buffer.from(key)))),
    value: fc.option(content),
    headers,
    timestamp: fc.integer({ min: 0, max: LATEST_TIMESTAMP }).map(String),
    partition: fc.nat(partitions - 1)
  }
  // The built-in partitioners start at a random partition for records without a key.
  return fc
    .record(fields, { requiredKeys: ['value'] })
    .map(message => ((message.key ?? null) === null ? { partition: 0, ...message } : message))
}

export function writingTo(partitions: number): fc.Arbitrary<Writing> {
  const send = fc.record({
    messages: fc.array(messageIn(partitions), { minLength: 1, maxLength: 6 }),
    isCompressed: fc.boolean(),
    isSplit: fc.boolean()
  })
  const step = fc.record({
    sends: fc.array(send, { minLength: 1, maxLength: 2 }),
    end: fc.constantFrom('commit', 'abort')
  })
  return fc.record({
    partitions: fc.constant(partitions),
    timestampType: fc.constantFrom('CreateTime', 'CreateTime', 'LogAppendTime'),
    partitioner: fc.constantFrom('unset', 'default', 'legacy', 'custom'),
    producer: fc.constantFrom('plain', 'idempotent', 'transactional', 'transactional'),
    steps: fc.array(step, { minLength: 1, maxLength: 3 })
  })
}

export function readingWith(maxActions: number): fc.Arbitrary<Reading> {
  const action = fc.oneof(
    fc.constantFrom('continue', 'commit', 'leave-unresolved'),
    fc.constantFrom('throw', 'pause'),
    fc.nat(50)
  )
  return fc.record({
    handler: fc.constantFrom('eachMessage', 'eachBatch'),
    readUncommitted: fc.boolean(),
    autoCommit: fc.constantFrom(true, true, false),
    eachBatchAutoResolve: fc.boolean(),
    maxBytesPerPartition: fc.constantFrom(2 ** 22, 1),
    start: fc.option(fc.nat(50), { freq: 2 }),
    actions: fc.array(action, { maxLength: maxActions })
  })
}
