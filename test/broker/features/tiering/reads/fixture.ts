// A broker with a store in memory, whose topics are moved to the store when the test says so.
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { systemClock, systemRandom } from '../../../../../broker/runtime/clock.ts'
import type { Connection } from '../../../../../clients/connection.ts'
import { errorName } from '../../../../../protocol/errors.ts'
import { fetch } from '../../../../../protocol/messages/fetch.ts'
import { batchesOf } from '../../../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../../../protocol/records/records.ts'
import type { RequestDraft, ResponseOf } from '../../../../../protocol/schema.ts'
import { MemoryStore } from '../../../../../storage/store/memory-store.ts'
import { eventually } from '../../../../harness/waiting.ts'
import { worldWith } from '../../../broker-fixture.ts'

export const TIERED = { 'remote.storage.enable': 'true', 'local.retention.bytes': '0', 'retention.ms': '-1' }
export const LONG = { maxWaitMs: 3_600_000, minBytes: 1 }
/** Rounds and retention run only when the test starts them. */
const SETTINGS = [
  'moldau.remote.store=file:///unused',
  'moldau.remote.backup.interval.ms=-1',
  'remote.log.manager.task.interval.ms=2000000000',
  'log.retention.check.interval.ms=2000000000',
  'log.initial.task.delay.ms=2000000000'
]

type Fetched = ResponseOf<typeof fetch>['responses'][number]['partitions'][number]

/** The offsets of the records, or the name of the error. */
export function offsetsOf({ errorCode, records }: Fetched): number[] | string {
  if (errorCode !== 0) return errorName(errorCode)
  const bytes = records ?? Buffer.alloc(0)
  return [...batchesOf(bytes)].flatMap(at => [...decodeRecords(bytes, at)].map(each => each.offset))
}

export async function tieredOf(t: Test, ...set: string[]) {
  const store = new MemoryStore({ clock: systemClock, random: systemRandom })
  const world = await worldWith(t, { store }, ...SETTINGS, ...set)
  const { partitions, tiering } = world.broker.services
  const partitionOf = (topic: string) => partitions.locate(topic, null, 0).partition ?? assert.fail(`no ${topic}`)
  const until = (holds: () => boolean) => eventually(() => world.metadata([]), holds)
  const applyRetention = (topic: string): void => {
    const { log, highWatermark } = partitionOf(topic)
    log.deleteOldSegments(highWatermark, world.clock.nowMs())
  }
  /** Uploads all records as one segment, and leaves them on the disk. */
  const upload = async (topic: string): Promise<void> => {
    const partition = partitionOf(topic)
    const round = async (): Promise<number> => {
      if (partition.remote.endOffset < partition.logEndOffset) applyRetention(topic)
      await tiering.uploads.round()
      await world.metadata([])
      return partition.remote.endOffset
    }
    await eventually(round, end => end === partition.logEndOffset)
    // A segment leaves the disk only after a checkpoint.
    await until(() => partition.log.recoveryPoint === partition.logEndOffset)
  }
  const offload = async (topic: string): Promise<void> => {
    await upload(topic)
    applyRetention(topic)
    assert.equal(partitionOf(topic).log.localStartOffset, partitionOf(topic).logEndOffset)
  }
  /** Fetches partition 0 of each topic from the given offset. */
  const fetchFrom = async (
    from: Record<string, number>,
    more: RequestDraft<typeof fetch> & { version?: number; partitionMaxBytes?: number; client?: Connection } = {}
  ) => {
    const { version = 12, partitionMaxBytes = 1 << 20, client, ...request } = more
    const topics = Object.entries(from).map(([topic, fetchOffset]) => ({
      topic,
      partitions: [{ partition: 0, fetchOffset, partitionMaxBytes }]
    }))
    const response = await (client ?? (await world.connect())).send(fetch, version, { ...LONG, topics, ...request })
    const found = response.responses.map(each => each.partitions[0]!)
    return { ...response, found, offsets: found.map(offsetsOf) }
  }
  return {
    world,
    store,
    tiering,
    partitionOf,
    applyRetention,
    upload,
    offload,
    fetchFrom,
    /** Appends a batch with one record for each timestamp. */
    async add(topic: string, ...timestamps: number[]): Promise<void> {
      const records = timestamps.map(timestamp => ({ value: `at ${timestamp}`, timestamp }))
      assert.equal((await world.produce(topic, records)).errorCode, 0)
    },
    until
  }
}
