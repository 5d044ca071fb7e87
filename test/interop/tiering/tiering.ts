// Real clients and Kafka's tools on a topic whose records are only in MinIO or SeaweedFS, while the store and brokers are
// killed.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import type { Admin } from 'kafkajs'
import { loadConfig } from '../../../broker/config/config.ts'
import { openStore } from '../../../broker/features/tiering/access/open-store.ts'
import { namedStore } from '../../../broker/features/tiering/access/store-settings.ts'
import { systemClock, systemRandom } from '../../../broker/runtime/clock.ts'
import { connect } from '../../../clients/connection.ts'
import { purgeTopic } from '../../../clients/operations/deleted-topics.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { EARLIEST_LOCAL } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { checkContract } from '../../storage/store/contract.ts'
import { checkHealth } from '../frame/health.ts'
import { kafkaOf } from '../frame/kafkajs-client.ts'
import { type Checks, type Suite, type Target, until } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { callOf, noTools } from '../java/tools.ts'
import { restoreCopy, restoreTransactions } from './lost-cluster.ts'
import { type Reader, startReaders } from './readers.ts'
import { missingServer, S3Server, type ServerKind } from './s3-servers.ts'

const TOPIC = 'history'
const TOPIC_SETTINGS = {
  'remote.storage.enable': 'true',
  'segment.bytes': '1048576',
  'local.retention.bytes': '0',
  'retention.ms': '-1'
}
const SETTINGS = {
  'remote.log.manager.task.interval.ms': '100',
  'log.retention.check.interval.ms': '100',
  'log.initial.task.delay.ms': '0',
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector'
}
const TRANSACTIONS = 24
const RECORDS_EACH = 100
/** With the markers. */
const END_OFFSET = TRANSACTIONS * (RECORDS_EACH + 1)
const FIRST_TIMESTAMP = 1_700_000_000_000

export const tiering: Suite = {
  name: 'tiering',
  nodes: 0,
  settings: {},
  async run(target, checks) {
    if (target.kind !== 'moldau') return checks.notApplicable('all', 'the checks need the setting moldau.remote.store')
    // The two run side by side, because SeaweedFS mostly waits for its own start.
    const runWith = async (kind: ServerKind, sizes: readonly number[]): Promise<void> => {
      const missing = missingServer(kind)
      if (missing !== null) return checks.skip(kind, missing)
      for (const nodes of target.fast ? sizes.slice(0, 1) : sizes) await runOn(kind, nodes, target, checks)
      if (kind !== 'minio') return
      const limit = { limitMs: 300_000 }
      const restore = () => restoreTransactions(join(target.scratch, 'restore'))
      await checks.check('minio: three nodes under load lose their disks, and are restored', restore, limit)
      const copy = () => restoreCopy(join(target.scratch, 'copy'))
      await checks.check('minio: an exactly-once copy loses all disks, and finishes after the restore', copy, limit)
    }
    const ended = await Promise.allSettled([runWith('minio', [3, 1]), runWith('seaweedfs', [1, 3])])
    for (const each of ended) if (each.status === 'rejected') throw each.reason
  }
}

interface Scene {
  readonly target: Target
  readonly server: S3Server
  readonly admin: Admin
  readonly remote: Remote
  /** The keys of the committed records. */
  readonly keys: string[]
  check(name: string, body: () => Promise<unknown>): Promise<boolean>
}

async function runOn(kind: ServerKind, nodes: number, outer: Target, checks: Checks): Promise<void> {
  const folder = join(outer.scratch, `${kind}-${nodes}`)
  const server = await S3Server.start(kind, join(folder, 'store'))
  const cluster = await startBroker({ kind: 'moldau' }, folder, { ...SETTINGS, ...server.settings('prefix') }, nodes)
  const target = { ...outer, ...cluster }
  const admin = kafkaOf(target).admin()
  const remote = await Remote.connect({ addresses: parseAddresses(target.bootstrap, 'target') })
  const where = `${kind}, ${nodes === 1 ? 'one broker' : 'three brokers'}`
  const check: Scene['check'] = (name, body) => checks.check(`${where}: ${name}`, body, { limitMs: 180_000 })
  const scene = { target, server, admin, remote, keys: [], check }
  try {
    await check('the server does what the broker expects of a store', () => checkServer(server))
    if (!(await check('transactions leave the disks for the store', () => fill(scene)))) return
    // --check has left out the step on which the others build.
    if (scene.keys.length === 0) return
    const { tools } = target
    if (tools === undefined) checks.skip("Kafka's tools", noTools)
    else await check('kafka-topics and kafka-get-offsets', () => checkTools(scene, tools))
    await readThroughFaults(scene, checks)
    await check('the objects of a purged topic are deleted', async () => {
      await admin.deleteTopics({ topics: [TOPIC] })
      await purgeTopic(remote, { name: TOPIC })
      await until('no object is left', 60_000, async () => (await objectsOf(server)).length === 0 || undefined)
    })
    await checkHealth(cluster, folder, checks)
  } finally {
    remote.close()
    await admin.disconnect()
    await cluster.kill()
    await server.kill()
  }
}

async function checkServer(server: S3Server): Promise<void> {
  const { config } = loadConfig({ set: Object.entries(server.settings('contract')).map(each => each.join('=')) })
  const store = await openStore(namedStore(config)!, {
    clock: systemClock,
    random: systemRandom,
    files: new NodeFiles(),
    env: {}
  })
  // More keys than one page of a listing has.
  await checkContract(store, 1050).finally(() => store.close())
}

