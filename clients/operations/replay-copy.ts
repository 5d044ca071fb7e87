// Copies ranges of records. Remembers for each partition where the copy has to continue after an interruption.

import type { LogRecord, RecordHeader } from '../../protocol/records/records.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Claim } from './claims.ts'
import type { DeletedRange, OffsetRange } from './ranges.ts'
import type { Filter } from './records/filter/filter.ts'
import { type Rate, RateLimit } from './records/rate.ts'
import { matcherFor, type Part, type Search } from './replay-plan.ts'
import { readSpans, type Span } from './requests/reader.ts'
import type { Remote } from './requests/remote.ts'
import { together } from './requests/together.ts'
import { topicsOf } from './requests/topics.ts'
import { type OutgoingRecord, RecordWriter, type WriterOptions } from './requests/writer.ts'
import type { Translation } from './schemas/translation.ts'

export interface CopyOptions extends Search, Pick<WriterOptions, 'compression'> {
  readonly into: string
  /** The cluster of `into`; by default, that of the ranges. */
  readonly target?: Remote
  readonly translation?: Translation | null
  /** If true, each record whose key is unchanged keeps its partition. Otherwise the key chooses the partition. */
  readonly keepPartition: boolean
  readonly keepTimestamps: boolean
  readonly rate: Rate | null
  /** Called with the records that the range has lost during the copy, after all others are written. It may throw. */
  readonly onDeleted: (deleted: readonly DeletedRange[]) => void
  readonly signal: AbortSignal
  /** Ends with the copy. */
  readonly claim?: Claim
}

const ORIGIN_HEADERS = [
  'moldau.replay.topic',
  'moldau.replay.partition',
  'moldau.replay.offset',
  'moldau.replay.timestamp'
]

/** Adds headers with the topic, partition, offset and time of the original record. If the record is itself a copy, its
 *  existing origin headers are kept. */
export function headersWithOrigin(topic: string, partition: number, record: LogRecord): readonly RecordHeader[] {
  if (record.headers.some(each => each.key === ORIGIN_HEADERS[0])) return record.headers
  const values = [topic, partition, record.offset, record.timestamp]
  return [
    ...record.headers,
    ...ORIGIN_HEADERS.map((key, index) => ({ key, value: Buffer.from(String(values[index])) }))
  ]
}

export class Copy {
  readonly #remote: Remote
  readonly #ranges: readonly (Span & { readonly to: Offset })[]
  readonly #o: CopyOptions
  /** The next offset to read, by partition. */
  readonly #next: Map<number, Offset>
  /** Copies that are not acknowledged yet, keyed by a running number. */
  readonly #open = new Map<number, { readonly partition: number; readonly offset: Offset; readonly bytes: number }>()
  /** The timestamps of the first and the last copied record, by partition. */
  readonly #times = new Map<number, Pick<Part, 'first' | 'last'>>()
  written = 0

  constructor(remote: Remote, ranges: readonly (Span & { readonly to: Offset })[], options: CopyOptions) {
    this.#remote = remote
    this.#ranges = ranges
    this.#o = options
    this.#next = new Map(ranges.map(each => [each.partition, each.from]))
  }

  /** Copies until the end of the ranges, or until the signal is aborted. Resolves when every record that was read is
   *  acknowledged. */
  async run(): Promise<void> {
    await this.#copy().finally(() => this.#o.claim?.end())
  }

  async #copy(): Promise<void> {
    const { into, target = this.#remote, rate, signal, compression = 'none' } = this.#o
    const limit = new RateLimit(rate)
    const opening = RecordWriter.open(target, {
      compression,
      onAcknowledged: (total, records) => {
        this.written = total
        for (const { origin } of records) {
          limit.acknowledge(this.#open.get(origin!)?.bytes ?? 0)
          this.#open.delete(origin!)
        }
      }
    })
    const [writer, topics] = await together([opening, topicsOf(target, [into])])
    writer.learnTopics(topics)
    const deleted: DeletedRange[] = []
    const onGap = (gap: OffsetRange) => deleted.push({ ...gap, certain: true })
    let number = 0
    try {
      for await (const read of readSpans(this.#remote, this.#ranges, { signal, onGap })) {
        const { topic, partition, records, nextOffset } = read
        const matches = await matcherFor(this.#o, read)
        for (const record of records) {
          if (matches(record)) {
            const bytes = sizeOf(record)
            if (!limit.hasRoom) await writer.until(() => limit.hasRoom)
            await limit.pass(bytes, signal)
            if (signal.aborted) break
            this.#times.set(partition, {
              first: this.#times.get(partition)?.first ?? record.timestamp,
              last: record.timestamp
            })
            this.#open.set(++number, { partition, offset: record.offset, bytes })
            await writer.write(this.#copyOf(topic, partition, record), number)
          }
          this.#next.set(partition, record.offset + 1)
        }
        if (!signal.aborted) this.#next.set(partition, nextOffset)
      }
      if (!signal.aborted) for (const { partition, to } of this.#ranges) this.#next.set(partition, to)
    } finally {
      // After a failure too, because `rest` begins behind the deleted records.
      await writer.flush().finally(() => this.#o.onDeleted(deleted))
    }
  }

  #copyOf(topic: string, partition: number, record: LogRecord): OutgoingRecord {
    const { into, keepPartition, keepTimestamps, translation } = this.#o
    const content = { key: record.key, value: record.value, headers: headersWithOrigin(topic, partition, record) }
    const { key, value, headers } = translation?.translate(content) ?? content
    return {
      topic: into,
      // The target's producers hash a key with its new id, and compaction needs all its records in one partition.
      partition: keepPartition && key === record.key ? partition : null,
      key,
      value,
      headers,
      timestamp: keepTimestamps ? record.timestamp : null
    }
  }

  /** The ranges that are not copied yet. Each one begins at the first record that is not acknowledged. */
  rest(): readonly (Span & { readonly to: Offset })[] {
    const next = new Map(this.#next)
    for (const { partition, offset } of this.#open.values()) {
      next.set(partition, Math.min(offset, next.get(partition) ?? offset))
    }
    return this.#ranges
      .map(each => ({ ...each, from: next.get(each.partition) ?? each.from }))
      .filter(each => each.from < each.to)
  }

  /** Adds the times that a preview could not find without reading the range. */
  completed(parts: readonly Part[]): readonly Part[] {
    return parts.map(each => {
      const { first = null, last = null } = this.#times.get(each.partition) ?? {}
      return { ...each, first: each.first ?? first, last: each.last ?? last }
    })
  }

  get filter(): Filter {
    return this.#o.filter
  }

  /** The number of offsets that were read so far, for the progress line. */
  get done(): number {
    return this.#ranges.reduce((sum, { partition, from, to }) => {
      return sum + Math.min(to, this.#next.get(partition) ?? from) - from
    }, 0)
  }
}

function sizeOf({ key, value, headers }: LogRecord): number {
  const inHeaders = headers.reduce((sum, each) => sum + each.key.length + (each.value?.length ?? 0), 0)
  return (key?.length ?? 0) + (value?.length ?? 0) + inHeaders
}
