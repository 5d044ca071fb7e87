// Checks that the committed records of each mirrored topic are a prefix of the source's. Both sides are read from their
// disks whenever a high watermark has risen. All topics have one partition.
import type { Partition } from '../../../broker/partitions/partition/partition.ts'
import { MIRRORED_PRODUCER_IDS } from '../../../protocol/calls/mirror-description.ts'
import { readMarker } from '../../../protocol/cluster/marker.ts'
import { batchesOf, isControl, lastOffset, producerId } from '../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../protocol/records/records.ts'
import { firstIndexNotBefore } from '../../../protocol/search.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import type { SimNode } from '../world/node.ts'
import { demand } from '../world/violation.ts'
import { differenceOf, type SourceRecord, type View } from './committed-view.ts'
import { textRecordOf } from './snapshots/contents.ts'

/** Their source loses no record. table is compacted and gets transactions, and bulky gets a few large batches. */
export const WHOLE_TOPICS = ['plain', 'compacted', 'transactional', 'table', 'bulky'] as const
/** lossy has two replicas and unclean elections, and trimmed gets DeleteRecords close to its end. */
export const TOPICS = [...WHOLE_TOPICS, 'lossy', 'trimmed'] as const
export type Topic = (typeof TOPICS)[number]
/** The value that is written after the promotion. */
export const OWN_VALUE = 'own'

export function isCompacted(topic: string): boolean {
  return topic === 'compacted' || topic === 'table'
}

interface Row extends SourceRecord {
  readonly timestamp: number
  readonly producerId: number
  /** Null unless it is a marker. */
  readonly commits: boolean | null
  /** All that must be the same on both sides. */
  readonly text: string
}

/** How far one replica has been read. */
interface Reading {
  readonly truncations: number
  next: Offset
  last: Row | null
  hasOwn: boolean
}

interface Copy {
  readonly topicId: Uuid
  end: Offset
  /** Of the newest record. */
  timestamp: number
  /** The highest age that its newest record has had. */
  behindMs: number
}

export class MirroredTopics {
  /** These may have markers and records of the target itself. */
  readonly promoted = new Set<string>()
  /** From then on, the topic trimmed may have gaps. */
  acceptsLosses = false
  checkedRecords = 0
  /** What the source has ever committed, in order. */
  readonly #rows = new Map<string, Row[]>(TOPICS.map(topic => [topic, []]))
  /** For each text, those that came before it. A source with unclean elections has several histories. */
  readonly #before = new Map<string, Set<string>>()
  /** Of each topic, the copies that it has had, oldest first. */
  readonly #copies = new Map<string, Copy[]>(TOPICS.map(topic => [topic, []]))
  readonly #readings = new WeakMap<Partition, Reading>()

  /** The offset after the last of the source's records that the target has committed. */
  endOf(topic: Topic): Offset {
    return this.#copies.get(topic)!.at(-1)?.end ?? 0
  }

  sourceStartOf(topic: Topic): Offset {
    return this.#rows.get(topic)![0]?.offset ?? 0
  }

