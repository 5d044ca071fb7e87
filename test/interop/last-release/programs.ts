// The client programs among the scenarios' steps. Each returns what it has observed.
import type { Kafka } from '../../../clients/kafkajs/index.ts'
import type { ReplayOptions } from '../../../clients/kafkajs/types.ts'
import type { Job, QueueOptions } from '../../../clients/queue/index.ts'
import { until } from '../../harness/waiting.ts'
import { type Build, SMALL_TOPICS } from './builds.ts'
import { timeOf } from './results.ts'

export interface Stage {
  readonly build: Build
  /** The name of the scenario, and of its topic and its queue. */
  readonly topic: string
  /** Runs when the scenario has ended, or at the step `finish`. */
  readonly endings: (() => Promise<unknown>)[]
}

type Program = (stage: Stage) => Promise<unknown>

const HOUR_MS = 3_600_000

/** For a call that may fail. Any other failure of a program fails its scenario. */
function failureOf(error: unknown) {
  const { name, code, type } = error as Record<string, unknown>
  return { failure: name, code, type }
}

function kafkaOf({ build }: Stage): Kafka {
  const { Kafka, logLevel } = build.load('moldau/kafkajs')
  return new Kafka({ brokers: [build.bootstrap], logLevel: logLevel.NOTHING })
}

async function connected<T extends { connect(): Promise<void>; disconnect(): Promise<void> }>(stage: Stage, client: T) {
  stage.endings.push(() => client.disconnect())
  await client.connect()
  return client
}

function queueOf({ build, topic }: Stage, options: Partial<QueueOptions> = {}) {
  return build
    .load('moldau/queue')
    .queue(topic, { group: topic, bootstrap: build.bootstrap, onWarning() {}, ...options })
}

/** Settles each job as its value says, up to the job `last`. Returns them as VALUE#DELIVERY. */
async function settleUpToLast(jobs: AsyncIterable<Job>): Promise<string[]> {
  const seen: string[] = []
  for await (const job of jobs) {
    seen.push(`${job.text}#${job.deliveryCount}`)
    if (job.text === 'bad') await job.reject('malformed')
    else if (job.text === 'retrying') await job.release('down', { delayMs: HOUR_MS })
    else await job.accept()
    if (job.text === 'last') break
  }
  return seen
}

export async function finish({ endings }: Stage): Promise<void> {
  for (const ending of endings.splice(0).reverse()) await ending()
}

const work: Program = stage => settleUpToLast(queueOf(stage))

const workWithDeadLetters: Program = async stage => {
  const seen = await settleUpToLast(queueOf(stage, { deadLetters: true }))
  const admin = await connected(stage, kafkaOf(stage).admin())
  const count = seen.filter(each => each.startsWith('bad')).length
  await until(async () => Number((await admin.fetchTopicOffsets(`dlq.${stage.topic}`))[0]?.high) >= count)
  return seen
}

const produceAndConsume: Program = async stage => {
  const { topic } = stage
  const kafka = kafkaOf(stage)
  const producer = await connected(stage, kafka.producer({ idempotent: true }))
  const messages = [...'abcdef'].map((key, n) => ({
    key,
    value: `${n}`,
    headers: { n: key },
    timestamp: `${timeOf(n)}`
  }))
  const sent = await producer.send({ topic, messages: [...messages, { key: 'a', value: null }] })
  const consumer = await connected(stage, kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 }))
  await consumer.subscribe({ topic, fromBeginning: true })
  const received: { partition: number; message: object }[] = []
  await consumer.run({
    async eachMessage({ partition, message: { key, value, headers, offset, timestamp } }) {
      received.push({ partition, message: { key, value, headers, offset, timestamp } })
    }
  })
  await until(() => received.length > messages.length)
  await consumer.disconnect()
  const byPartition = (a: { partition: number }, b: { partition: number }): number => a.partition - b.partition
  return { sent: sent.sort(byPartition), received: received.sort(byPartition) }
}

const administer: Program = async stage => {
  const { topic } = stage
  const groupId = topic
  const admin = await connected(stage, kafkaOf(stage).admin())
  const resources = [{ type: 2, name: topic, configNames: ['retention.ms', 'cleanup.policy'] }]
  const offsets = () => admin.fetchOffsets({ groupId, topics: [topic] })
  return {
    createdAgain: await admin.createTopics({ topics: [{ topic }] }),
    metadata: await admin.fetchTopicMetadata({ topics: [topic] }),
    ends: await admin.fetchTopicOffsets(topic),
    byTime: await admin.fetchTopicOffsetsByTimestamp(topic, timeOf(3)),
    configs: await admin.describeConfigs({ resources, includeSynonyms: false }),
    group: await admin.describeGroups([groupId]),
    committed: await offsets(),
    set: await admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '1' }] }).then(offsets),
    reset: await admin.resetOffsets({ groupId, topic, earliest: true }).then(offsets),
    fewerPartitions: await admin.createPartitions({ topicPartitions: [{ topic, count: 1 }] }).catch(failureOf),
    deleted: await admin.deleteGroups([groupId])
  }
}

