// Benchmark rows of the schema registry: look-ups, a start with many versions, what the validation of a topic costs a
// producer, and the latency of produce requests while schemas are registered that take long to refuse.

import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Codec } from '../../../protocol/records/compression.ts'
import { withId } from '../../../protocol/schema-formats/base/wire.ts'
import { loadFormat } from '../../../protocol/schema-formats/formats.ts'
import { accountsOf } from '../accounts.ts'
import { saturate } from '../client/pace.ts'
import { Pipe } from '../client/pipe.ts'
import { ClusterAdmin, tearDown, untilDone } from '../client/preparation.ts'
import { RegistryLink } from '../client/registry.ts'
import { produceFrame, textOf } from '../client/request.ts'
import { Histogram } from '../histogram.ts'
import { CannotRun, type LifeScene, NO_WORK, type Outcome, type Row, type Scene, type Stage } from '../workload.ts'
import { sumOf } from './acls.ts'
import { connected, during, outcomeOf, withHome } from './lives.ts'
import { in64k, ProduceLane, type ProduceShape, setUpProduce, untilAccepted } from './produce.ts'

const LOOKED_UP_SCHEMAS = 100
const LOOK_UP_CONNECTIONS = 16
const VERSIONS = 100_000
const VERSIONS_A_SUBJECT = 10
const VERSIONS_A_BATCH = 1000
const SLICE_SECONDS = 0.05

/** `doc` makes the schemas differ. */
function orderSchema(doc: string): string {
  const types = { id: 'long', customer: 'string', cents: 'int', paid: 'boolean', note: 'string' }
  const fields = Object.entries(types).map(([name, type]) => ({ name, type }))
  return JSON.stringify({ type: 'record', name: 'Order', namespace: 'shop', doc, fields })
}

async function setUpLookUps(scene: Scene): Promise<Stage> {
  const registry = await RegistryLink.of(scene)
  const ids: number[] = []
  for (let n = 0; n < LOOKED_UP_SCHEMAS; n++) ids.push(await registry.register(`looked-up-${n}`, orderSchema(`${n}`)))
  async function measure(seconds: number): Promise<Outcome> {
    const latency = new Histogram()
    const startedMs = performance.now()
    const ask = async (): Promise<void> => {
      for (let sentMs = startedMs; sentMs < startedMs + seconds * 1000; sentMs = performance.now()) {
        const { status, body } = await registry.send('GET', `/schemas/ids/${ids[latency.count % ids.length]}`)
        if (status !== 200) throw new Error(`a look-up failed: ${body}`)
        latency.record(performance.now() - sentMs)
      }
    }
    await Promise.all(Array.from({ length: LOOK_UP_CONNECTIONS }, ask))
    return { ...NO_WORK, requests: latency.count, seconds: (performance.now() - startedMs) / 1000, latency }
  }
  return { measure, close: async () => registry.close() }
}

/** The records of Confluent's registry for the versions from `first` on. */
function versionsBatch(first: number): Buffer {
  const records = Array.from({ length: VERSIONS_A_BATCH }, (_, offset) => {
    const n = first + offset
    const version = {
      subject: `topic-${Math.floor(n / VERSIONS_A_SUBJECT)}-value`,
      version: 1 + (n % VERSIONS_A_SUBJECT)
    }
    const key = JSON.stringify({ keytype: 'SCHEMA', ...version, magic: 1 })
    const value = JSON.stringify({ ...version, id: n + 1, schema: orderSchema(`${n}`), deleted: false })
    return { timestamp: Date.now(), key: Buffer.from(key), value: Buffer.from(value) }
  })
  return buildBatch({ records })
}

