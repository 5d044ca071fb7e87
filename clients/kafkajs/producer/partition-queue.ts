// The records that wait for one partition, in the order of their sends. Small sends that wait together share a batch, so
// that what piles up during a failover does not need a round trip for each send.
import type { Message, RecordMetadata } from 'kafkajs'
import type { Place } from '../by-topic.ts'
import type { Identity } from '../internals.ts'
import type { Failures } from '../waiting.ts'

const SHARED_BYTES = 64 * 1024
/** The sends of a batch give up together, so they must be of about the same age. */
const SHARED_MS = 1000
const RECORD_OVERHEAD_BYTES = 20
const SEQUENCES = 2 ** 31

export interface Send {
  readonly id: number
  readonly acks: number
  readonly timeout: number | undefined
  readonly compression: number
}

/** What one send has for one partition. */
export interface Part {
  readonly send: Send
  readonly messages: Message[]
  resolve(stored: RecordMetadata[]): void
  reject(error: Error): void
}

export interface Batch extends Place, Failures {
  readonly queue: PartitionQueue
  readonly parts: Part[]
  readonly createdMs: number
  /** Batches of the same kind can be in one request. */
  kind: string
  /** Infinite if no further part may join. */
  bytes: number
  /** True if an attempt may have stored the batch. */
  isInDoubt: boolean
  /** The same in all attempts, so that the leader recognizes a repetition. */
  stamp: { readonly identity: Identity; readonly sequence: number } | undefined
}

export class PartitionQueue implements Place {
  readonly topic: string
  readonly partition: number
  waiting: Batch[] = []
  inFlight = 0
  /** The broker that has the batches in flight. */
  leader: number | undefined
  /** True from a failure until the next attempt. */
  isResting = false
  /** True from a failure until a success. */
  isFailing = false
  #isSharing = true
  #next: Batch['stamp']

  constructor({ topic, partition }: Place) {
    this.topic = topic
    this.partition = partition
  }

  add(part: Part): void {
    const kind = `${part.send.acks} ${part.send.timeout} ${part.send.compression}`
    const bytes = this.#isSharing ? sharedBytesOf(part.messages) : Number.POSITIVE_INFINITY
    const last = this.waiting.at(-1)
    if (last?.kind === kind && last.bytes + bytes <= SHARED_BYTES && performance.now() < last.createdMs + SHARED_MS) {
      last.parts.push(part)
      last.bytes += bytes
    } else this.waiting.push(this.#batchOf(part, kind, bytes))
  }

  #batchOf(part: Part, kind: string, bytes: number): Batch {
    const { topic, partition } = this
    const createdMs = performance.now()
    return {
      topic,
      partition,
      queue: this,
      parts: [part],
      createdMs,
      kind,
      bytes,
      count: 0,
      sinceMs: 0,
      isInDoubt: false,
      stamp: undefined
    }
  }

  take(leader: number | undefined): Batch {
    const batch = this.waiting.shift()!
    batch.bytes = Number.POSITIVE_INFINITY
    this.inFlight++
    this.leader = leader
    return batch
  }

  putBack(batch: Batch): void {
    const later = this.waiting.findIndex(each => each.parts[0]!.send.id > batch.parts[0]!.send.id)
    this.waiting.splice(later < 0 ? this.waiting.length : later, 0, batch)
  }

  /** Gives each send of a refused batch a request of its own, so that only the one at fault fails. */
  separate(batch: Batch, isTooLarge: boolean): void {
    if (isTooLarge) this.#isSharing = false
    const single = batch.isInDoubt ? [batch] : batch.parts.map(part => this.#batchOf(part, '', batch.bytes))
    for (const each of single) this.putBack(Object.assign(each, { kind: aloneKindOf(each) }))
  }

  stamp(batch: Batch, identity: Identity): void {
    batch.stamp ??= this.#next?.identity === identity ? this.#next : { identity, sequence: 0 }
  }

  /** `stored` is undefined with acks 0. */
  confirm({ parts, stamp }: Batch, stored: RecordMetadata | undefined): void {
    const base = BigInt(stored?.baseOffset ?? -1)
    let count = 0
    for (const { resolve, messages } of parts) {
      if (stored === undefined) resolve([])
      else resolve([base < 0 ? stored : { ...stored, baseOffset: String(base + BigInt(count)) }])
      count += messages.length
    }
    this.isFailing = false
    this.#next = stamp && { identity: stamp.identity, sequence: (stamp.sequence + count) % SEQUENCES }
  }
}

export const aloneKindOf = (batch: Batch): string => `only ${batch.parts[0]!.send.id}`

/** kafkajs gets the greatest timestamp of a batch wrong if only some records have one, so those share none. */
function sharedBytesOf(messages: Message[]): number {
  return messages.some(each => each.timestamp != null) ? Number.POSITIVE_INFINITY : bytesOf(messages)
}

/** An estimate. */
export function bytesOf(messages: Message[]): number {
  let bytes = 0
  for (const { key, value, headers } of messages) {
    bytes += RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
    if (headers) for (const each of Object.entries(headers).flat(2)) bytes += each?.length ?? 0
  }
  return bytes
}
