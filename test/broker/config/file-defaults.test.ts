// A settings file changes only what it names, and data in another directory is never left behind silently.
import { dirname, join, resolve } from 'node:path'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import type { Disk } from '../../../broker/config/images/draft.ts'
import { loadStartSettings } from '../../../broker/config/start-settings.ts'

const FORMER = '/tmp/kafka-logs'
const JOINING = [
  'node.id=2',
  'process.roles=broker',
  'controller.listener.names=C',
  'controller.quorum.voters=1@a:9093'
]
const fileOf = (lines: readonly string[]) => ({ path: 'server.properties', text: lines.join('\n') })

function valuesWith(...lines: string[]) {
  const { config } = loadConfig(lines.length === 0 ? {} : { file: fileOf(lines) })
  return {
    host: config.listeners[0]?.host,
    directory: config.dataDirectory,
    http: config.get('moldau.http.listener'),
    delayMs: config.get('group.initial.rebalance.delay.ms')
  }
}

test('a settings file changes only what it names', async t => {
  const plain = { host: 'localhost', directory: './moldau-data', http: 'localhost:9094', delayMs: 0 }
  t.strictSame(valuesWith(), plain)
  t.strictSame(valuesWith('num.partitions=3'), plain)
  t.strictSame(valuesWith('log.dirs=/data'), { ...plain, directory: '/data' })
  t.strictSame(valuesWith('log.dir=/data'), { ...plain, directory: '/data' })
  t.strictSame(valuesWith('listeners=PLAINTEXT://:9092'), { ...plain, host: '' })
  t.strictSame(valuesWith('advertised.listeners=PLAINTEXT://localhost:9092'), plain)
  t.strictSame(valuesWith('advertised.listeners=PLAINTEXT://kafka-1:9092'), { ...plain, host: '' })
  t.strictSame(valuesWith('advertised.listeners=PLAINTEXT://:9092'), { ...plain, host: '' })
  const voter = valuesWith('controller.listener.names=C', 'listeners=PLAINTEXT://localhost:9092,C://localhost:9093')
  t.strictSame(voter, { ...plain, http: 'off' }, 'a node that others can join')
  t.strictSame(valuesWith(...JOINING), { ...plain, host: '', http: 'off', delayMs: 3000 }, 'a node of a cluster')
})

test("a file without a directory does not start while Kafka's default directory has data", async t => {
  const outcomeOf = (names: string[] | Error | null, lines: string[] | null, env = {}): Promise<string> => {
    const disk: Disk = {
      readFile: async () => null,
      stat: async path => (path === FORMER && names ? { isDirectory: true, sizeInBytes: 0, modifiedMs: 0 } : null),
      readdir: async path => (path !== FORMER ? [] : Array.isArray(names) ? names : Promise.reject(names))
    }
    return loadStartSettings({ file: lines ? fileOf(lines) : undefined, env }, disk).then(
      ({ config }) => config.dataDirectory,
      error => error.message
    )
  }
  const refusal = /^the settings name no log\.dirs, and \/tmp\/kafka-logs has data/
  const data = ['orders-0']
  t.match(await outcomeOf(data, ['node.id=1']), refusal)
  t.match(await outcomeOf(data, JOINING), refusal)
  t.match(await outcomeOf(data, ['metadata.log.dir=/metadata']), refusal)
  t.match(await outcomeOf(new Error('permission denied'), ['node.id=1']), refusal)
  t.equal(await outcomeOf(null, ['node.id=1']), './moldau-data')
  t.equal(await outcomeOf([], ['node.id=1']), './moldau-data')
  t.equal(await outcomeOf(data, null), './moldau-data')
  t.equal(await outcomeOf(data, [`log.dir=${FORMER}`]), FORMER)
  t.equal(await outcomeOf(data, ['node.id=1'], { KAFKA_LOG_DIRS: '/data' }), '/data')
  t.equal(await outcomeOf(data, ['node.id=1'], { MOLDAU_IMAGE_DATA: '/data' }), '/data')
  const controller = ['process.roles=controller', 'controller.listener.names=C', 'listeners=C://:9093']
  t.equal(await outcomeOf(data, [...controller, 'metadata.log.dir=/metadata']), '/metadata')
})

test('a node finds its data beside its file, and does not start empty while its data is in the other place', async t => {
  const path = resolve('elsewhere', 'server.properties')
  const beside = join(dirname(path), 'moldau-data')
  const here = resolve('moldau-data')
  /** `nodeIds` has the owner of each directory with data. */
  const outcomeOf = (nodeIds: Record<string, number>, line = 'node.id=1', set: string[] = []): Promise<string> => {
    const metaOf = (file: string) => {
      const nodeId = nodeIds[dirname(resolve(file))]
      return nodeId === undefined ? null : `version=1\nnode.id=${nodeId}\ncluster.id=q1Sh-9_ISia_zwGINzRvyQ\n`
    }
    const disk: Disk = {
      readFile: async file => (metaOf(file) === null ? null : Buffer.from(metaOf(file)!)),
      stat: async file => (metaOf(file) === null ? null : { isDirectory: false, sizeInBytes: 1, modifiedMs: 0 }),
      readdir: async () => []
    }
    return loadStartSettings({ file: { path, text: line }, set }, disk).then(
      ({ config, warnings }) => [resolve(config.dataDirectory), ...warnings].join('\n'),
      error => error.message
    )
  }
  const refusal = /^node 1 has data in .*, which has none; set log\.dirs? to the absolute path/
  t.equal(await outcomeOf({}), beside)
  t.equal(await outcomeOf({ [beside]: 1 }), beside)
  t.equal(await outcomeOf({ [here]: 2 }), beside, "another node's data")
  t.match(await outcomeOf({ [here]: 1 }), refusal)
  t.match(await outcomeOf({ [here]: 1, [beside]: 1 }), /\nnode 1 has data in .*, which has data too/)

  const named = 'log.dirs=./moldau-data'
  t.equal(await outcomeOf({}, named), here)
  t.equal(await outcomeOf({ [here]: 1, [beside]: 1 }, named), here)
  t.equal(await outcomeOf({ [beside]: 2 }, named), here, 'nodes that share a file')
  t.equal(await outcomeOf({ [beside]: 1 }, 'node.id=1', [named]), here, 'a flag')
  t.match(await outcomeOf({ [beside]: 1 }, named), refusal)
  t.match(await outcomeOf({ [beside]: 1 }, 'log.dir=moldau-data'), refusal)
})

test('a file that is a pipe has no folder for the data, and nor has one whose path a list would split', async t => {
  const directoryFor = (path: string) => loadConfig({ file: { path, text: 'node.id=1' } }).config.dataDirectory
  t.equal(directoryFor('/dev/fd/63'), './moldau-data')
  t.throws(() => directoryFor('one, two/server.properties'), /set log\.dirs/)
})
