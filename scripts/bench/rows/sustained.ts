// Benchmark rows that write more than the page cache holds back. A broker that does not sync is then limited by its disk
// too, which short rounds do not show.
import { readFileSync } from 'node:fs'
import { CannotRun, NO_WORK, type Outcome, type Row, type Scene, type Stage } from '../workload.ts'
import { in16k, type ProduceShape, setUpProduce } from './produce.ts'

/** Linux slows down writers before this many bytes are dirty. */
function dirtyLimitBytes(): number {
  const numberIn = (file: string, name: string): number =>
    Number(new RegExp(`^${name}\\s+(\\d+)`, 'm').exec(readFileSync(file, 'utf8'))![1])
  return numberIn('/proc/vmstat', 'nr_dirty_threshold') * numberIn('/proc/self/smaps', 'KernelPageSize:') * 1024
}

async function write(stage: Stage, records: number): Promise<{ seconds: number; records: number }> {
  const total = { seconds: 0, records: 0 }
  while (total.records < records) {
    const round = await stage.measure(1)
    total.seconds += round.seconds
    total.records += round.records
  }
  return total
}

/** Writes up to the limit, and then half as much again. The topic is deleted at once, to free the disk for the next subject. */
async function sustain(scene: Scene, shape: ProduceShape): Promise<Outcome> {
  if (process.platform !== 'linux') throw new CannotRun('the row needs Linux')
  const limitRecords = dirtyLimitBytes() / shape.recordBytes
  const stage = await setUpProduce(scene, shape)
  try {
    const before = await write(stage, limitRecords)
    const after = await write(stage, limitRecords / 2)
    const records = before.records + after.records
    return {
      ...NO_WORK,
      seconds: before.seconds + after.seconds,
      records,
      bytes: records * shape.recordBytes,
      latency: null,
      extra: { sustainedPerSecond: after.records / after.seconds }
    }
  } finally {
    await stage.close()
  }
}

export const SUSTAINED: readonly Row[] = [100, 1000].map(partitions => ({
  name: `sustained-${partitions}p`,
  what: `as produce-${partitions}p, for more bytes than the page cache may keep dirty`,
  group: 'sustained',
  durability: 'default',
  unit: 'records',
  mostRounds: 1,
  isWarm: true,
  shows: [{ name: 'sustainedPerSecond', unit: 'records/s beyond the page cache' }],
  setUp: async scene => ({ measure: () => sustain(scene, { ...in16k, partitions }), close: async () => {} })
}))
