// Counts the requests that the back-up of three simulated brokers sends to its store in a day. The same light traffic is
// spread over few partitions, or over many.
import { connect } from '../../../clients/connection.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { lastSnapshotNumber } from '../../../replication/metadata/store-state.ts'
import { MemoryStore } from '../../../storage/store/memory-store.ts'
import { figureOf } from '../summary.ts'
import type { LifeScene, Outcome } from '../workload.ts'
import { outcomeOf } from './lives.ts'

/** The back-up's times are its defaults on this scale, because the heartbeats of two real days take too long to simulate. */
const HOUR_MS = 3000
/** A tenth of the cuts is simulated. Each of the others counts with the median requests of an interval. */
const CUTS_PER_HOUR = 6
const DEFAULT_CUTS_PER_DAY = 1440
const INTERVAL_MS = HOUR_MS / CUTS_PER_HOUR
const KINDS = ['put', 'get', 'list', 'delete'] as const
const SETTINGS = {
  'moldau.remote.store': 'file:///unused',
  'moldau.remote.backup.interval.ms': INTERVAL_MS,
  'moldau.remote.backup.history.ms': 24 * HOUR_MS,
  'moldau.remote.upload.max.age.ms': 24 * HOUR_MS,
  'moldau.remote.sweep.interval.ms': 6 * HOUR_MS,
  'remote.log.manager.task.interval.ms': INTERVAL_MS / 2
}
/** The first day is cheaper: nothing expires, and no tail is old enough for a segment. */
const UNCOUNTED_HOURS = 36
const RECORDS_PER_INTERVAL = 50
const VALUE = Buffer.alloc(4000)
const TOPIC = 'light'
const LIMIT_MS = 60_000
const S3_PAGE_SIZE = 1000

export async function liveBackupDay({ progress }: Pick<LifeScene, 'progress'>, partitions: number): Promise<Outcome> {
  const startedMs = performance.now()
  const tieringOf = () => ({ store: store.client() })
  const world = new SimulatedCluster({ seed: 1, brokers: 3, settings: SETTINGS, tieringOf })
  const client = world.client('client')
  const store: MemoryStore = new MemoryStore({ ...client, pageSize: S3_PAGE_SIZE })
  let records = 0
  /** Returns the requests of each interval, in the order of KINDS. */
  const runHours = async (hours: number): Promise<number[][]> => {
    const intervals: number[][] = []
    while (intervals.length < CUTS_PER_HOUR * hours) {
      const before = { ...store.requests }
      for (let count = 0; count < RECORDS_PER_INTERVAL; count++)
        append(world, records++ % partitions, client.clock.nowMs())
      await world.run(INTERVAL_MS)
      intervals.push(KINDS.map(kind => store.requests[kind] - before[kind]))
    }
    return intervals
  }
  const lastCut = (): number => lastSnapshotNumber(world.node(1).services!.metadata.image)
  try {
    await world.start()
    const { host, port } = world.bootstrap[0]!
    const connection = await world.until(connect(host, port, client), LIMIT_MS)
    const topics = [{ name: TOPIC, numPartitions: partitions, replicationFactor: 3 }]
    await world.until(connection.send(createTopics, 7, { topics, timeoutMs: LIMIT_MS }), LIMIT_MS)
    connection.destroy()
    await world.run(2 * HOUR_MS)
    await runHours(UNCOUNTED_HOURS)
    progress('the history is full')
    const firstCut = lastCut()
    const failures = world.heard.get('backup-failed')
    const intervals = await runHours(24)
    if (world.heard.get('backup-failed') !== failures) throw new Error('a back-up has failed')
    const simulatedCuts = lastCut() - firstCut
    const figures = KINDS.flatMap((kind, at) => {
      const counts = intervals.map(each => each[at]!)
      const perCut = figureOf(counts).median
      const ofDay = counts.reduce((sum, each) => sum + each, (DEFAULT_CUTS_PER_DAY - simulatedCuts) * perCut)
      return [
        [`${kind}s`, ofDay],
        [`${kind}sPerCut`, perCut]
      ]
    })
    return outcomeOf(startedMs, { ...Object.fromEntries(figures), simulatedCuts })
  } finally {
    world.end()
  }
}

function append({ nodes }: SimulatedCluster, index: number, timestamp: number): void {
  const [leader] = nodes.flatMap(each => each.services?.partitions.locate(TOPIC, null, index).partition ?? [])
  if (leader === undefined) throw new Error(`${TOPIC}-${index} has no leader`)
  leader.append(buildBatch({ records: [{ timestamp: Math.floor(timestamp), key: null, value: VALUE }] }))
}
