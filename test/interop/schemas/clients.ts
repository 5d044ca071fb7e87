// Four clients of schema registries write records of all three types, each with a schema that refers to another, and read
// what the others have written. So does `moldau consume --decode`.
// Each client has a program in ../programs that reads a job as JSON, and prints a list with a result for each task. A task
// without `value` registers the schemas and gives a record, and one with `value` decodes it. kafkajs carries the records.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import { freePorts } from '../../harness/ports.ts'
import { CLI } from '../../harness/processes.ts'
import { notBuilt } from '../../missing-tools.ts'
import { schemaClients } from '../frame/cache.ts'
import { checkHealth } from '../frame/health.ts'
import { createTopic, kafkaOf, read, send } from '../frame/kafkajs-client.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'

const TYPES = ['AVRO', 'JSON', 'PROTOBUF'] as const
const VALUE = { id: 7, note: 'Plzeň 🌊', customer: { name: 'Ada' } }

const record = (name: string, fields: Record<string, string>): string =>
  JSON.stringify({
    type: 'record',
    name,
    namespace: 'shop',
    fields: Object.entries(fields).map(([name, type]) => ({ name, type }))
  })
const object = (properties: object): string => JSON.stringify({ type: 'object', properties })

const SCHEMAS = {
  AVRO: {
    reference: 'shop.Customer',
    customer: record('Customer', { name: 'string' }),
    order: record('Order', { id: 'int', note: 'string', customer: 'shop.Customer' })
  },
  JSON: {
    reference: 'customer.json',
    customer: JSON.stringify({ $id: 'customer.json', type: 'object', properties: { name: { type: 'string' } } }),
    order: object({ id: { type: 'integer' }, note: { type: 'string' }, customer: { $ref: 'customer.json' } })
  },
  PROTOBUF: {
    reference: 'shop/customer.proto',
    customer: 'syntax = "proto3"; package shop; message Customer { string name = 1; }',
    order: `syntax = "proto3"; package shop; import "shop/customer.proto";
      message Order { int32 id = 1; string note = 2; Customer customer = 3; }`
  }
}

const file = (name: string, dependency: string[], fields: object[]): object => ({
  name: `shop/${name.toLowerCase()}.proto`,
  package: 'shop',
  syntax: 'proto3',
  dependency,
  messageType: [{ name, field: fields.map((each, at) => ({ number: at + 1, label: 'LABEL_OPTIONAL', ...each })) }]
})
/** The same files, as generated code has them. */
const DESCRIPTORS = [
  file('Customer', [], [{ name: 'name', type: 'TYPE_STRING' }]),
  file(
    'Order',
    [SCHEMAS.PROTOBUF.reference],
    [
      { name: 'id', type: 'TYPE_INT32' },
      { name: 'note', type: 'TYPE_STRING' },
      { name: 'customer', type: 'TYPE_MESSAGE', typeName: '.shop.Customer' }
    ]
  )
]

interface Client {
  readonly name: string
  /** The file that shows that it is installed. It runs in the folder of that file. */
  readonly needs: string
  readonly command: readonly [string, ...string[]]
  readonly knowsHeaders: boolean
}

interface Task {
  readonly type: (typeof TYPES)[number]
  readonly topic: string
  readonly inHeader: boolean
}

/** In base64. */
interface Encoded {
  readonly value: string
  readonly headers: Record<string, string>
}

const program = (name: string): string => resolve('test/interop/programs', name)
const { npm, pip, go } = schemaClients
const CLIENTS: readonly Client[] = [
  { name: 'kafkajs', needs: npm, command: [process.execPath, program('schemas.cjs'), 'kafkajs'], knowsHeaders: false },
  {
    name: 'confluent-js',
    needs: npm,
    command: [process.execPath, program('schemas.cjs'), 'confluent'],
    knowsHeaders: true
  },
  {
    name: 'python',
    needs: pip,
    command: [join(dirname(pip), 'bin/python'), program('schemas.py')],
    knowsHeaders: true
  },
  { name: 'franz-go', needs: go, command: [go], knowsHeaders: false }
]

