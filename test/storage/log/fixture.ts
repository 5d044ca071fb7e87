// What the tests of logs share: settings and batches.
import { buildBatch } from '../../../protocol/records/builder.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { OpenFiles } from '../../../storage/files/open-files.ts'
import type { LogFailure, LogOptions } from '../../../storage/log/state/options.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { TestClock } from '../../harness/clock.ts'
import { sampleConfig } from '../sample-config.ts'

/** Kafka's defaults, but with segments of 1 MiB. */
export const config = sampleConfig({ segmentBytes: 1024 * 1024 })

export interface BatchOptions {
  timestamp?: number
  count?: number
  valueBytes?: number
  value?: string
  producerId?: number
  producerEpoch?: number
  baseSequence?: number
}

/** A client's batch with `count` records. */
export function batchOf(o: BatchOptions = {}): Buffer {
  const { timestamp = 1_700_000_000_000, count = 1, valueBytes = 20 } = o
  const value = o.value === undefined ? Buffer.alloc(valueBytes, 120) : Buffer.from(o.value)
  return buildBatch({
    producerId: o.producerId ?? -1,
    producerEpoch: o.producerEpoch ?? -1,
    baseSequence: o.baseSequence ?? -1,
    records: Array.from({ length: count }, () => ({ timestamp, key: null, value }))
  })
}

export interface LogFixture {
  readonly files: MemoryFiles
  readonly clock: TestClock
  readonly failures: LogFailure[]
  options: LogOptions
}

/** Options for a log on an in-memory disk. */
export async function logFixture(changes: Partial<LogOptions> = {}): Promise<LogFixture> {
  const files = (changes.files as MemoryFiles | undefined) ?? new MemoryFiles()
  await files.mkdir('/data')
  await files.syncDirectory('/')
  const clock = new TestClock()
  const failures: LogFailure[] = []
  const options: LogOptions = {
    files,
    openFiles: new OpenFiles(files),
    tailCache: new TailCache(1024 * 1024),
    clock,
    random: { below: () => 0 },
    policy: 'group-commit',
    diskSpace: { isLow: false },
    directory: '/data/t-0',
    topicPartition: { topic: 't', partition: 0 },
    topicId: null,
    config,
    producerIdExpirationMs: 86400000,
    recoveryPoint: 0,
    logStartOffset: 0,
    cleanShutdown: false,
    syncedEnd: 0,
    onFailure: failure => failures.push(failure),
    ...changes
  }
  return { files, clock, failures, options }
}
