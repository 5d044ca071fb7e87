// The programs of a project that has installed the package. Each ends by printing "done".

/** The test kit with each kind of schema and codec, which load packages and threads of their own. */
const KIT = `import assert from 'node:assert/strict'
import { startBroker, startCluster } from 'moldau'
import { CompressionTypes, Kafka } from 'moldau/kafkajs'
import { queue } from 'moldau/queue'
const json = $schema => ({ schemaType: 'JSON', schema: { $schema, type: 'string', pattern: '^t' } })
const schemas = {
  'avro-value': { schemaType: 'AVRO', schema: '"string"' },
  'proto-value': 'syntax = "proto3"; message Order { string name = 1; }',
  'old-value': json('http://json-schema.org/draft-04/schema#'),
  'new-value': json('https://json-schema.org/draft/2020-12/schema')
}
const broker = await startBroker({ topics: ['typed:1', 'jobs:1'], schemas })
const payloads = ['\\x06tea', '\\x00\\x0a\\x03tea', '"tea"', '"tea"']
await broker.produce('typed', payloads.map((text, index) => Buffer.from([0, 0, 0, 0, index + 1, ...Buffer.from(text)])))
const decoded = (await broker.records('typed')).map(each => each.decodedValue ?? each.valueProblem)
assert.deepEqual(decoded, ['tea', { name: 'tea' }, 'tea', 'tea'])
assert.equal((await (await fetch(broker.schemaRegistry + '/subjects')).json()).length, 4)

const producer = new Kafka({ brokers: [broker.bootstrap], logLevel: 0 }).producer()
await producer.connect()
for (const [value, compression] of Object.entries(CompressionTypes)) {
  await producer.send({ topic: 'jobs', compression, messages: [{ value }] })
}
await producer.disconnect()
const texts = []
for await (const job of queue('jobs', { group: 'kitchen', bootstrap: broker.bootstrap })) {
  await job.accept()
  if (texts.push(job.text) === 5) break
}
assert.deepEqual(texts, Object.keys(CompressionTypes))
await assert.rejects(startBroker({ dataDirectory: broker.dataDirectory }), { code: 'ERR_LOCKED' })
await broker.stop()

const cluster = await startCluster({ brokers: 3, topics: ['orders:1:3'] })
await cluster.produce('orders', ['tea'])
assert.ok((await cluster.kafka().admin().listTopics()).includes('orders'))
await cluster.stop()
console.log('done')`

/** The command, with the console and the other parts that only a broker's own process has. Takes two free ports. */
const COMMANDS = `import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
const root = join(createRequire(import.meta.url).resolve('moldau/package.json'), '..')
const program = join(root, 'scripts/moldau.cjs')
const [bootstrap, http] = process.argv.slice(2).map(port => '127.0.0.1:' + port)
function moldau(line, input = '', expected = 0) {
  const options = { input, encoding: 'utf8', env: { ...process.env, MOLDAU_BOOTSTRAP: bootstrap } }
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...line.split(' ')], options)
  assert.equal(status, expected, line + '\\n' + stdout + stderr)
  return stdout
}
const settings = ['listeners=PLAINTEXT://' + bootstrap, 'moldau.http.listener=' + http]
const topic = ['--topic', 'orders:1:1:delete:moldau.schema.payload.validation=true']
const broker = spawn(process.execPath, [program, 'start', ...topic, ...settings.flatMap(each => ['--set', each])])
const ended = once(broker, 'exit')
try {
  let log = ''
  await new Promise((ready, fail) => {
    for (const each of [broker.stdout, broker.stderr]) each.on('data', text => (log += text).includes(http) && ready())
    ended.then(() => fail(new Error(log)))
  })
  for (const path of ['', 'console.js', 'console.css', 'console.svg', 'metrics', 'api/topics', 'api/openapi.json']) {
    const response = await fetch('http://' + http + '/' + path)
    assert.equal(response.status, 200, path + ': ' + (await response.text()))
  }
  for (const type of ['int', 'long']) {
    writeFileSync('order.avsc', JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type }] }))
    moldau('produce orders --schema order.avsc', '{"id":7}')
  }
  assert.match(moldau('schema diff orders-value'), /long/)
  assert.match(moldau('consume orders --from start --exit --decode --filter value.id=7'), /"id": ?7/)
} finally {
  broker.kill()
  await ended
}
moldau('secure')

// Object stores, OAuth and the like need servers. So every package that the program names is at least loaded.
const bin = join(root, 'build/bin')
const load = createRequire(join(bin, 'whole.cjs'))
const { optionalDependencies } = load('../../package.json')
const code = readdirSync(bin).filter(name => /\\.c?js$/.test(name)).map(name => readFileSync(join(bin, name), 'utf8'))
const found = code.join('\\n').matchAll(/(?:\\brequire\\(|\\bimport\\(|\\burl\\)\\(|\\boptional\\(|^(?:import .*|\\}) from )"([@a-z][\\w./-]+)"/gm)
const names = new Set([...found].map(each => each[1]).filter(name => !isBuiltin(name)))
for (const name of ['aws4', 'jose', 'snappy']) assert.ok(names.has(name), name)
const isNative = name => name.split('/')[0] in optionalDependencies || /crc32|lz4|snappy/.test(name)
const whole = readFileSync(join(bin, 'whole.cjs'), 'utf8')
for (const name of names) {
  if (process.env.WITHOUT_BINARIES && isNative(name)) continue
  if (whole.includes('require("' + name + '")')) load(name)
  else await import(pathToFileURL(load.resolve(name)))
}
console.log('done')`

/** The main jobs: a cluster from one command, stock kafkajs, and a replay. Takes the package manager's command for `moldau`. */
const JOBS = `import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
const { Kafka } = createRequire(import.meta.resolve('moldau/package.json'))('kafkajs')
const [manager, ...exec] = process.argv.slice(2)
const cluster = spawn(manager, [...exec, 'moldau', 'dev'], { stdio: ['pipe', 'pipe', 'inherit'] })
const ended = once(cluster, 'exit')
try {
  let log = ''
  const bootstrap = await new Promise((ready, fail) => {
    cluster.stdout.on('data', text => {
      log += text
      const found = /is ready: 3 brokers on (\\S+)\\s/.exec(log)
      if (found !== null) ready(found[1])
    })
    ended.then(() => fail(new Error(log)))
  })
  const options = { encoding: 'utf8', env: { ...process.env, MOLDAU_BOOTSTRAP: bootstrap } }
  const moldau = line => execFileSync(manager, [...exec, 'moldau', ...line.split(' ')], options)
  moldau('topic create orders --partitions 1 --replicas 3')

  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: 0 })
  const values = ['a', 'b', 'c', 'd', 'e']
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: values.map(value => ({ value })) })
  const consumer = kafka.consumer({ groupId: 'billing' })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  const consumed = []
  await new Promise((finish, fail) => {
    const eachMessage = async ({ message }) => {
      if (consumed.push(String(message.value)) === values.length) finish()
    }
    consumer.run({ eachMessage }).catch(fail)
  })
  await Promise.all([producer.disconnect(), consumer.disconnect()])
  assert.deepEqual(consumed, values)

  assert.equal(moldau('consume orders --from 3 --to end'), 'd\\ne\\n')
} finally {
  cluster.stdin.end('quit\\n')
  await ended
}
console.log('done')`

export const PROGRAMS: Readonly<Record<string, string>> = {
  'package.json': '{ "name": "shop", "private": true }',
  'kit.mjs': KIT,
  'commands.mjs': COMMANDS,
  'jobs.mjs': JOBS
}
