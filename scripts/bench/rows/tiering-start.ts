// The time of a start with many remote segments, beside that of the same partitions without any. The segments are
// generated: their entries in the metadata log and their lists are real, but they have no data objects.
import { startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import type { Tiering } from '../../../broker/features/tiering/tiering.ts'
import type { Partition } from '../../../broker/partitions/partition/partition.ts'
import { systemRandom as random } from '../../../broker/runtime/clock.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { formatRemoteLog, NO_REMOTE_LOG, type RemoteSegment } from '../../../protocol/cluster/remote-log.ts'
import { REMOTE_LOG, resourceOf } from '../../../replication/metadata/store-state.ts'
import { newObjectId, partitionFolder } from '../../../storage/remote/keys.ts'
import { withSegments } from '../../../storage/remote/remote-log-changes.ts'
import { ClusterAdmin } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import { SlowStore } from '../subjects/slow-store.ts'
import { figureOf } from '../summary.ts'
import type { LifeScene, Outcome } from '../workload.ts'
import { connected, during, outcomeOf } from './lives.ts'
import { untilAccepted } from './produce.ts'

const TOPIC = 'old'
const PARTITIONS = 1000
const SEGMENTS_EACH = 100
/** With these, an entry names as many segments as it can without a further list. */
const NEWEST_SEGMENTS = 11
const AT_ONCE = 100
const STARTS = 5
const batch = batchOf({ recordBytes: 10, recordsPerBatch: SEGMENTS_EACH })

async function addSegments({ access, state }: Tiering, { topicId, topicPartition, leaderEpoch }: Partition) {
  const id = { topicId, partition: topicPartition.partition }
  const place = { store: await access.openForWriting(), folder: partitionFolder(id), random }
  const segments = Array.from(
    { length: SEGMENTS_EACH },
    (_, offset): RemoteSegment => ({
      baseOffset: offset,
      endOffset: offset + 1,
      maxTimestamp: Date.now(),
      sizeInBytes: 1 << 30,
      objects: 128,
      sequence: 1,
      uploaderEpoch: leaderEpoch,
      id: newObjectId(random)
    })
  )
  const newest = { lastEpoch: leaderEpoch, uploadedMs: Date.now() }
  const older = await withSegments(place, NO_REMOTE_LOG, segments.slice(0, -NEWEST_SEGMENTS), newest)
  const value = formatRemoteLog({
    ...(await withSegments(place, older, segments.slice(-NEWEST_SEGMENTS), newest)),
    sequence: 1
  })
  const change = { resource: resourceOf(id), name: REMOTE_LOG, expectedSequence: 0, value, leaderEpoch }
  if (!(await state.commit(change))) throw new Error('the generated segments were refused')
}

/** Returns a function that measures one start, up to the first accepted record. */
async function prepared(scene: LifeScene, store: SlowStore, hasSegments: boolean): Promise<() => Promise<number>> {
  const directory = scene.freshDirectory()
  const port = await scene.freePort()
  const set = [`listeners=PLAINTEXT://127.0.0.1:${port}`, `log.dirs=${directory}`, ...store.settings]
  const onFatal = (error: Error): never => {
    throw error
  }
  const broker = await startBroker({
    config: loadConfig({ set }).config,
    logger: createLogger({ level: 'error' }),
    onFatal
  })
  const cluster = await ClusterAdmin.open(`127.0.0.1:${port}`)
  await cluster.createTopics([TOPIC], PARTITIONS, { 'remote.storage.enable': 'true' })
  for (let first = 0; first < PARTITIONS; first += AT_ONCE) {
    const indexes = Array.from({ length: AT_ONCE }, (_, index) => first + index)
    await Promise.all(indexes.map(index => untilAccepted(cluster.pipe, produceFrame(TOPIC, [index], -1, batch))))
    const { partitions, tiering } = broker.services
    if (hasSegments)
      await Promise.all(indexes.map(index => addSegments(tiering, partitions.locate(TOPIC, null, index).partition!)))
  }
  cluster.close()
  await broker.stop()
  return async () => {
    const startedMs = performance.now()
    const life = await scene.lives.launch(directory, port, store.settings)
    return await during(life, async () => {
      const cluster = await connected(port, life)
      await untilAccepted(cluster.pipe, produceFrame(TOPIC, [PARTITIONS - 1], -1, batch))
      const startMs = performance.now() - startedMs
      cluster.close()
      await life.end('SIGTERM')
      return startMs
    })
  }
}

export function liveTieredStart(scene: LifeScene): Promise<Outcome> {
  const startedMs = performance.now()
  return SlowStore.with(one =>
    SlowStore.with(async other => {
      const without = await prepared(scene, one, false)
      const withThem = await prepared(scene, other, true)
      const times = []
      for (let start = 0; start < STARTS; start++) times.push({ without: await without(), withThem: await withThem() })
      const withoutSegmentsMs = figureOf(times.map(each => each.without)).median
      const withSegmentsMs = figureOf(times.map(each => each.withThem)).median
      return outcomeOf(startedMs, {
        withoutSegmentsMs,
        withSegmentsMs,
        withOverWithout: withSegmentsMs / withoutSegmentsMs
      })
    })
  )
}
