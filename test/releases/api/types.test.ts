// TypeScript programs that were written for a release still compile, as ES modules and as CommonJS.
import { join } from 'node:path'
import { test } from 'tap'
import { directoryInProject, PROJECT } from '../../harness/directories.ts'
import { NodeProgram } from '../../harness/processes.ts'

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

export async function replaceInTest(kafka = new Kafka({ brokers: [] })) {
  const { startBroker, startCluster } = await import('moldau')
  const ofBroker = (await startBroker()).kafka()
  kafka = ofBroker
  kafka = (await startCluster()).kafka()
}`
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
    const { code, out } = await new NodeProgram([TSC, '-p', '.'], { cwd }).ended
    t.strictSame({ code, out }, { code: 0, out: '' })
  })
}