function liveManyVersions(scene: LifeScene): Promise<Outcome> {
  return withHome(scene, async ({ directory, port }) => {
    const address = `127.0.0.1:${await scene.freePort()}`
    const launch = () => scene.lives.launch(directory, port, [`moldau.http.listener=${address}`])
    const first = await launch()
    await during(first, async () => {
      const cluster = await connected(port, first)
      const create = () => cluster.createTopics(['_schemas'], 1, { 'cleanup.policy': 'compact' })
      await untilDone('the topic of the schemas', () =>
        create().then(
          () => true,
          () => null
        )
      )
      for (let n = 0; n < VERSIONS; n += VERSIONS_A_BATCH)
        await untilAccepted(cluster.pipe, produceFrame('_schemas', [0], -1, versionsBatch(n)))
      cluster.close()
      await first.end('SIGTERM')
    })
    const startedMs = performance.now()
    const life = await launch()
    return await during(life, async () => {
      const registry = new RegistryLink(`http://${address}`)
      const answer = await untilDone('the last schema', async () => {
        const reply = await registry.send('GET', `/schemas/ids/${VERSIONS}`).catch(() => null)
        return reply?.status === 503 ? null : reply
      })
      const answerMs = performance.now() - startedMs
      registry.close()
      if (!answer.body.includes('"schema"')) throw new CannotRun(`the last schema was not found: ${answer.status}`)
      const { cpuSeconds, residentMegabytes } = accountsOf([life.pid])
      await life.end('SIGTERM')
      return outcomeOf(startedMs, { answerMs, startCpuSeconds: cpuSeconds, startMegabytes: residentMegabytes })
    })
  })
}

async function ordersBatch(id: number, { recordBytes, recordsPerBatch, codec }: ProduceShape): Promise<Buffer> {
  const avro = (await loadFormat('AVRO')).parse({ text: orderSchema(''), imports: [] }, true).codec()
  const records = Array.from({ length: recordsPerBatch }, (_, n) => {
    const order = {
      id: 1e9 + n,
      customer: `customer-${n}`,
      cents: 1999,
      paid: true,
      note: `${textOf(recordBytes - 28, n)}`
    }
    return { timestamp: Date.now(), key: null, value: withId(id, avro.encode(JSON.stringify(order))) }
  })
  return buildBatch({ records, compression: codec ?? 'none' })
}

/** Two topics of one broker get the same batches in alternating slices. Only the first has `setting`. */
async function setUpValidation(scene: Scene, shape: ProduceShape, setting: string): Promise<Stage> {
  const registry = await RegistryLink.of(scene)
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const topics = [
    await cluster.createTopic(1, { ...scene.configs, [setting]: 'true' }),
    await cluster.createTopic(1, scene.configs)
  ]
  const id = await registry.register(`${topics[0]!.name}-value`, orderSchema(''))
  registry.close()
  const batch = await ordersBatch(id, shape)
  const pipes = await Promise.all(Array.from({ length: shape.connections }, () => Pipe.open(scene.bootstrap)))
  const frames = topics.map(({ name }) => produceFrame(name, [0], -1, batch))
  for (const frame of frames) await untilAccepted(pipes[0]!, frame)
  const lanes = frames.map(frame =>
    pipes.flatMap(pipe => Array.from({ length: shape.depth }, () => new ProduceLane(pipe, [frame], shape, { next: 0 })))
  )
  async function measure(seconds: number): Promise<Outcome> {
    const slices: Outcome[][] = [[], []]
    for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; )
      for (const side of [0, 1, 1, 0]) slices[side]!.push(await saturate(lanes[side]!, SLICE_SECONDS))
    const [checkedRate = 0, plainRate = 0] = slices.map(sumOf).map(each => each.records / each.seconds)
    return {
      ...sumOf(slices.flat()),
      extra: { slowerPercent: 100 * (1 - checkedRate / plainRate), checkedRate, plainRate }
    }
  }
  const names = topics.map(each => each.name)
  return { measure, close: () => tearDown(cluster, pipes, names) }
}

/** The digits at this mark are changed for each request, so that no cache helps. */
const MARK = 'mark00000000'

/** For each subject a first version, and the body of a request that is refused after much work. */
function hostileSchemas(): { subject: string; type: string; first: string; body: Buffer }[] {
  const many = <T>(length: number, each: (n: number) => T): T[] => Array.from({ length }, (_, n) => each(n))
  const union = (from: number) => JSON.stringify({ title: MARK, anyOf: many(20_000, n => ({ const: from + n })) })
  const record = (type: string) =>
    JSON.stringify({ type: 'record', name: 'Wide', doc: MARK, fields: many(20_000, n => ({ name: `f${n}`, type })) })
  const message = (type: string) =>
    `syntax = "proto3"; message Wide { ${many(15_000, n => `${type} f${n} = ${n + 1};`).join(' ')} } message ${MARK} {}`
  const pairs = [
    ['JSON', union(0), union(50_000)],
    ['AVRO', record('string'), record('int')],
    ['PROTOBUF', message('string'), message('int32')],
    ['JSON', '{}', `{"title":"${MARK}","not":${'{"not":'.repeat(100_000)}`]
  ] as const
  return pairs.map(([type, first, schema], n) => {
    return { subject: `hostile-${n}`, type, first, body: Buffer.from(JSON.stringify({ schemaType: type, schema })) }
  })
}

