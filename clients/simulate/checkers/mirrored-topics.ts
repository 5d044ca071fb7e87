// Checks that the committed records of each mirrored topic are a prefix of the source's. Both sides are read from their
// disks whenever a high watermark has risen. All topics have one partition.
import type { Partition } from '../../../broker/partitions/partition/partition.ts'
import { readMarker } from '../../../protocol/cluster/marker.ts'
import { MIRRORED_PRODUCER_IDS } from '../../../protocol/cluster/mirror.ts'
import { batchesOf, isControl, lastOffset, producerId } from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { SimNode } from '../world/node.ts'
import { demand } from '../world/violation.ts'

/** lossy has two replicas and unclean elections, and trimmed gets DeleteRecords close to its end. */
export const TOPICS = ['plain', 'compacted', 'transactional', 'lossy', 'trimmed'] as const
export type Topic = (typeof TOPICS)[number]
/** The values that are written after the promotion begin with this. */
export const OWN_VALUE = 'own'

interface Row {
  readonly offset: Offset
  readonly key: string
  readonly value: string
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

export class MirroredTopics {
  /** From then on, the target may have markers and records of its own. */
  mayBePromoted = false
  /** From then on, the topic trimmed may have gaps. */
  acceptsLosses = false
  checkedRecords = 0
  /** What the source has ever committed, by offset. */
  readonly #rows = new Map<string, Row[]>(TOPICS.map(topic => [topic, []]))
  /** For each text, those that came before it. A source with unclean elections has several histories. */
  readonly #before = new Map<string, Set<string>>()
  readonly #ends = new Map<string, Offset>()
  readonly #readings = new WeakMap<Partition, Reading>()

  /** The offset after the last of the source's records that the target has committed. */
  endOf(topic: Topic): Offset {
    return this.#ends.get(topic) ?? 0
  }

  sourceEndOf(topic: Topic): Offset {
    return this.#rows.get(topic)!.length
  }

  /** What a consumer with read_committed gets from the target, once the open transactions are aborted. */
  committedValues(topic: Topic): string[] {
    const outcomes = new Map<number, boolean>()
    const values: string[] = []
    for (const row of this.#rows.get(topic)!.slice(0, this.endOf(topic)).reverse()) {
      if (row.commits !== null) outcomes.set(row.producerId, row.commits)
      else if (row.producerId < 0 || outcomes.get(row.producerId)) values.push(row.value)
    }
    return values.reverse()
  }

  look(node: SimNode, isSource: boolean): void {
    for (const partition of node.services?.partitions.all() ?? []) {
      const { topic } = partition.topicPartition
      if (!this.#rows.has(topic) || (isSource && !partition.isLeader)) continue
      const { truncation, isOffline } = partition.log.state
      if (truncation.isRunning || isOffline) continue
      let reading = this.#readings.get(partition)
      if (reading?.truncations !== truncation.count) {
        reading = { truncations: truncation.count, next: 0, last: null, hasOwn: false }
        this.#readings.set(partition, reading)
      }
      for (const row of committedRows(node, partition, reading)) {
        if (isSource) this.#note(topic, row, reading.last)
        else this.#check(`${topic} on broker ${node.id}`, partition, row, reading)
        reading.last = row
      }
    }
  }

  #note(topic: string, row: Row, last: Row | null): void {
    this.#rows.get(topic)![row.offset] ??= row
    const before = this.#before.get(row.text) ?? new Set()
    this.#before.set(row.text, last?.offset === row.offset - 1 ? before.add(last.text) : before)
  }

  #check(where: string, partition: Partition, row: Row, reading: Reading): void {
    const { topic } = partition.topicPartition
    const before = this.#before.get(row.text)
    const { last } = reading
    const fault = (what: string) => () => `${where}: offset ${row.offset} ${what} (${row.text})`
    if (before === undefined) {
      const isOwn = this.mayBePromoted && (row.commits === false || row.value.startsWith(OWN_VALUE) || reading.hasOwn)
      demand(isOwn, 'mirror-prefix', fault('was never committed at the source'))
      reading.hasOwn = true
      return
    }
    demand(!reading.hasOwn, 'mirror-prefix', fault('was copied after a record of the target itself'))
    this.checkedRecords++
    this.#ends.set(topic, Math.max(this.#ends.get(topic) ?? 0, row.offset + 1))
    if (last?.offset === row.offset - 1) {
      demand(before.has(last.text), 'mirror-prefix', fault('belongs to another history than the offset before it'))
      return
    }
    if (topic === 'trimmed' && (this.acceptsLosses || last === null || !partition.isLeader)) return
    const rows = this.#rows.get(topic)!
    for (let offset = last === null ? partition.logStartOffset : last.offset + 1; offset < row.offset; offset++) {
      const isReplaced =
        topic === 'compacted' && rows.some(each => each.offset > offset && each.key === rows[offset]?.key)
      demand(isReplaced, 'mirror-prefix', fault(`follows a gap at offset ${offset}`))
    }
  }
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
      for (const { offset, timestamp, key, value } of decodeRecords(bytes, at)) {
        const content =
          commits === null ? `${key}=${value}` : `marker ${commits} ${producerId(bytes, at) % MIRRORED_PRODUCER_IDS}`
        const text = `${log.name} ${offset} ${timestamp} ${content}`
        yield { offset, key: String(key), value: String(value), producerId: producerId(bytes, at), commits, text }
      }
    }
  }
}
