// kafkajs's own tests, with the cluster, producer, consumer and admin of `moldau/kafkajs` in place of its own. They run on three
// brokers with the listeners and users of its compose file. A test that fails runs again on plain kafkajs.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { build } from 'esbuild'
import { run } from '../../../scripts/kafka/process.ts'
import { startBroker } from '../../harness/brokers.ts'
import { freePorts } from '../../harness/ports.ts'
import { missingTool } from '../../missing-tools.ts'
import { repository } from '../frame/cache.ts'
import type { Suite } from '../frame/suite.ts'
import { DIFFERENCES, ON_STOCK_CLUSTER, RELAXED } from './differences.ts'
import { installed, succeed } from './tools.ts'

const TOOLS =
  'jest@25.5.4 jest-circus@25.5.4 jest-extended@0.11.5 execa@2.1.0 uuid@3.4.0 semver@6.3.1 jsonwebtoken@9.0.2 glob@7.2.3'
/** The tests of the other folders create no cluster, producer or consumer. */
const FOLDERS = ['producer', 'consumer', 'admin', 'cluster']
const REPLACED = { cluster: 'Cluster', producer: 'createProducer', consumer: 'createConsumer', admin: 'createAdmin' }
const LIMIT = { limitMs: 1_800_000 }
/** The tests have a password for each mechanism, and `moldau user add` sets one for both. */
const SCRAM_PASSWORD = 'testtestscram=256'
const FIRST_PORT = 9092
const PROGRAM = join(repository, 'build/bin/moldau.cjs')

interface Result {
  readonly fullName: string
  readonly status: string
  readonly failureMessages: string[]
  readonly file: string
}

async function prepare(clone: string, folder: string, ports: number[]): Promise<void> {
  mkdirSync(folder)
  await succeed(clone, 'git', ['archive', '-o', join(folder, 'all.tar'), 'v2.2.4'])
  await succeed(folder, 'tar', ['-xf', 'all.tar', '--exclude=website'])
  symlinkSync(await installed('kafkajs-tests', TOOLS), join(folder, 'node_modules'))
  const { outputFiles } = await build({
    entryPoints: [join(repository, 'test/interop/mended/bridge.ts')],
    bundle: true,
    write: false,
    platform: 'node',
    packages: 'external',
    define: { 'import.meta.url': '__filename' },
    banner: { js: "const { performance } = require('perf_hooks')" }
  })
  // This version of jest does not know the prefix node:.
  writeFileSync(
    join(folder, 'mended.js'),
    outputFiles![0]!.text
      .replaceAll('"kafkajs/', '"./')
      .replaceAll('require("kafkajs")', 'require("./index.js")')
      .replaceAll('"node:', '"')
  )
  const specs = readdirSync(join(folder, 'src'), { recursive: true, encoding: 'utf8' }).filter(each =>
    each.endsWith('.spec.js')
  )
  for (const file of [join(folder, 'testHelpers/index.js'), ...specs.map(each => join(folder, 'src', each))]) {
    const redirect = (call: string, path: string): string => {
      const name =
        REPLACED[relative(join(folder, 'src'), resolve(dirname(file), path.replace(/index$/, ''))) as 'cluster']
      return name ? `(process.env.PLAIN ? ${call} : require('${folder}/mended.js').${name})` : call
    }
    const text = adapted(file)
      .replace(/require\('(\.[^']*)'\)/g, redirect)
      .replace('testtestscram=512', SCRAM_PASSWORD)
      .replace(/\b(909[2-9]|9100)\b/g, port => String(ports[Number(port) - FIRST_PORT]))
    writeFileSync(file, text)
  }
  writeFileSync(
    join(folder, 'scripts/addPartitions.sh'),
    `#!/usr/bin/env node
    const admin = new (require('..').Kafka)({ brokers: ['localhost:${ports[0]}'] }).admin()
    const topicPartitions = [{ topic: process.env.TOPIC, count: Number(process.env.PARTITIONS) }]
    admin.createPartitions({ topicPartitions }).then(admin.disconnect)`
  )
  await succeed(folder, 'sh', [
    '-c',
    'openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout - >broker.pem'
  ])
}

function adapted(file: string): string {
  let text = readFileSync(file, 'utf8')
  for (const each of RELAXED.filter(each => each.file.test(file))) text = text.replace(each.text, each.replacement)
  return ON_STOCK_CLUSTER.test(file) ? `process.env.PLAIN = '1'\n${text}` : text
}