  sourceEndOf(topic: Topic): Offset {
    return (this.#rows.get(topic)!.at(-1)?.offset ?? -1) + 1
  }

  /** The longest time for which a copy of the topic has lacked new records. */
  behindMsOf(topic: string, nowMs: number): number {
    return Math.max(...this.#copies.get(topic)!.map(each => Math.max(each.behindMs, nowMs - each.timestamp)))
  }

  differenceOf(topic: Topic, view: View, restoredEnd?: Offset): string | null {
    const records = view.records.filter(each => each.value !== OWN_VALUE)
    const end = restoredEnd ?? (this.promoted.has(topic) ? this.endOf(topic) : Number.POSITIVE_INFINITY)
    return differenceOf(this.#rows.get(topic)!, { ...view, records }, { end, isCompacted: isCompacted(topic) })
  }

  look(node: SimNode, isSource: boolean): void {
    for (const partition of node.services?.partitions.all() ?? []) {
      const { topic } = partition.topicPartition
      if (!this.#rows.has(topic) || (isSource && !partition.isLeader)) continue
      if (!isSource) this.#copyOf(node, partition)
      const { truncation, isOffline } = partition.log.state
      if (truncation.isRunning || isOffline) continue
      let reading = this.#readings.get(partition)
      if (reading?.truncations !== truncation.count) {
        reading = { truncations: truncation.count, next: 0, last: null, hasOwn: false }
        this.#readings.set(partition, reading)
      }
      for (const row of committedRows(node, partition, reading)) {
        if (isSource) this.#note(topic, row, reading.last)
        else this.#check(node, partition, row, reading)
        reading.last = row
      }
    }
  }

  #copyOf({ rightTimeMs }: SimNode, { topicId, topicPartition }: Partition): Copy {
    const copies = this.#copies.get(topicPartition.topic)!
    const known = copies.find(each => each.topicId === topicId)
    if (!known) copies.push({ topicId, end: 0, timestamp: rightTimeMs, behindMs: 0 })
    return known ?? copies.at(-1)!
  }

  #note(topic: string, row: Row, last: Row | null): void {
    const rows = this.#rows.get(topic)!
    if (row.offset > (rows.at(-1)?.offset ?? -1)) {
      if (row.commits) commit(rows, row)
      rows.push(row)
    }
    const before = this.#before.get(row.text) ?? new Set()
    this.#before.set(row.text, last?.offset === row.offset - 1 ? before.add(last.text) : before)
  }

  #check(node: SimNode, partition: Partition, row: Row, reading: Reading): void {
    const { topic } = partition.topicPartition
    const before = this.#before.get(row.text)
    const { last } = reading
    const fault = (what: string) => () => `${topic} on broker ${node.id}: offset ${row.offset} ${what} (${row.text})`
    if (before === undefined) {
      const isOwn = this.promoted.has(topic) && (row.commits === false || row.value === OWN_VALUE || reading.hasOwn)
      demand(isOwn, 'mirror-prefix', fault('was never committed at the source'))
      reading.hasOwn = true
      return
    }
    demand(!reading.hasOwn, 'mirror-prefix', fault('was copied after a record of the target itself'))
    this.checkedRecords++
    const copy = this.#copyOf(node, partition)
    if (row.offset >= copy.end) {
      copy.end = row.offset + 1
      copy.behindMs = Math.max(copy.behindMs, node.rightTimeMs - copy.timestamp)
      copy.timestamp = row.timestamp
    }
    if (last?.offset === row.offset - 1) {
      demand(before.has(last.text), 'mirror-prefix', fault('belongs to another history than the offset before it'))
      return
    }
    if (topic === 'trimmed' && (this.acceptsLosses || last === null || !partition.isLeader)) return
    // What compaction may remove is judged by the consumer's view.
    if (isCompacted(topic)) return
    const rows = this.#rows.get(topic)!
    const from = last === null ? Math.max(partition.logStartOffset, partition.log.localStartOffset) : last.offset + 1
    const due = rows[firstIndexNotBefore(rows.length, at => rows[at]!.offset < from)]?.offset ?? from
    demand(due >= row.offset, 'mirror-prefix', fault(`follows a gap at offset ${due}`))
  }
}

function commit(rows: readonly Row[], marker: Row): void {
  const from = rows.findLastIndex(each => each.producerId === marker.producerId && each.commits !== null) + 1
  for (const row of rows.slice(from)) if (row.producerId === marker.producerId) row.committedAt = marker.offset
}

function* committedRows(node: SimNode, { log, highWatermark }: Partition, reading: Reading): Generator<Row> {
  const upto = Math.min(highWatermark, log.writtenEndOffset)
  if (upto <= reading.next) return
  const { segments } = log.state
  for (const segment of [...segments].slice(Math.max(0, segments.floorIndex(reading.next)))) {
    const bytes = Buffer.alloc(segment.writtenBytes)
    // The cleaner is replacing the file.
    if (bytes.length > 0 && node.disk.readAt(segment.file.path, bytes, 0) !== bytes.length) return
    for (const at of batchesOf(bytes)) {
      const last = lastOffset(bytes, at)
      if (last >= upto) return
      if (last < reading.next) continue
      reading.next = last + 1
      const commits = isControl(bytes, at) ? (readMarker(bytes, at)?.commits ?? null) : null
      for (const record of decodeRecords(bytes, at)) yield rowOf(log.name, record, producerId(bytes, at), commits)
    }
  }
}

function rowOf(name: string, record: LogRecord, producerId: number, commits: boolean | null): Row {
  const { offset, key, value } = textRecordOf(record)
  const { timestamp } = record
  const content =
    commits === null ? `${key}=${value?.trimEnd()}` : `marker ${commits} ${producerId % MIRRORED_PRODUCER_IDS}`
  const text = `${name} ${offset} ${timestamp} ${content}`
  const committedAt = producerId < 0 ? offset : Number.POSITIVE_INFINITY
  return { offset, key, value, timestamp, producerId, commits, committedAt, text }
}
