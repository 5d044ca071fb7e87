// Benchmark rows that write more than the page cache holds back. A broker that does not sync is then limited by its disk
// too, which short rounds do not show.
import { readFileSync } from 'node:fs'
import { NO_WORK, type Outcome, type Row, type Scene } from '../workload.ts'
import { in16k, type ProduceShape, setUpProduce } from './produce.ts'

/** Linux slows down writers before this many bytes are dirty. */
function dirtyLimitBytes(): number {
  const numberIn = (file: string, name: string): number =>
    Number(new RegExp(`^${name}\\s+(\\d+)`, 'm').exec(readFileSync(file, 'utf8'))![1])
  return numberIn('/proc/vmstat', 'nr_dirty_threshold') * numberIn('/proc/self/smaps', 'KernelPageSize:') * 1024
}

/** Writes the limit twice. The topic is deleted at once, so that the disk needs room for only one subject. */
async function sustain(scene: Scene, shape: ProduceShape): Promise<Outcome> {
  const limitBytes = dirtyLimitBytes()
  const stage = await setUpProduce(scene, shape)
  const writeLimit = async (): Promise<{ seconds: number; records: number }> => {
    const total = { seconds: 0, records: 0 }
    while (total.records * shape.recordBytes < limitBytes) {
      const { seconds, records } = await stage.measure(1)
      total.seconds += seconds
      total.records += records
    }
    return total
  }
  const first = await writeLimit()
  const second = await writeLimit()
  await stage.close()
  const records = first.records + second.records
  return {
    ...NO_WORK,
    seconds: first.seconds + second.seconds,
    records,
    bytes: records * shape.recordBytes,
    latency: null,
    extra: { sustainedPerSecond: second.records / second.seconds }
  }
}

export const SUSTAINED: readonly Row[] = [100, 1000].map(partitions => ({
  name: `sustained-${partitions}p`,
  what: `as produce-${partitions}p, for twice as many bytes as the page cache may keep dirty`,
  group: 'sustained',
  durability: 'default',
  unit: 'records',
  mostRounds: 1,
  isWarm: true,
  shows: [{ name: 'sustainedPerSecond', unit: 'records/s in the second half' }],
  setUp: async scene => ({ measure: () => sustain(scene, { ...in16k, partitions }), close: async () => {} })
}))
