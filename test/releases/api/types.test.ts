// TypeScript programs that were written for a release still compile, as ES modules and as CommonJS.
import { join } from 'node:path'
import { test } from 'tap'
import { ensureDeclarations } from '../../../scripts/bundle/package-types.ts'
import { writeClientPackage } from '../../../scripts/client-package/contents.ts'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import { NodeProgram } from '../../harness/processes.ts'

const CLIENT_PACKAGE = 'the client package of 0.5.0'

const clientProgram = (client: string): string => `
import { Kafka } from '${client}'
import type { ConsumerConfig, ConsumerOptions, DeadLetterOptions, KafkaWithReplay, MissingRange, ProducerConfig, ProducerOptions, Replay, ReplayBatch, ReplayLimit } from '${client}'
import type { ReplayMessage, ReplayOffset, ReplayOptions, ReplayPartitionPosition, ReplayPosition, ReplayProgress } from '${client}'
export async function use(offset: ReplayOffset, stored: ReplayPosition | null, signal: AbortSignal) {
  const kafka: KafkaWithReplay = new Kafka({ brokers: [] })
  const any: Kafka = kafka
  any.replay?.({ topic: 'sales', follow: true, signal })
  const limits: ProducerOptions = { deliveryTimeout: 1, maxBufferedBytes: 1 }
  const producer: ProducerConfig = { idempotent: true, ...limits }
  const deadLetter: DeadLetterOptions = { topic: 'failed', attempts: 3 }
  const own: ConsumerOptions = { handlerTimeout: 1, maxBufferedBytes: 1, commitInitialOffsets: true, followNewTopics: true, deadLetter }
  const consumer: ConsumerConfig = { groupId: 'billing', ...own }
  void [any.producer(producer), any.consumer(consumer), any.producer({ deliveryTimeout: 1 })]
  const limit: ReplayLimit[] = [new Date(), offset, 1n, { 0: '1' }, [{ topic: 'sales', partition: 0, offset }]]
  const options: ReplayOptions = { topics: ['sales'], partitions: { sales: [0] }, from: stored, to: limit[0], maxLateness: 1, order: 'timestamp', allowMissing: 'uncertain', stallTimeout: 1, maxBufferedBytes: 1 }
  const messages: Replay<ReplayMessage> = new Kafka({ brokers: [] }).replay({ topic: 'sales', partitions: [0] })
  for await (const { topic, partition, message } of messages) console.log(topic.length + partition, message.offset.length)
  const batches: Replay<ReplayBatch> = kafka.replay({ ...options, batches: true })
  const first: ReplayPartitionPosition | undefined = batches.position?.partitions[0]
  const { messages: count, done, total, fraction }: ReplayProgress = batches.progress
  const missing: readonly MissingRange[] = batches.missing
  await batches.return()
  return [first?.offset.length, count + done + total + fraction, missing[0]?.certain, batches.position?.topicIds]
}
`

