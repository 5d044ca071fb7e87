// What the workloads need from a client library.
import type { Outgoing, ReadRow, SendRow } from './rows.ts'

export interface Client {
  readonly name: string
  readonly api: 'kafkajs' | 'platformatic' | 'rdkafka'
  /** The path of the library's entry module. */
  readonly entry: string
}

export interface Place {
  readonly brokers: string[]
  readonly topic: string
  /** The process must trust the brokers' certificate authority. */
  readonly isTls?: boolean
}

export interface Incoming {
  readonly key: Buffer | null
  readonly value: Buffer | null
}

export interface Subscription {
  readonly groupId: string
  readonly handler: ReadRow['handler']
  readonly replay?: ReadRow['replay']
  readonly maxWaitMs: number
  readonly onRecord: (record: Incoming) => void
}

export interface Member {
  assignedPartitions(): number
  close(): Promise<unknown>
}

/** Resolves when all replicas have the records. */
export type Send = (records: Outgoing[]) => Promise<unknown>

export type SendSettings = Partial<Pick<SendRow, 'isIdempotent' | 'codec' | 'loops'>>

export interface Library {
  producer(row: SendSettings): Promise<Send>
  /** Reads from the beginning, and commits automatically. */
  consumer(subscription: Subscription): Promise<Member>
}