export const schemas: Suite = {
  name: 'schemas',
  settings: {},
  async run({ scratch }, checks) {
    // A broker of its own, because the port of the registry is chosen here.
    const address = `127.0.0.1:${(await freePorts(1))[0]}`
    const settings = { 'moldau.schema.registry.listener': address, 'group.initial.rebalance.delay.ms': '0' }
    const broker = await startBroker({ kind: 'moldau' }, scratch, settings)
    try {
      await exchange(broker.bootstrap, `http://${address}`, checks)
      await checkHealth(broker, scratch, checks)
    } finally {
      await broker.stop()
    }
  }
}

async function perform<T>(
  { command: [command, ...args], needs }: Client,
  url: string,
  tasks: readonly Task[]
): Promise<T[]> {
  const input = JSON.stringify({ url, tasks, value: VALUE, schemas: SCHEMAS, descriptors: DESCRIPTORS })
  const { code, stdout, stderr } = await run(command, args, { input, cwd: dirname(needs) })
  assert.equal(code, 0, stderr.slice(-4000))
  return JSON.parse(stdout) as T[]
}

/** Produces a record, and returns it as it is consumed. */
async function carry(bootstrap: string, topic: string, { value, headers }: Encoded): Promise<Encoded> {
  const kafka = kafkaOf({ bootstrap })
  const bytes = Object.entries(headers).map(([name, content]) => [name, Buffer.from(content, 'base64')])
  await createTopic(kafka, topic, 1)
  await send(kafka, topic, [{ value: Buffer.from(value, 'base64'), headers: Object.fromEntries(bytes) }])
  const [consumed] = await read(kafka, topic, 1)
  const texts = Object.entries(consumed?.headers ?? {}).map(([name, content]) => [name, content?.toString('base64')])
  return { value: consumed?.value?.toString('base64') ?? '', headers: Object.fromEntries(texts) }
}

async function exchange(bootstrap: string, url: string, checks: Checks): Promise<void> {
  const clients = CLIENTS.filter(each => existsSync(each.needs))
  for (const { name } of CLIENTS.filter(each => !clients.includes(each))) checks.skip(name, notBuilt('schema-clients'))
  const records: (Task & Encoded)[] = []
  for (const client of clients) {
    const tasks = (client.name === 'python' ? [false, true] : [false]).flatMap(inHeader =>
      TYPES.map(type => ({ type, inHeader, topic: `${client.name}-${type}${inHeader ? '-header' : ''}` }))
    )
    await checks.check(`${client.name} registers and writes`, async () => {
      const written = await perform<Encoded>(client, url, tasks)
      const carried = tasks.map(async (task, at) => {
        assert.deepEqual(Object.keys(written[at]?.headers ?? {}), task.inHeader ? ['__value_schema_id'] : [])
        return { ...task, ...(await carry(bootstrap, task.topic, written[at] as Encoded)) }
      })
      records.push(...(await Promise.all(carried)))
    })
  }
  for (const client of clients) {
    // The client for kafkajs writes Protobuf without message indexes, which the others need.
    const tasks = records.filter(
      each =>
        (client.knowsHeaders || !each.inHeader) && (client.name === 'kafkajs' || each.topic !== 'kafkajs-PROTOBUF')
    )
    await checks.check(`${client.name} reads ${tasks.length} records`, async () => {
      assertAll(tasks, await perform(client, url, tasks))
    })
  }
  if (clients.length === 0) return
  await checks.check(`moldau consume --decode reads ${records.length} records`, async () => {
    assertAll(records, await consume(bootstrap, records))
  })
}

function assertAll(tasks: readonly Task[], values: readonly unknown[]): void {
  assert.notEqual(tasks.length, 0)
  assert.deepEqual(
    tasks.map(({ topic }, at) => [topic, values[at]]),
    tasks.map(({ topic }) => [topic, VALUE])
  )
}

async function consume(bootstrap: string, tasks: readonly Task[]): Promise<unknown[]> {
  const topics = tasks.map(each => each.topic)
  const args = ['consume', ...topics, '-b', bootstrap, '--exit', '--decode', '--format', '["%T",%v]']
  const { code, stdout, stderr } = await run(process.execPath, [CLI, ...args])
  assert.equal(code, 0, stderr)
  const values = new Map<string, unknown>(JSON.parse(`[${stdout.trim().split('\n').join()}]`))
  return topics.map(each => values.get(each))
}