async function fill({ target, admin, remote, keys }: Scene): Promise<void> {
  const replicas = target.nodes.map((_, index) => index + 1)
  const configEntries = Object.entries(TOPIC_SETTINGS).map(([name, value]) => ({ name, value }))
  await admin.createTopics({
    topics: [{ topic: TOPIC, replicaAssignment: [{ partition: 0, replicas }], configEntries }]
  })
  const producer = kafkaOf(target).producer({ transactionalId: TOPIC, retry: { initialRetryTime: 10, retries: 15 } })
  await producer.connect()
  for (let index = 0; index < TRANSACTIONS; index++) {
    const isAborted = index % 4 === 1
    const messages = Array.from({ length: RECORDS_EACH }, (_, record) => ({
      key: `${isAborted ? 'aborted' : 'key'}-${index}-${record}`,
      value: randomBytes(3000),
      timestamp: String(FIRST_TIMESTAMP + index * 1000 + record)
    }))
    const transaction = await producer.transaction()
    await transaction.send({ topic: TOPIC, messages })
    await (isAborted ? transaction.abort() : transaction.commit())
    if (!isAborted) keys.push(...messages.map(each => each.key))
  }
  await producer.disconnect()
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, timestamp: EARLIEST_LOCAL }] }]
  for (const id of replicas) {
    await until(`broker ${id} has no record on its disk`, 60_000, async () => {
      const response = await remote.to(id, listOffsets, { replicaId: -2, topics })
      return response.topics[0]?.partitions[0]?.offset === END_OFFSET || undefined
    })
  }
}

async function checkTools({ target }: Scene, tools: Tools): Promise<void> {
  const call = callOf(target, tools)
  const create = '--create --config remote.storage.enable=true --config local.retention.ms=1000 --topic'
  await call('kafka-topics', `${create} empty`)
  await until('the settings are described', 30_000, async () => {
    const text = await call('kafka-topics', '--describe --topic empty').catch(() => '')
    return (/remote\.storage\.enable=true/.test(text) && /local\.retention\.ms=1000/.test(text)) || undefined
  })
  await assert.rejects(
    call('kafka-topics', `${create} table --config cleanup.policy=compact`),
    /a compacted topic cannot be tiered/
  )
  const expected = {
    earliest: 0,
    'earliest-local': END_OFFSET,
    'latest-tiered': END_OFFSET - 1,
    'earliest-pending-upload': END_OFFSET,
    latest: END_OFFSET,
    [FIRST_TIMESTAMP + 7]: 7
  }
  for (const [time, offset] of Object.entries(expected)) {
    assert.equal(
      (await call('kafka-get-offsets', `--topic ${TOPIC} --time ${time}`)).trim(),
      `${TOPIC}:0:${offset}`,
      time
    )
  }
}

/** An object in the middle of the log is taken away, so that all consumers are known to wait when the faults begin. */
async function readThroughFaults(scene: Scene, checks: Checks): Promise<void> {
  const { target, server, keys, check } = scene
  const objects = (await objectsOf(server)).filter(each => each.endsWith('.log'))
  const hidden = objects[objects.length >> 1] ?? assert.fail('the store has no data')
  const hiddenOffset = Number(/(\d{20})-/.exec(hidden)?.[1])
  const { body } = await server.request('GET', hidden)
  await server.request('DELETE', hidden)
  const readers = await startReaders(target, TOPIC, checks)
  const before = keys.filter(key => offsetOf(key) < hiddenOffset)
  try {
    await check('consumers read up to a missing object, and wait there', () => untilRead(readers, before))
    await check('the store and the leader are killed; the broker starts without its store', async () => {
      const [leader] = target.nodes
      await Promise.all([server.kill(), leader?.kill()])
      await leader?.start()
      await untilStorageError(scene)
      await server.restart()
    })
    await check(`${readers.map(each => each.name).join(', ')} get every committed record, in order`, async () => {
      await until(
        'the object is back',
        60_000,
        async () => (await server.request('PUT', hidden, body)).status === 200 || undefined
      )
      await untilRead(readers, keys)
    })
  } finally {
    for (const reader of readers) await reader.stop()
  }
}

function offsetOf(key: string): number {
  const [, transaction = 0, record = 0] = key.split('-').map(Number)
  return transaction * (RECORDS_EACH + 1) + record
}

async function untilRead(readers: readonly Reader[], keys: readonly string[]): Promise<void> {
  for (const reader of readers) {
    await until(`${reader.name} has ${keys.length} records`, 120_000, () => {
      assert.deepEqual(reader.failures, [], reader.name)
      return reader.keys.length >= keys.length || undefined
    })
    assert.deepEqual(reader.keys, keys, reader.name)
  }
}

/** Asks the restarted broker, whose cache is empty. */
async function untilStorageError({ target }: Scene): Promise<void> {
  const connection = await connect('127.0.0.1', parseAddresses(target.bootstrap, 'target')[0]!.port)
  const topics = [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
  await until('a fetch gets a storage error', 60_000, async () => {
    const { responses } = await connection.send(fetch, 12, { replicaId: -2, minBytes: 1, topics })
    const errorCode = responses[0]?.partitions[0]?.errorCode
    assert.notEqual(errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
    return errorCode === ErrorCode.KAFKA_STORAGE_ERROR || undefined
  }).finally(() => connection.close())
}

async function objectsOf(server: S3Server): Promise<string[]> {
  const { body } = await server.request('GET', '?list-type=2&prefix=prefix%2Ftopics%2F')
  const keys = [...body.toString().matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key]) => key!)
  return keys.filter(each => /\.(log|index|list)$/.test(each)).sort()
}