const replayRanges: Program = async stage => {
  const ranges: Partial<ReplayOptions>[] = [
    {},
    { from: 2 },
    { from: new Date(timeOf(60)), to: new Date(timeOf(120)) },
    { from: new Date(timeOf(120)), to: new Date(timeOf(60)) }
  ]
  return await Promise.all(ranges.map(range => replayed(stage, range).catch(failureOf)))
}

const replayUpToTransaction: Program = stage => replayed(stage, { openTransactions: 'stop' })
const replayAll: Program = stage => replayed(stage, {})

async function replayed(stage: Stage, options: Partial<ReplayOptions>): Promise<string> {
  const values = []
  for await (const { message } of kafkaOf(stage).replay({ ...options, topic: stage.topic, batches: false }))
    values.push(`${message.offset}=${message.value}`)
  return values.join(' ')
}

/** The open transaction is committed at the step `finish`. */
const commitAbortAndLeaveOpen: Program = async stage => {
  const { topic } = stage
  const config = { transactionalId: topic, idempotent: true, transactionTimeout: 600_000 }
  const producer = await connected(stage, kafkaOf(stage).producer(config))
  const sent: unknown[] = []
  const begin = async (value: string) => {
    const transaction = await producer.transaction()
    sent.push(await transaction.send({ topic, messages: [{ value, timestamp: `${timeOf(sent.length)}` }] }))
    return transaction
  }
  const committed = await begin('committed')
  await committed.sendOffsets({
    consumerGroupId: topic,
    topics: [{ topic, partitions: [{ partition: 0, offset: '1' }] }]
  })
  await committed.commit()
  await (await begin('aborted')).abort()
  const open = await begin('open')
  stage.endings.push(() => open.commit())
  return sent
}

const awaitLastMarker: Program = async stage => {
  const admin = await connected(stage, kafkaOf(stage).admin())
  await until(async () => (await admin.fetchTopicOffsets(stage.topic))[0]?.high === '7')
}

const failInHandler: Program = async stage => {
  const warnings: unknown[] = []
  const onWarning = (each: Error) => warnings.push(`${Reflect.get(each, 'code')}: ${each.message}`)
  const jobs = queueOf(stage, { attempts: 2, backoff: { firstMs: 0 }, deadLetters: false, onWarning })
  await jobs.add('unreachable')
  const running = jobs.run(() => Promise.reject(new Error('fetch failed', { cause: new Error('refused') })))
  await until(() => warnings.length === 3)
  await Promise.all([jobs.close(), running])
  return warnings.sort()
}

/** Returns the job that follows the released one. */
const releaseWithReason: Program = async stage => {
  const seen: string[] = []
  for await (const job of queueOf(stage, { group: 'reason' })) {
    await job.release({ delayMs: HOUR_MS, reason: 'busy' })
    if (seen.push(job.text) === 2) break
  }
  return seen[1]
}

const postponeByZero: Program = async stage => {
  const jobs = queueOf(stage, { group: 'zero' })[Symbol.asyncIterator]()
  stage.endings.push(async () => await jobs.return?.())
  const job: Job = (await jobs.next()).value
  return await job.release({ delayMs: 0, usesAttempt: false }).then(() => 'released', failureOf)
}

/** Both timers are in this process, so their order is fixed. */
const leaveLoopWithOpenJob: Program = async stage => {
  let signal: AbortSignal | undefined
  for await (const job of queueOf(stage, { concurrency: 2, jobTimeoutMs: 13_000 })) {
    signal = job.signal
    break
  }
  return { waitedForTimeout: signal?.reason?.code === 'ERR_TIMEOUT' }
}

const advanceTestBroker: Program = async stage => {
  const { topic } = stage
  const broker = await stage.build.load('moldau').startBroker({ topics: [`${topic}:1`], settings: SMALL_TOPICS })
  stage.endings.push(() => broker.stop())
  const jobs = (options: Partial<QueueOptions> = {}) => queueOf(stage, { bootstrap: broker.bootstrap, ...options })
  const adder = jobs()
  stage.endings.push(() => adder.close())
  const add = () => adder.addAll([{ value: 'delayed', delayMs: HOUR_MS }, { value: 'last' }])
  await add()
  const early = await settleUpToLast(jobs())
  await broker.advance('2h')
  await broker.produce(topic, ['last'])
  const due = await settleUpToLast(jobs())
  await add()
  const addedAfterAdvance = await settleUpToLast(jobs())
  const records = await broker.records(topic)
  await broker.advance('8d')
  return { early, due, addedAfterAdvance, records: records.map(each => each.text), left: await broker.records(topic) }
}

export const PROGRAMS: Readonly<Record<string, Program>> = {
  administer,
  advanceTestBroker,
  awaitLastMarker,
  commitAbortAndLeaveOpen,
  failInHandler,
  finish,
  leaveLoopWithOpenJob,
  postponeByZero,
  produceAndConsume,
  releaseWithReason,
  replayAll,
  replayRanges,
  replayUpToTransaction,
  work,
  workWithDeadLetters
}
