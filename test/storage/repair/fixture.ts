// Replicas of one log on disks in memory, and ways to damage and read them.
import { baseOffset, lastOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { damageOf, Log, type LogOptions } from '../../../storage/log/log.ts'
import { positionsIn } from '../../../storage/log/segments/scan.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { batchOf, logFixture } from '../log/fixture.ts'
import { sampleConfig } from '../sample-config.ts'

export interface Replica {
  readonly log: Log
  readonly files: MemoryFiles
  /** The first and the last offset of each range that was reported. */
  readonly reported: [number, number][]
}

export interface Stored {
  readonly file: string
  readonly position: number
  readonly bytes: Buffer
  readonly first: number
  readonly last: number
}

/** 24 batches of two records in three epochs, with an index entry for every third one. Nothing is in the tail cache. */
export async function replica(changes: Partial<LogOptions> = {}, valueBytes = 6): Promise<Replica> {
  const reported: [number, number][] = []
  const { options, files } = await logFixture({
    files: new MemoryFiles(),
    tailCache: new TailCache(0),
    config: sampleConfig({ segmentBytes: 12 * batchOf({ count: 2, valueBytes }).length, indexIntervalBytes: 200 }),
    onDamage: ({ start, endOffset }) => reported.push([start.offset, endOffset - 1]),
    ...changes
  })
  const log = await Log.open(options)
  for (let index = 0; index < 24; index++) {
    const leaderEpoch = [0, 3, 12][Math.floor(index / 8)]!
    log.appendAsLeader(batchOf({ count: 2, valueBytes }), { leaderEpoch, origin: 'client', nowMs: 1_700_000_000_000 })
  }
  await log.flush()
  log.state.tail.clear()
  return { log, files, reported }
}

export function storedIn({ log, files }: Pick<Replica, 'log' | 'files'>): Stored[] {
  return [...log.state.segments].flatMap(({ file: { path } }) => {
    const all = Buffer.from(files.readFileSync(path) as Buffer)
    return [...positionsIn(all)].map(position => {
      const bytes = all.subarray(position, position + sizeInBytes(all, position))
      return { file: path, position, bytes, first: baseOffset(bytes, 0), last: lastOffset(bytes, 0) }
    })
  })
}

/** Reads from `from` to the end, and goes on after each damaged range. */
export async function readAround(log: Log, from = 0, maxBytes = 100_000) {
  const batches: Buffer[] = []
  const damaged: [number, number][] = []
  for (let next = from; next < log.logEndOffset;) {
    try {
      const read = await log.read(next, { upto: log.logEndOffset, maxBytes, minOneMessage: true })
      if (read.endOffset <= next) throw new Error(`no progress at ${next}`)
      batches.push(...read.records)
      next = read.endOffset
    } catch (error) {
      const range = damageOf(error)
      if (range === null) throw error
      damaged.push([range.start.offset, range.endOffset - 1])
      next = range.endOffset
    }
  }
  return { bytes: Buffer.concat(batches), damaged }
}
