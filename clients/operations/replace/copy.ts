// Appends the committed records of the present topic to the staged topic, with their keys, headers and timestamps.

import { type PartitionRange, stagedName } from '../../../protocol/calls/replacement.ts'
import { listed } from '../../../protocol/listing.ts'
import type { Codec } from '../../../protocol/records/batch.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import type { Offset } from '../../../protocol/types.ts'
import { plural } from '../quantities.ts'
import { type ReadRecords, readSpans } from '../requests/reader.ts'
import type { Remote } from '../requests/remote.ts'
import { RecordWriter } from '../requests/writer.ts'
import type { Watch } from '../store/jobs.ts'
import { CopiedOffsets } from './copied-offsets.ts'
import type { CopyRange } from './requests.ts'

/** After a kill of the command, the records of this time are appended twice. */
const SAVE_INTERVAL_MS = 1000
const GAPS_SHOWN = 20

export interface CopyParts {
  readonly remote: Remote
  readonly name: string
  readonly range: CopyRange
  /** The current end offsets of the staged topic. */
  readonly ends: readonly Offset[]
  /** If false, each key chooses its partition, as with the default partitioner of kafkajs and Java. */
  readonly keepsPartitions: boolean
  /** True if the staged topic is compacted. */
  readonly needsKeys: boolean
  /** By partition: offsets whose copies must begin a batch, because brokers hold back only whole batches (skips.ts). */
  readonly breaks: readonly (readonly Offset[])[]
  readonly watch: Watch
  save(range: CopyRange): Promise<void>
}

export class RecordCopy {
  count = 0
  readonly #o: CopyParts
  readonly #offsets: CopiedOffsets
  readonly #next: Offset[]
  /** A record may fit into max.message.bytes only with the compression that it had. */
  readonly #writerOptions: { compression: Codec } = { compression: 'none' }
  #writer: RecordWriter | null = null
  #keyless = 0
  readonly #deleted: PartitionRange[] = []

  constructor(o: CopyParts) {
    this.#o = o
    this.#offsets = new CopiedOffsets(o.ends)
    this.#next = [...o.range.next]
  }

  get notes(): string[] {
    const notes: string[] = []
    if (this.#keyless > 0)
      notes.push(`${plural(this.#keyless, 'record')} without a key did not fit the compacted topic`)
    const textOf = ({ partition, from, to }: PartitionRange) => `${from} to ${to - 1} in partition ${partition}`
    if (this.#deleted.length > 0)
      notes.push(`retention or a trim had deleted these later offsets: ${listed(this.#deleted, GAPS_SHOWN, textOf)}`)
    return notes
  }

  /** Returns early after the signal. The progress is saved in either case. */
  async upTo(ends: readonly Offset[]): Promise<void> {
    const { remote, name, watch } = this.#o
    const { signal } = watch
    while (this.#next.length < ends.length) this.#next.push(0)
    const spans = ends.map((to, partition) => ({ topic: name, partition, from: this.#next[partition]!, to }))
    if (spans.every(each => each.from >= each.to)) return
    this.#writer ??= await RecordWriter.open(remote, this.#writerOptions)
    let savedMs = performance.now()
    for await (const read of readSpans(remote, spans, {
      isolation: 'read_committed',
      onGap: gap => this.#deleted.push(gap),
      ...(signal && { signal })
    })) {
      await this.#append(this.#writer, read)
      watch.onProgress?.(`appended ${plural(this.count, 'record')}`)
      if (performance.now() - savedMs < SAVE_INTERVAL_MS) continue
      await this.#save()
      savedMs = performance.now()
    }
    if (!signal?.aborted) for (const { partition, from, to } of spans) this.#next[partition] = Math.max(from, to)
    await this.#save()
  }

  /** See `CopiedOffsets.firstUnread`. The offsets of the copies that an earlier run has made are not known. */
  firstUnread(target: number, positionIn: (source: number) => Offset): Offset {
    const { range, keepsPartitions } = this.#o
    const isBeforeThisRun = (source: number): boolean =>
      Math.max(positionIn(source), range.from[source] ?? 0) < (range.next[source] ?? 0)
    const sources = keepsPartitions ? [target] : [...range.next.keys()]
    return sources.some(isBeforeThisRun) ? (range.bases[target] ?? 0) : this.#offsets.firstUnread(target, positionIn)
  }

  async #append(writer: RecordWriter, read: ReadRecords): Promise<void> {
    const { name, ends, keepsPartitions, needsKeys, breaks } = this.#o
    const topic = stagedName(name)
    const source = read.partition
    const restored = await this.#restoredOffsets(read)
    if (read.compression !== 'none') this.#writerOptions.compression = read.compression
    for (const { offset, key, value, headers, timestamp } of read.records) {
      if (breaks[source]?.some(each => this.#next[source]! <= each && each <= offset)) await writer.flush()
      this.#next[source] = offset + 1
      if (restored.has(offset)) continue
      if (key === null && needsKeys) {
        this.#keyless++
        continue
      }
      const partition = keepsPartitions || key === null ? source % ends.length : partitionOfKey(key, ends.length)
      this.#offsets.add(source, offset, partition)
      await writer.write({ topic, partition, key, value, headers, timestamp })
      this.count++
    }
  }

  /** The copy begins below the end of a snapshot if a transaction was open in it. Only its records are missing there. */
  async #restoredOffsets({ partition, records, nextOffset }: ReadRecords): Promise<ReadonlySet<Offset>> {
    const { remote, name, range } = this.#o
    const to = Math.min(nextOffset, range.sharedEnds?.[partition] ?? 0)
    const span = { topic: stagedName(name), partition, from: records[0]?.offset ?? to, to }
    const offsets = new Set<Offset>()
    for await (const read of readSpans(remote, [span], { isolation: 'read_committed' }))
      for (const { offset } of read.records) offsets.add(offset)
    return offsets
  }

  async #save(): Promise<void> {
    await this.#writer?.flush()
    await this.#o.save({ ...this.#o.range, next: [...this.#next] })
  }
}
