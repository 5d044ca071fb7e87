// Random logs and replays of them. The expected records follow from the writes alone, so the model also runs on Apache Kafka.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import type { Admin, Producer } from 'kafkajs'
import { CompressionTypes, ConfigResourceTypes, type Kafka } from '../../../../clients/kafkajs/index.ts'
import type { ReplayOptions } from '../../../../clients/kafkajs/types.ts'
import { eventually } from '../../../harness/waiting.ts'

/** The last one stays empty. */
const PARTITIONS = [0, 1, 2, 3]
const WRITTEN = PARTITIONS.slice(0, -1)
const EPOCH_MS = Date.now() - 3_600_000
export const MODEL_SETTINGS = {
  'log.cleaner.backoff.ms': '20',
  'transaction.state.log.num.partitions': '1'
}

const time = fc.nat(30).map(each => EPOCH_MS + each)
const offset = fc.nat(40)
const step = fc.record({
  end: fc.constantFrom('none', 'commit', 'abort'),
  isCompressed: fc.boolean(),
  records: fc.array(
    fc.record({ partition: fc.constantFrom(...WRITTEN), key: fc.nat(15), timestamp: time, bytes: fc.nat(600) }),
    { minLength: 1, maxLength: 30, size: 'max' }
  )
})
const limit = fc.oneof(
  fc.constant(undefined),
  time.map(each => new Date(each)),
  fc.dictionary(fc.constantFrom(...PARTITIONS.map(String)), offset)
)
const reading = fc.record({
  from: limit,
  to: limit,
  order: fc.constantFrom('partition', 'timestamp'),
  batches: fc.boolean(),
  partitions: fc.option(fc.subarray(PARTITIONS, { minLength: 1 }), { nil: undefined, freq: 2 }),
  maxBufferedBytes: fc.constantFrom(1, 20_000, undefined),
  /** The replay is closed and resumed after each of these numbers of results. */
  stops: fc.array(fc.integer({ min: 1, max: 12 }), { maxLength: 2 }),
  /** Selects the fault after the first result. */
  fault: fc.nat()
})

type ValueOf<T> = T extends fc.Arbitrary<infer Value> ? Value : never
type Reading = ValueOf<typeof reading>

interface Stored {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: string
  readonly value: string
}

export interface World {
  readonly kafka: Kafka
  readonly admin: Admin
  readonly tag: string
  fault?(choice: number): Promise<void> | void
}

async function send(
  sender: Pick<Producer, 'send'>,
  topic: string,
  { records, isCompressed }: Omit<ValueOf<typeof step>, 'end'>
): Promise<Stored[]> {
  const sent = records.map(({ bytes, ...each }) => ({ ...each, key: String(each.key), value: 'v'.repeat(bytes) }))
  const results = await sender.send({
    topic,
    compression: isCompressed ? CompressionTypes.GZIP : CompressionTypes.None,
    messages: sent.map(each => ({ ...each, timestamp: String(each.timestamp) }))
  })
  return results.flatMap(({ partition, baseOffset }) =>
    sent
      .filter(each => each.partition === partition)
      .map((each, index) => ({ ...each, offset: Number(baseOffset) + index }))
  )
}

/** Returns the committed records. */
async function write({ kafka }: World, topic: string, steps: ValueOf<typeof step>[]): Promise<Stored[]> {
  const plain = kafka.producer({ idempotent: true })
  const transactional = kafka.producer({ idempotent: true, transactionalId: topic })
  const committed: Stored[] = []
  try {
    await Promise.all([plain.connect(), transactional.connect()])
    for (const each of steps) {
      const transaction = each.end === 'none' ? undefined : await transactional.transaction()
      const stored = await send(transaction ?? plain, topic, each)
      if (each.end !== 'none') await transaction![each.end]()
      if (each.end !== 'abort') committed.push(...stored)
    }
    // A new epoch is granted only after the markers of the last transaction have been written.
    const successor = kafka.producer({ idempotent: true, transactionalId: topic })
    await successor.connect().finally(() => successor.disconnect())
    return committed
  } finally {
    await Promise.all([plain.disconnect(), transactional.disconnect()])
  }
}

/** A record that is later than `segment.ms` closes the segment with all others. */
async function compact(world: World, topic: string, committed: Stored[]): Promise<Stored[]> {
  const records = WRITTEN.map(partition => ({ partition, key: -1, timestamp: EPOCH_MS + 6_600_000, bytes: 1 }))
  const last = await write(world, topic, [{ end: 'none', isCompressed: false, records }])
  const configEntries = [
    { name: 'cleanup.policy', value: 'compact' },
    { name: 'min.cleanable.dirty.ratio', value: '0' }
  ]
  await world.admin.alterConfigs({
    validateOnly: false,
    resources: [{ type: ConfigResourceTypes.TOPIC, name: topic, configEntries }]
  })
  const latest = new Map(committed.map(each => [`${each.partition} ${each.key}`, each]))
  const kept = [...latest.values(), ...last]
  const count = async (): Promise<number> => (await replayed(world, { topic })).records.length
  await eventually(count, each => each <= kept.length, { pauseMs: 50 })
  return kept
}