const PROGRAMS = {
  '0.3.0': `
import { queue, startBroker, startCluster } from 'moldau'
import type {
  ApiName, DecodedRecord, DescribedSchema, FaultError, FaultOptions, Faults, GivenSchema, GivenSchemas, Inspection, Job,
  Queue, QueueOptions, RecordToProduce, RunningBroker, RunningCluster, StartBrokerOptions, StartClusterOptions, TopicRecord
} from 'moldau'

export async function use(
  schemas: GivenSchemas,
  record: RecordToProduce,
  job: Job,
  api: ApiName = 'Produce',
  error: FaultError = 'INVALID_RECORD'
) {
  for (const each of [await startBroker({ schemas }), await startCluster({ schemas })]) {
    each.faults.fail(api, error, { times: 2 })
    await each.produce('orders', [record, 'text'])
    const records: readonly DecodedRecord[] = await each.records('orders')
    await each.kafka({ clientId: each.schemaRegistry + records[0]?.valueSchema?.id }).producer().connect()
  }
  await Promise.all([job.reject(new Error('no')), job.release('later')])
}`,
  '0.4.0': `
import { CompressionTypes, Kafka, logLevel } from 'moldau/kafkajs'
import type { Consumer, EachMessagePayload, KafkaConfig, Producer, RecordMetadata } from 'moldau/kafkajs'
import { queue } from 'moldau/queue'
import type { Job, Queue, QueueOptions, TopicRecord } from 'moldau/queue'

export async function use(config: KafkaConfig, options: QueueOptions): Promise<RecordMetadata[]> {
  const kafka = new Kafka({ ...config, logLevel: logLevel.WARN })
  const consumer: Consumer = kafka.consumer({ groupId: 'billing' })
  await consumer.run({ eachMessage: async ({ heartbeat }: EachMessagePayload) => heartbeat() })
  const jobs: Queue = queue('jobs', options)
  await jobs.run((job: Job): TopicRecord => job)
  const producer: Producer = kafka.producer({ idempotent: true })
  return producer.send({ topic: 'orders', compression: CompressionTypes.ZSTD, messages: [{ value: 'tea' }] })
}

export function replaceAdmin(fake: import('kafkajs').Admin, kafka = new Kafka({ brokers: [] })) {
  let admin = kafka.admin()
  admin = fake
  kafka.admin = () => fake
}

export async function replaceInTest(kafka = new Kafka({ brokers: [] })) {
  const { startBroker, startCluster } = await import('moldau')
  const ofBroker = (await startBroker()).kafka()
  kafka = ofBroker
  kafka = (await startCluster()).kafka()
}`,
  '0.5.0': `${clientProgram('moldau/kafkajs')}
import { startBroker, startCluster } from 'moldau'
import type * as main from 'moldau'
import { queue } from 'moldau/queue'
import type { AddOptions, Backoff, NewJob, QueueOptions, ReleaseOptions } from 'moldau/queue'
export async function jobs(same: [main.AddOptions, main.Backoff, main.NewJob, main.ReleaseOptions]) {
  const stock: Kafka = (await startBroker({ apply: 'cluster.json' })).kafka()
  await startCluster({ apply: new URL('file:///cluster.json') })
  const backoff: Backoff = { firstMs: 1, factor: 2, maxMs: 3 }
  const options: QueueOptions = { group: 'g', order: 'key', attempts: 3, backoff, deadLetters: 'dlq.g', delays: false, isolation: 'read_committed', jobTimeoutMs: 1 }
  const added: AddOptions = { key: new Uint8Array(), delayMs: 1, at: new Date(), headers: { a: 'b' }, topic: 'jobs' }
  const job: NewJob = { value: 'tea', ...added }
  const release: ReleaseOptions = { delayMs: 1 }
  const all = queue('jobs', options)
  await Promise.all([all.add('tea', added), all.addAll([job]), all.run(each => each.release('why', release).then(() => each.release(release)))])
  return [stock, same]
}`,
  '0.6.0': `
import { startBroker } from 'moldau'
import { Kafka } from 'moldau/kafkajs'
import type { AdminExtensions, AlteredResource, AssignedPartitions, ConfigChange, ConsumerStatus, ExtendedAdmin, ExtendedConsumer } from 'moldau/kafkajs'
import type { HandlerOptions, KafkaWithReplay, PartitionStatus, ReplayPosition, RevokedPartitions } from 'moldau/kafkajs'
import type { ReleaseOptions } from 'moldau/queue'
export async function use(position: ReplayPosition, kafka = new Kafka({ brokers: [] })) {
  const ofTests: KafkaWithReplay = (await startBroker()).kafka()
  const handlers: HandlerOptions = {
    maxBatchRecords: 1,
    onPartitionsAssigned: ({ partitions }: AssignedPartitions) => partitions[0]?.topic.length,
    onPartitionsRevoked: async ({ lost }: RevokedPartitions) => lost
  }
  kafka.consumer({ groupId: 'g', groupProtocol: 'classic' }).status?.()
  const consumer = kafka.consumer({ groupId: 'g', groupProtocol: 'consumer', groupInstanceId: 'pod-0', ...handlers }) as ExtendedConsumer
  await consumer.run({ eachBatch: async () => {}, maxBatchRecords: 1 })
  const { state, lag, lastProgressAt, partitions }: ConsumerStatus = consumer.status()
  const states: (typeof state)[] = ['stopped', 'joining', 'running', 'rebalancing', 'unreachable', 'restarting', 'stopping', 'crashed']
  const first: PartitionStatus | undefined = partitions[0]
  const admin = kafka.admin() as ExtendedAdmin
  const extensions: AdminExtensions = admin
  const configEntries: ConfigChange[] = [{ name: 'a', value: 'b', operation: 'append' }, { name: 'a', operation: 'delete' }]
  const altered: AlteredResource[] = (await extensions.incrementalAlterConfigs({ resources: [{ type: 2, name: 't', configEntries }], validateOnly: true })).resources
  await kafka.admin().deleteOffsets?.({ groupId: 'g', topic: 't', partitions: [0] })
  ofTests.replay({ topic: 't', from: '2026-01-01', to: await admin.fetchOffsets({ groupId: 'g' }), openTransactions: 'stop' })
  const release: ReleaseOptions = { delayMs: 1, usesAttempt: false }
  const numbers: (number | null | undefined)[] = [lag, lastProgressAt, first?.lag, first?.position?.length, position.partitions[0]?.leaderEpoch, position.partitionCounts?.t]
  return [states, altered, release, numbers]
}`,
  '0.7.0': `
import 'moldau/register'
import { startBroker, startCluster } from 'moldau'
import type { Job } from 'moldau/queue'
export async function use(job: Job) {
  const [broker, cluster] = await Promise.all([startBroker(), startCluster()])
  broker.kafka().consumer({ groupId: 'g', groupProtocol: 'consumer', deadLetter: { topic: 'failed' } })
  cluster.kafka().producer({ deliveryTimeout: 1 })
  await job.release({ delayMs: 1, reason: 'why' })
}`,
  '0.8.0': `
import { type KafkaWithReplay, startBroker } from 'moldau'
import type { ExtendedConsumer } from 'moldau/kafkajs'
import { queue } from 'moldau/queue'
export async function use() {
  const jobs = queue('mails', { brokers: () => ['a:1'], ssl: true, sasl: { mechanism: 'plain', username: 'u', password: 'p' } })
  const position: { topic: string; partition: number; offset: number } = await jobs.add('a')
  const offsets: number[] = (await jobs.addAll([{ value: 'b' }])).map(each => each.offset)
  const kafka: KafkaWithReplay = (await startBroker()).kafka()
  await (kafka.consumer({ groupId: 'g' }) as ExtendedConsumer).run({ deadLetter: { topic: 't' }, eachMessage: async () => {} })
  return [position, offsets]
}`,
  [CLIENT_PACKAGE]: clientProgram('kafkajs')
}

const TSC = join(PROJECT, 'node_modules/typescript/bin/tsc')
const TSCONFIG = JSON.stringify({
  compilerOptions: {
    module: 'nodenext',
    target: 'es2022',
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    types: ['node']
  },
  files: ['program.mts', 'program.cts']
})

for (const [release, program] of Object.entries(PROGRAMS)) {
  test(`the types of ${release}`, async t => {
    const cwd = directoryInProject({ 'tsconfig.json': TSCONFIG, 'program.mts': program, 'program.cts': program })
    ensureDeclarations()
    if (release === CLIENT_PACKAGE) writeClientPackage(join(cwd, 'node_modules/kafkajs'))
    const { code, out } = await new NodeProgram([TSC, '-p', '.'], { cwd }).ended
    t.strictSame({ code, out }, { code: 0, out: '' })
  })
}
