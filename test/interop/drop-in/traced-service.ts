// A service that uses each traced call once, and its spans and headers without what differs between two runs.
import { randomUUID } from 'node:crypto'
import { collect, type Span } from './collector.ts'
import type { Project } from './project.ts'
import type { Tracer } from './tracers.ts'

const SERVICE = `
async function main([bootstrap, topic, codec]) {
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: 0 })
  if (codec === 'LZ4' && !kafka.replay) throw new Error('This is stock kafkajs')
  const batches = topic + '-batches'
  const admin = kafka.admin()
  await admin.createTopics({ topics: [topic, batches].map(topic => ({ topic, numPartitions: 1 })) })
  const [producer, transactional] = [kafka.producer(), kafka.producer({ transactionalId: topic, idempotent: true })]
  const record = (key, more) => ({ topic, messages: [{ key, value: key, ...more }] })
  const fails = (name, work) => tracer.inSpan(name, () => work().then(() => Promise.reject(new Error(name)), () => {}))
  await Promise.all([producer.connect(), transactional.connect()])
  await tracer.inSpan('one', () => producer.send({ ...record('one', { headers: { own: 'kept' } }), compression: CompressionTypes[codec] }))
  const pair = { topic: batches, messages: [{ key: 'first', value: '1', partition: 0 }, { key: 'tombstone', value: null }] }
  await tracer.inSpan('several', () => producer.sendBatch({ topicMessages: [record('poison'), pair] }))
  await fails('invalid', () => producer.send(record('invalid', { value: undefined })))
  await fails('refused', () => producer.send(record('refused', { value: Buffer.alloc(1_100_000) })))
  for (const end of ['commit', 'abort']) {
    await tracer.inSpan(end, async () => {
      const transaction = await transactional.transaction()
      await transaction.send(record(end))
      await transaction.sendBatch({ topicMessages: [record(end + ' batch')] })
      await transaction[end]()
      await fails('ended', () => transaction.send(record('after ' + end)))
    })
  }
  await Promise.all([admin, producer, transactional].map(each => each.disconnect()))
  await fails('disconnected', () => producer.send(record('disconnected')))

  const headers = {}
  const handle = message => tracer.inSpan('handle ' + message.key, async () => {
    const isFirst = !(message.key in headers)
    headers[message.key] = Object.fromEntries(Object.entries(message.headers).map(([name, value]) => [name, String(value)]))
    if (isFirst && String(message.key) === 'poison') throw new Error('poison')
  })
  const consume = async (topic, configOf) => {
    const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100, retry: { retries: 5, initialRetryTime: 10 } })
    await consumer.subscribe({ topic, fromBeginning: true })
    await new Promise(done => consumer.run(configOf(done)))
    await consumer.disconnect()
  }
  await consume(topic, done => ({ eachMessage: ({ message }) => handle(message).then(() => 'commit batch' in headers && done()) }))
  await consume(batches, done => ({ eachBatch: ({ batch }) => Promise.all(batch.messages.map(handle)).then(done) }))
  await tracer.flush()
  console.log(JSON.stringify(headers))
}
main(process.argv.slice(2))`

/** Reads what the service has written, without loading kafkajs. */
const WORKER = `const tracer = require('./tracer.cjs')
const [bootstrap, topic] = process.argv.slice(2)
const jobs = require('moldau/queue').queue(topic + '-batches', { group: topic + '-workers', bootstrap, onWarning() {} })
let calls = 0
tracer.inSpan('start', () => jobs.run(async job => {
  await null
  await tracer.inSpan('job', async () => {})
  if (++calls === 1) throw new Error('poison')
  if (calls === 3) jobs.close()
})).then(tracer.flush)`

const NAMES = '{ CompressionTypes, Kafka }'
const VARYING = /^(_dd\.|process_id$|runtime-id$|error\.stack$|sentry\.segment\.id$)/

export function serviceFiles({ setUp, loader }: Tracer, client: string): Record<string, string> {
  const hook = loader === undefined ? '' : `register('${loader}', import.meta.url)`
  return {
    'tracer.cjs': setUp,
    'preload.mjs': `import { register } from 'node:module'\nimport './tracer.cjs'\n${hook}`,
    'service.cjs': `const tracer = require('./tracer.cjs')\nconst ${NAMES} = require('${client}')${SERVICE}`,
    'service.mjs': `import tracer from './tracer.cjs'\nimport ${NAMES} from '${client}'${SERVICE}`,
    'worker.cjs': WORKER
  }
}

export const STARTS = { require: ['service.cjs'], import: ['--import', './preload.mjs', 'service.mjs'] }

export interface Traced {
  readonly topic: string
  readonly spans: Span[]
  /** A line for each span and for each header. */
  readonly summary: string[]
}

export function runTraced(project: Project, args: readonly string[]): Promise<[string, Span[]]> {
  return collect(COLLECTOR => project.node(args, { COLLECTOR, no_proxy: '127.0.0.1' }))
}

/** With lz4, the service fails if it gets stock kafkajs. */
export async function runService(
  project: Project,
  start: keyof typeof STARTS,
  bootstrap: string,
  codec: 'None' | 'LZ4'
): Promise<Traced> {
  const topic = `traced-${randomUUID()}`
  const [output, spans] = await runTraced(project, [...STARTS[start], bootstrap, topic, codec])
  const lines = [...spans.map(span => describe(span, spans)), ...describeHeaders(JSON.parse(output), spans)]
  return { topic, spans, summary: lines.map(line => line.replaceAll(topic, 'TOPIC')).sort() }
}

function pathOf(id: string | undefined, spans: Span[]): string {
  const span = spans.find(each => each.id === id)
  return span === undefined ? '' : `${pathOf(span.parent, spans)}/${span.name}`
}

function describe({ id, links, failed, details }: Span, spans: Span[]): string {
  const path = pathOf(id, spans)
  // dd-trace reconnects stock kafkajs to get the cluster id, which races with the end of the previous connection.
  const racing = path.startsWith('/disconnected/') ? 'kafka.cluster_id' : null
  // The error for an invalid message quotes its trace headers.
  const stable = Object.entries(details)
    .filter(([key]) => !VARYING.test(key) && key !== racing)
    .map(each => each.join('=').replace(/"headers":.*/, ''))
  const linked = links.map(each => pathOf(each, spans))
  return `${path} ${failed ? 'failed' : 'ok'} [${linked}] ${stable.sort()}`
}

function describeHeaders(byKey: Record<string, Record<string, string>>, spans: Span[]): string[] {
  return Object.entries(byKey).flatMap(([key, headers]) =>
    Object.entries(headers).map(([name, value]) => {
      const named = spans.find(({ id }) => value.includes(id) || value === String(BigInt(`0x${id}`)))
      return `record ${key}: ${name} ${pathOf(named?.id, spans)}`
    })
  )
}
