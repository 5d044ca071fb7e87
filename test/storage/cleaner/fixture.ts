// Logs for the tests of compaction, on the in-memory disk. They are filled with random records from a seed, and
// compared with a model that knows the newest record of each key.
import * as batch from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { cleanLog, viewOf } from '../../../storage/cleaner/clean-log.ts'
import { cleanableOf } from '../../../storage/cleaner/compaction.ts'
import { OffsetMap } from '../../../storage/cleaner/offset-map.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { OpenFiles } from '../../../storage/files/open-files.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { Log } from '../../../storage/log/log.ts'
import type { LogConfig } from '../../../storage/log/segments/config.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { seededRandom } from '../../harness/random.ts'
import { sampleConfig } from '../sample-config.ts'

export const START = 1700000000000
export const DIRECTORY = '/data/accounts-0'
const TOPIC = { topic: 'accounts', partition: 0 }

export const compacted = sampleConfig({ compacts: true, deletes: false, segmentBytes: 2000, deleteRetentionMs: 1000 })

export interface Opened {
  recoveryPoint?: number
  syncedEnd?: number
  config?: LogConfig
  directory?: string
  tailCache?: TailCache
}

export function openLog(files: MemoryFiles, clock: RealTurnsClock, o: Opened = {}): Promise<Log> {
  return Log.open({
    files,
    openFiles: new OpenFiles(files),
    // This cache is large enough for all appended batches, so it evicts none. So if a stale batch is missing from the
    // cache, the cleaner must have removed it.
    tailCache: new TailCache(1e6),
    clock,
    random: seededRandom(1),
    policy: 'group-commit',
    diskSpace: { isLow: false },
    directory: o.directory ?? DIRECTORY,
    topicPartition: TOPIC,
    topicId: null,
    config: o.config ?? compacted,
    producerIdExpirationMs: 86400000,
    recoveryPoint: o.recoveryPoint ?? 0,
    logStartOffset: 0,
    cleanShutdown: false,
    ...(o.syncedEnd === undefined ? {} : { syncedEnd: o.syncedEnd }),
    onFailure: () => {}
  })
}

export interface Written {
  readonly offset: number
  readonly key: string
  readonly value: string | null
}

/** Appends batches of up to four records. There are only 12 keys, some records are tombstones, and some producers are
 *  idempotent. */
export function fill(log: Log, seed: number, batches: number, codec?: batch.Codec): Written[] {
  const random = seededRandom(seed)
  const written: Written[] = []
  const sequences = new Map<number, number>()
  for (let i = 0; i < batches; i++) {
    const records = Array.from({ length: 1 + random.below(4) }, () => ({
      timestamp: START,
      key: Buffer.from(`key-${random.below(12)}`),
      value: random.below(6) === 0 ? null : Buffer.from(`value-${seed}-${i}-${random.below(1000)}`)
    }))
    const producerId = random.below(3) - 1
    const baseSequence = sequences.get(producerId) ?? 0
    const bytes = buildBatch({
      compression: codec ?? (batch.CODECS[random.below(5)] as batch.Codec),
      records,
      ...(producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence })
    })
    const result = log.appendAsLeader(bytes, { leaderEpoch: 0, origin: 'client', nowMs: START })
    if (result.kind !== 'appended') throw new Error(JSON.stringify(result))
    sequences.set(producerId, baseSequence + records.length)
    records.forEach((record, at) => {
      const value = record.value?.toString() ?? null
      written.push({ offset: result.baseOffset + at, key: record.key.toString(), value })
    })
  }
  return written
}

export interface Contents {
  readonly records: Written[]
  /** Offset ranges of all batches, including empty ones. */
  readonly batches: [base: number, last: number][]
}

export async function contents(log: Log): Promise<Contents> {
  const records: Written[] = []
  const batches: [number, number][] = []
  let from = log.logStartOffset
  while (from < log.logEndOffset) {
    const result = await log.read(from, { maxBytes: 3000, upto: log.logEndOffset, minOneMessage: true })
    for (const bytes of result.records) {
      for (const at of batch.batchesOf(bytes)) {
        batch.checkBatch(bytes, at)
        batches.push([batch.baseOffset(bytes, at), batch.lastOffset(bytes, at)])
        for (const { offset, key, value } of decodeRecords(bytes, at)) {
          records.push({ offset, key: String(key), value: value?.toString() ?? null })
        }
      }
    }
    if (result.endOffset <= from) break
    from = result.endOffset
  }
  return { records, batches }
}

/** Returns the base offsets of segments that contain a batch in the wrong order, or a batch that belongs to another
 *  segment. */
export function misplaced(files: MemoryFiles, log: Log): number[] {
  const segments = [...log.state.segments]
  return segments
    .filter((segment, index) => {
      const bytes = files.readFileSync(segment.file.path) as Buffer
      let expected = segment.baseOffset
      for (const at of batch.batchesOf(bytes)) {
        if (batch.baseOffset(bytes, at) < expected) return true
        expected = batch.lastOffset(bytes, at) + 1
      }
      return expected > (segments[index + 1]?.baseOffset ?? log.logEndOffset)
    })
    .map(segment => segment.baseOffset)
}

/** The records that must remain when everything below `cleanEnd` is compacted. `tombstonesGone` is true if the
 *  tombstones have expired too. */
export function model(written: readonly Written[], cleanEnd: number, tombstonesGone: boolean): Written[] {
  const newest = new Map<string, number>()
  for (const { offset, key } of written) if (offset < cleanEnd) newest.set(key, offset)
  return written.filter(({ offset, key, value }) => {
    if (offset >= cleanEnd) return true
    return newest.get(key) === offset && (value !== null || !tombstonesGone)
  })
}

export async function clean(log: Log, o: { recorded?: number; mapBytes?: number; nowMs?: number } = {}) {
  const range = cleanableOf(viewOf(log, log.logEndOffset), o.recorded, log.config, START)
  const map = new OffsetMap(o.mapBytes ?? 2 ** 20, 0.9)
  return await cleanLog(log, range, {
    map,
    ioBufferBytes: 1024,
    nowMs: o.nowMs ?? START,
    pace: () => undefined,
    isStopped: () => false
  })
}

/** Writes checkpoints until the recovery point equals the log end offset. The first checkpoint may cover only a part of
 *  the log, if a segment roll started that checkpoint. */
export async function settle(log: Log): Promise<void> {
  while (log.state.recoveryPoint < log.logEndOffset) await checkpoint(log.state)
}

export async function filled(seed: number, batches = 60, codec?: batch.Codec) {
  const files = new MemoryFiles()
  const clock = new RealTurnsClock(START)
  const log = await openLog(files, clock)
  const written = fill(log, seed, batches, codec)
  await settle(log)
  for (const directory of ['/', '/data']) await files.syncDirectory(directory)
  return { files, clock, log, written }
}
