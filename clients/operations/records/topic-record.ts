// A record as the functions of the package return it.
import type { LogRecord } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'

export interface TopicRecord {
  readonly partition: number
  readonly offset: Offset
  readonly timestamp: Date
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
  /** The value as text; '' if it is null. */
  readonly text: string
}

export function topicRecord(partition: number, { offset, timestamp, key, value, headers }: LogRecord): TopicRecord {
  return { partition, offset, timestamp: new Date(timestamp), key, value, headers, text: value?.toString() ?? '' }
}