async function replayed(world: World, options: ReplayOptions, stopAfter = Number.POSITIVE_INFINITY, fault?: number) {
  const replay = world.kafka.replay(options)
  const records: Stored[] = []
  let results = 0
  for await (const result of replay) {
    for (const { offset, timestamp, key, value } of 'message' in result ? [result.message] : result.messages) {
      const { partition } = result
      records.push({
        partition,
        offset: Number(offset),
        timestamp: Number(timestamp),
        key: `${key}`,
        value: `${value}`
      })
    }
    if (++results === stopAfter) break
    if (results === 1 && fault !== undefined) await world.fault?.(fault)
  }
  assert.equal(replay.progress.messages, records.length)
  if (results < stopAfter) assert.equal(replay.progress.fraction, 1)
  return { records, position: JSON.parse(JSON.stringify(replay.position)) }
}

/** Undefined if the limit does not apply. */
function hasReached(record: Stored, limit: Reading['from']): boolean | undefined {
  if (limit instanceof Date) return record.timestamp >= limit.getTime()
  const first = limit?.[record.partition]
  return first === undefined ? undefined : record.offset >= first
}

function merged(records: Stored[]): Stored[] {
  const queues = PARTITIONS.map(partition => records.filter(each => each.partition === partition))
  return records.map(() => {
    const waiting = queues.filter(each => each.length > 0)
    return waiting.sort((one, other) => one[0]!.timestamp - other[0]!.timestamp)[0]!.shift()!
  })
}

function assertOrder(actual: Stored[], expected: Stored[], order: Reading['order']): void {
  const byPartition = (all: Stored[]) => all.toSorted((one, other) => one.partition - other.partition)
  if (order === 'timestamp') assert.deepEqual(actual, merged(expected))
  else assert.deepEqual(byPartition(actual), byPartition(expected))
}

/** An offset beyond the end of its partition is an error. */
function withinLog(limit: Reading['from'], log: Stored[]): Reading['from'] {
  if (limit === undefined || limit instanceof Date) return limit
  const endOf = (partition: string) => (log.findLast(each => each.partition === Number(partition))?.offset ?? -1) + 1
  return Object.fromEntries(
    Object.entries(limit).map(([partition, each]) => [partition, Math.min(each, endOf(partition))])
  )
}

async function check(world: World, topic: string, log: Stored[], { stops, fault, ...given }: Reading): Promise<void> {
  const isReversed = given.from instanceof Date && given.to instanceof Date && given.to < given.from
  const options = { ...given, topic, ...(isReversed && { from: given.to, to: given.from }) }
  const { to, order, partitions = PARTITIONS } = options
  const from = withinLog(options.from, log)
  const selected = log.filter(each => partitions.includes(each.partition) && hasReached(each, from) !== false)
  const actual: Stored[] = []
  let position: ReplayOptions['from'] = from
  for (const stop of [...stops, undefined]) {
    const part = await replayed(world, { ...options, from: position }, stop, actual.length === 0 ? fault : undefined)
    actual.push(...part.records)
    position = part.position
  }
  assertOrder(
    actual,
    selected.filter(each => !hasReached(each, to)),
    order
  )
  const rest = await replayed(world, { ...options, from: position, to: undefined })
  assertOrder(
    rest.records,
    selected.filter(each => hasReached(each, to)),
    order
  )
}

/** Every other log is compacted. Shrinking would take minutes, because each attempt writes a topic. */
export async function checkAgainstModel(world: World, logs: number, readingsPerLog: number): Promise<void> {
  let count = 0
  const property = fc.property(
    fc.array(step, { minLength: 3, maxLength: 10 }),
    fc.array(reading, { minLength: readingsPerLog, maxLength: readingsPerLog }),
    async (steps, readings) => {
      const topic = `replay-${world.tag}-${count++}`
      const isCompacted = count % 2 === 0
      const configEntries = [{ name: 'segment.ms', value: '60000' }]
      // Replicas are compacted at different times, so a failover could change a compacted log.
      const replicationFactor = isCompacted ? 1 : -1
      const topics = [{ topic, numPartitions: PARTITIONS.length, replicationFactor, configEntries }]
      await world.admin.createTopics({ topics, waitForLeaders: false })
      const committed = await write(world, topic, steps)
      const log = isCompacted ? await compact(world, topic, committed) : committed
      log.sort((one, other) => one.offset - other.offset)
      for (const each of readings) await check(world, topic, log, each)
    }
  )
  await fc.assert(property, { numRuns: logs, endOnFailure: true })
}
