// Counts the requests that the back-up of three simulated brokers sends to its store in a day. The same light traffic is
// spread over few partitions, or over many.
import { connect } from '../../../clients/connection.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { lastCutNumber } from '../../../replication/metadata/store-state.ts'
import { MemoryStore } from '../../../storage/store/memory-store.ts'
import type { LifeScene, Outcome } from '../workload.ts'
import { outcomeOf } from './lives.ts'

/** The back-up's times are its defaults on this scale, because the heartbeats of two real days take too long to simulate. */
const MINUTE_MS = 200
const HOUR_MS = 60 * MINUTE_MS
const SETTINGS = {
  'moldau.remote.store': 'file:///unused',
  'moldau.remote.backup.interval.ms': MINUTE_MS,
  'moldau.remote.backup.history.ms': 24 * HOUR_MS,
  'moldau.remote.upload.max.age.ms': 24 * HOUR_MS,
  'moldau.remote.sweep.interval.ms': 6 * HOUR_MS,
  'remote.log.manager.task.interval.ms': MINUTE_MS / 2
}
/** The first day is cheaper: nothing expires, and no tail is old enough for a segment. */
const UNCOUNTED_HOURS = 27
const RECORDS_PER_MINUTE = 20
const VALUE = Buffer.alloc(1000)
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
  const runHours = async (hours: number): Promise<void> => {
    for (let minute = 0; minute < 60 * hours; minute++) {
      for (let count = 0; count < RECORDS_PER_MINUTE; count++)
        append(world, records++ % partitions, client.clock.nowMs())
      await world.run(MINUTE_MS)
    }
  }
  try {
    await world.start()
    const { host, port } = world.bootstrap[0]!
    const connection = await world.until(connect(host, port, client), LIMIT_MS)
    const topics = [{ name: TOPIC, numPartitions: partitions, replicationFactor: 3 }]
    await world.until(connection.send(createTopics, 7, { topics, timeoutMs: LIMIT_MS }), LIMIT_MS)
    connection.destroy()
    await world.run(HOUR_MS)
    await runHours(UNCOUNTED_HOURS)
    progress('the history is full')
    const before = countsOf(world, store)
    const failures = world.heard.get('backup-failed')
    await runHours(24)
    if (world.heard.get('backup-failed') !== failures) throw new Error('a back-up has failed')
    const ofDay = Object.entries(countsOf(world, store)).map(([name, count]) => [name, count - before[name]!])
    const storedMegabytes = [...store.objects.values()].reduce((sum, each) => sum + each.length, 0) / 1e6
    return outcomeOf(startedMs, { ...Object.fromEntries(ofDay), storedMegabytes })
  } finally {
    world.end()
  }
}

function append({ nodes }: SimulatedCluster, index: number, timestamp: number): void {
  const [leader] = nodes.flatMap(each => each.services?.partitions.locate(TOPIC, null, index).partition ?? [])
  if (leader === undefined) throw new Error(`${TOPIC}-${index} has no leader`)
  leader.append(buildBatch({ records: [{ timestamp: Math.floor(timestamp), key: null, value: VALUE }] }))
}

function countsOf(world: SimulatedCluster, { requests, bytes }: MemoryStore): Record<string, number> {
  const { put: puts, get: gets, list: lists, delete: deletes } = requests
  const cuts = lastCutNumber(world.node(1).services!.metadata.image)
  return { cuts, puts, gets, lists, deletes, putMegabytes: bytes.put / 1e6 }
}