async function setUpHostile(scene: Scene): Promise<Stage> {
  const registry = await RegistryLink.of(scene)
  const hostile = hostileSchemas()
  for (const { subject, type, first } of hostile) await registry.register(subject, first, type)
  const marksAt = hostile.map(({ body }) => body.indexOf(MARK) + 'mark'.length)
  const producer = await setUpProduce(scene, { ...in64k, recordsPerBatch: 1, connections: 1, perSecond: 1000 })
  let sent = 0
  async function measure(seconds: number): Promise<Outcome> {
    const quiet = await producer.measure(seconds / 2)
    let isOver = false
    const before = sent
    const register = async (): Promise<void> => {
      while (!isOver) {
        const turn = sent++ % hostile.length
        const { subject, body } = hostile[turn]!
        body.write(String(sent).padStart(8, '0'), marksAt[turn]!)
        const { status } = await registry.send('POST', `/subjects/${subject}/versions`, body)
        if (status !== 409 && status !== 422) throw new Error(`${subject} was answered with ${status}`)
      }
    }
    const [beside] = await Promise.all([producer.measure(seconds / 2).finally(() => (isOver = true)), register()])
    const [quietP99Ms = 0, besideP99Ms = 0] = [quiet, beside].map(each => each.latency?.at(0.99))
    return { ...sumOf([quiet, beside]), extra: { quietP99Ms, besideP99Ms, refused: sent - before } }
  }
  return {
    measure,
    close: () => {
      registry.close()
      return producer.close()
    }
  }
}

const COMMON = { group: 'schemas', durability: 'page-cache', unit: 'requests' } as const
const IDS = 'confluent.value.schema.validation'
const PAYLOADS = 'moldau.schema.payload.validation'
const small = { recordBytes: 100, recordsPerBatch: 600 }

const validationRow = (name: string, what: string, setting: string, more: typeof small | { codec?: Codec }): Row => ({
  ...COMMON,
  name,
  what,
  unit: 'records',
  shows: [
    { name: 'slowerPercent', unit: '% slower' },
    { name: 'checkedRate', unit: 'records/s with' },
    { name: 'plainRate', unit: 'without' }
  ],
  setUp: scene => setUpValidation(scene, { ...in64k, ...more }, setting)
})

export const SCHEMAS: readonly Row[] = [
  {
    ...COMMON,
    name: 'schema-look-ups',
    what: `GET /schemas/ids/N on ${LOOK_UP_CONNECTIONS} connections`,
    shows: [
      { name: 'requestsPerSecond', unit: 'a second' },
      { name: 'p99Ms', unit: 'ms p99' },
      { name: 'cpuMicrosPerRequest', unit: 'us' }
    ],
    setUp: setUpLookUps
  },
  {
    ...COMMON,
    name: 'schema-start',
    what: 'process start with 100,000 versions, until the last one is returned (goal: 2 s)',
    shows: [
      { name: 'answerMs', unit: 'ms' },
      { name: 'startCpuSeconds', unit: 'CPU s' },
      { name: 'startMegabytes', unit: 'MB' }
    ],
    live: liveManyVersions
  },
  validationRow('schema-ids', 'as produce-1p in Avro, with and without the validation of ids (goal: 5 %)', IDS, {}),
  validationRow('schema-ids-100b', 'as schema-ids, records of 100 bytes', IDS, small),
  validationRow('schema-ids-lz4', 'as schema-ids, batches compressed with lz4', IDS, { codec: 'lz4' }),
  validationRow('schema-payloads', 'as schema-ids, with the validation of payloads', PAYLOADS, {}),
  validationRow('schema-payloads-100b', 'as schema-payloads, records of 100 bytes', PAYLOADS, small),
  {
    ...COMMON,
    name: 'schema-hostile',
    what: 'latency at 1,000 single records/s, alone and while huge schemas are refused without pause',
    shows: [
      { name: 'quietP99Ms', unit: 'ms p99 alone' },
      { name: 'besideP99Ms', unit: 'beside' },
      { name: 'refused', unit: 'schemas' }
    ],
    setUp: setUpHostile
  }
]