/** The other files test private modules of kafkajs. */
function usesOurClient({ file }: Result): boolean {
  return !ON_STOCK_CLUSTER.test(file) && readFileSync(file, 'utf8').includes('createCluster')
}

function settingsOf(nodeId: number, folder: string, ports: number[]): Record<string, string | number | boolean> {
  const listeners = ['PLAINTEXT', 'SSL', 'SASL_SSL'].map(
    (name, index) => `${name}://localhost:${ports[3 * nodeId + index]}`
  )
  return {
    'node.id': nodeId,
    listeners: `${listeners},CONTROLLER://localhost:${ports[9 + nodeId]}`,
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
    'controller.quorum.voters': [0, 1, 2].map(id => `${id}@localhost:${ports[9 + id]}`).join(),
    'default.replication.factor': 2,
    'min.insync.replicas': 1,
    'num.partitions': 2,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': join(folder, 'broker.pem'),
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
    'moldau.jaas.file': join(folder, 'testHelpers/kafka/server-jaas.conf'),
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true,
    'super.users': 'User:ANONYMOUS'
  }
}

async function jest(folder: string, args: string[], env = {}): Promise<Result[]> {
  const flags = [
    '--forceExit',
    '--no-watchman',
    '--maxWorkers=2',
    '--reporters=default',
    '--transform={"spec.js$":"babel-jest"}'
  ]
  const { stdout } = await run(
    process.execPath,
    ['node_modules/jest/bin/jest.js', ...args, ...flags, '--json', '--cacheDirectory=cache'],
    {
      cwd: folder,
      env: { KAFKA_VERSION: '2.4', KAFKAJS_DEBUG_PROTOCOL_BUFFERS: '1', ...env },
      ...LIMIT
    }
  )
  const files: { name: string; message: string; assertionResults: Result[] }[] = JSON.parse(stdout).testResults
  for (const each of files) assert.notEqual(each.assertionResults.length, 0, each.message)
  return files.flatMap(({ name, assertionResults }) => assertionResults.map(each => ({ ...each, file: name })))
}

async function compare(folder: string, part: string): Promise<void> {
  const results = await jest(folder, [`src/${part}/`])
  const failed = results.filter(each => each.status === 'failed')
  const unexpected = failed.filter(each => !DIFFERENCES.some(name => each.fullName.includes(name)))
  const names = unexpected.map(each => each.fullName.replace(/\W/g, '.')).join('|')
  const plain =
    names === '' ? [] : await jest(folder, [...unexpected.map(each => each.file), '-t', names], { PLAIN: '1' })
  const alsoPlain = plain.filter(each => each.status === 'failed').map(each => each.fullName)
  const passed = results.filter(each => each.status === 'passed')
  const onlyStock = passed.filter(each => !usesOurClient(each))
  console.log(
    `# ${part}: ${passed.length} pass (${onlyStock.length} of them run only stock code), ${failed.length - unexpected.length} are known to differ, ${alsoPlain.length} fail on plain kafkajs too`
  )
  for (const { fullName, failureMessages } of unexpected) {
    console.log(
      `# ${alsoPlain.includes(fullName) ? 'both fail' : 'fails'}: ${fullName}\n${failureMessages[0]?.slice(0, 700)}`
    )
  }
  assert.equal(unexpected.filter(each => !alsoPlain.includes(each.fullName)).length, 0)
}

export const kafkajsOwnTests: Suite = {
  name: 'kafkajs-own-tests',
  settings: {},
  async run({ scratch, fast }, checks) {
    const clone = process.env.MOLDAU_KAFKAJS_CLONE ?? ''
    if (fast) return
    if (!existsSync(clone)) return checks.skip('all', missingTool('kafkajs-clone', 'set MOLDAU_KAFKAJS_CLONE'))
    const folder = join(scratch, 'kafkajs')
    const ports = await freePorts(12)
    await prepare(clone, folder, ports)
    const brokers = await Promise.all([0, 1, 2].map(id => startBroker({ settings: settingsOf(id, folder, ports) })))
    try {
      const add = ['user', 'add', 'testscram', '--password-stdin', '-b', brokers[0]!.bootstrap]
      await succeed(folder, process.execPath, [PROGRAM, ...add], SCRAM_PASSWORD)
      for (const part of FOLDERS) await checks.check(part, () => compare(folder, part), LIMIT)
    } finally {
      await Promise.all(brokers.map(each => each.stop()))
    }
  }
}
