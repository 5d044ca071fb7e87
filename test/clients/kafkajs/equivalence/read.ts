// Reads a topic to its end with one library, and records all that the application can observe. Neither library
// promises an order between partitions, so each partition has its own trace.
import type { Batch, Consumer, EachBatchPayload, EachMessagePayload, KafkaMessage, TopicOffsets } from 'kafkajs'
import { until } from '../../../harness/waiting.ts'
import type { Action, Reading } from './cases.ts'
import { type Client, type Event, newName, onEvents } from './client.ts'
import type { Log } from './write.ts'

/** Stock kafkajs waits this long in `disconnect()` and after `pause()`. */
export const SHORT_FETCHES = { maxWaitTimeInMs: 5 }
const RETRY = { retries: 10, initialRetryTime: 1, maxRetryTime: 1 }

const BATCH_METHODS = ['isEmpty', 'firstOffset', 'lastOffset', 'offsetLag', 'offsetLagLow'] as const

const describeBatch = (batch: Batch) => ({
  fields: batch,
  ...Object.fromEntries(BATCH_METHODS.map(name => [name, batch[name]()]))
})

const typesOf = (payload: object) =>
  Object.fromEntries(Object.entries(payload).map(([name, value]) => [name, typeof value]))

const offsetsOf = (topics: readonly TopicOffsets[], partition: number) =>
  topics.flatMap(each => each.partitions).filter(each => Number(each.partition) === partition)

/** The handlers of one partition. */
class Handlers {
  readonly messages: KafkaMessage[] = []
  readonly trace: unknown[] = []
  isAtEnd = false
  readonly #consumer: Consumer
  readonly #end: number
  readonly #actions: Action[]
  #resume: (() => void) | undefined

  constructor(consumer: Consumer, end: number, actions: readonly Action[]) {
    this.#consumer = consumer
    this.#end = end
    this.#actions = [...actions]
  }

  async eachMessage(payload: EachMessagePayload): Promise<void> {
    this.trace.push({ topic: payload.topic, types: typesOf(payload) })
    const { topic, partition, message } = payload
    if (this.#act(payload) !== 'commit') return
    await this.#consumer.commitOffsets([{ topic, partition, offset: message.offset, metadata: 'manual' }])
    this.trace.push({ heartbeat: await payload.heartbeat() })
  }

  async eachBatch(payload: EachBatchPayload, isAutoResolved: boolean): Promise<void> {
    const { batch, pause } = payload
    const { topic, partition } = batch
    this.trace.push({ batch: describeBatch(batch), types: typesOf(payload), isRunning: payload.isRunning() })
    let hasPaused = false
    for (const message of batch.messages) {
      const action = this.#act({ topic, partition, message, pause })
      const isStale = payload.isStale()
      this.trace.push({ isStale })
      if (isStale) return
      // The clients differ on purpose in what they do with the unresolved rest of a paused batch.
      hasPaused ||= action === 'pause' && isAutoResolved
      if (!hasPaused && (action === 'leave-unresolved' || (this.isAtEnd && isAutoResolved))) continue
      payload.resolveOffset(message.offset)
      if (action === 'commit') await payload.commitOffsetsIfNecessary(payload.uncommittedOffsets())
      this.trace.push({ uncommitted: offsetsOf(payload.uncommittedOffsets().topics, partition) })
      if (action === 'pause' && !isAutoResolved) return
    }
  }

  onBatchEvent(event: Event): void {
    this.trace.push(event)
    if (event.type !== 'consumer.end_batch_process' || this.#resume === undefined) return
    // A consumer that ignores the pause delivers its next message before this.
    setImmediate(this.#resume)
    this.#resume = undefined
  }

  #act({ topic, partition, message, pause }: Omit<EachMessagePayload, 'heartbeat'>): Action {
    this.isAtEnd = Number(message.offset) === this.#end - 1
    // A batch that continues after a pause takes no further action, so that it ends and the partition is resumed.
    const action = this.isAtEnd || this.#resume ? 'continue' : (this.#actions.shift() ?? 'continue')
    this.messages.push(message)
    this.trace.push({ offset: message.offset, action, paused: this.#consumer.paused() })
    if (action === 'throw') throw new Error('the handler fails')
    if (action === 'pause') this.#resume = pause()
    if (typeof action === 'number') this.#consumer.seek({ topic, partition, offset: String(action % this.#end) })
    return action
  }
}

/** The number of fetches, commits and heartbeats depends on time, so their events are compared by example. */
function summaryOf(events: readonly Event[], { ends }: Log) {
  const commits = events.filter(({ type }) => type === 'consumer.commit_offsets')
  const committed = commits.flatMap(({ payload }) => payload!.topics as TopicOffsets[])
  return {
    lifecycle: events.filter(({ type }) => !/network|fetch|batch|commit|heartbeat/.test(type)),
    fetchStart: events.find(({ type }) => type === 'consumer.fetch_start'),
    fetch: events.find(({ type }) => type === 'consumer.fetch'),
    request: events.find(({ payload }) => payload?.apiName === 'Fetch'),
    commit: commits.slice(-1).map(event => ({ ...event, payload: { ...event.payload, topics: [] } })),
    lastCommits: ends.map((_, partition) => offsetsOf(committed, partition).at(-1))
  }
}

/** `admin.setOffsets()` of stock kafkajs would take five seconds. */
async function commitStart({ kafka }: Client, groupId: string, { topic, ends }: Log, start: number): Promise<void> {
  const consumer = kafka.consumer({ ...SHORT_FETCHES, groupId })
  try {
    await consumer.subscribe({ topic })
    await consumer.run({ autoCommit: false })
    await consumer.commitOffsets(ends.map((end, partition) => ({ topic, partition, offset: String(start % end) })))
  } finally {
    await consumer.disconnect()
  }
}

export async function read(client: Client, log: Log, reading: Reading) {
  const { readUncommitted, maxBytesPerPartition, autoCommit, eachBatchAutoResolve } = reading
  const groupId = newName()
  if (reading.start !== null) await commitStart(client, groupId, log, reading.start)
  const consumer = client.kafka.consumer({
    ...SHORT_FETCHES,
    groupId,
    readUncommitted,
    maxBytesPerPartition,
    retry: RETRY
  })
  const partitions = log.ends.map(end => new Handlers(consumer, end, reading.actions))
  const events: Event[] = []
  onEvents(consumer, event => {
    events.push(event)
    if (event.type.endsWith('_batch_process')) partitions[Number(event.payload!.partition)]!.onBatchEvent(event)
  })
  const handlers = {
    eachMessage: (payload: EachMessagePayload) => partitions[payload.partition]!.eachMessage(payload),
    eachBatch: (payload: EachBatchPayload) =>
      partitions[payload.batch.partition]!.eachBatch(payload, eachBatchAutoResolve)
  }
  await consumer.connect()
  try {
    await consumer.subscribe({ topic: log.topic, fromBeginning: true })
    await consumer.run({ autoCommit, eachBatchAutoResolve, [reading.handler]: handlers[reading.handler] })
    await until(() => partitions.every(each => each.isAtEnd))
  } finally {
    await consumer.disconnect()
  }
  return {
    messages: partitions.map(each => each.messages),
    // Deep equality ignores the order of properties, but `JSON.stringify()` and loops over the headers do not.
    fieldOrder: partitions.map(each => each.messages.map(message => [message, message.headers!].map(Object.keys))),
    traces: partitions.map(each => each.trace),
    events: summaryOf(events, log),
    committed: await client.admin.fetchOffsets({ groupId, topics: [log.topic] })
  }
}
