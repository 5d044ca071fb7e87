// Requests to a broker that has a replica of the partition, but is not its leader. Old clients do not know some newer
// error codes, and get other codes instead.
import { test } from 'tap'
import { onDescribeProducers } from '../../../broker/handlers/records/describe-producers.ts'
import { onFetch } from '../../../broker/handlers/records/fetch.ts'
import { onListOffsets } from '../../../broker/handlers/records/list-offsets.ts'
import { onProduce } from '../../../broker/handlers/records/produce.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { errorName } from '../../../protocol/errors.ts'
import { baseOffset, batchesOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { shows } from '../../harness/shows.ts'
import type { Node } from './replication-fixture.ts'
import { clusterOf } from './replication-story.ts'

const DEBUGGING = -2
const CONSUMER = -1

/** Fetches once. Returns the error code and the offsets of the batches. */
async function read(node: Node, version: number, replicaId: number, fetchOffset: number, more: object = {}) {
  const { maxWaitMs = 0, currentLeaderEpoch = -1 } = more as { maxWaitMs?: number; currentLeaderEpoch?: number }
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000, currentLeaderEpoch }]
  const { responses } = await node.ask(onFetch.api, version, {
    ...(version >= 15 ? { replicaState: { replicaId, replicaEpoch: -1 } } : { replicaId }),
    maxWaitMs,
    minBytes: 1,
    maxBytes: 10_000,
    topics: [version >= 13 ? { topicId: node.partition().topicId, partitions } : { topic: 'a', partitions }]
  })
  const { errorCode = -1, records = null } = responses[0]?.partitions[0] ?? {}
  const bytes = records ?? Buffer.alloc(0)
  return [errorName(errorCode), ...[...batchesOf(bytes)].map(at => baseOffset(bytes, at))]
}

async function offsetAt(node: Node, version: number, replicaId: number, timestamp: number, currentLeaderEpoch = -1) {
  const partitions = [{ partitionIndex: 0, timestamp, currentLeaderEpoch }]
  const response = await node.ask(onListOffsets.api, version, { replicaId, topics: [{ name: 'a', partitions }] })
  const { errorCode = -1, offset } = response.topics[0]?.partitions[0] ?? {}
  return errorCode === 0 ? offset : errorName(errorCode)
}

test('a consumer reads only from the leader, unless its fetch has the debugging replica id', async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  await one.produce('x')
  await cluster.until(() => two.partition().highWatermark === 1)
  three.held.path = '/a-0/'
  const waiting = one.produce('y')
  await cluster.until(() => two.partition().log.durableEndOffset === 2)
  t.equal(two.partition().highWatermark, 1, 'the second record is not committed, because broker 3 has not synced it')
  for (let version = 4; version <= 18; version++) {
    const moved = ['NOT_LEADER_OR_FOLLOWER']
    t.strictSame(await read(two, version, DEBUGGING, 0), version >= 11 ? ['NONE', 0] : moved, `version ${version}`)
    t.strictSame(await read(two, version, CONSUMER, 0), moved)
    t.strictSame(await read(two, version, 3, 0), moved, 'a follower does not serve other followers')
    for (const replicaId of [DEBUGGING, CONSUMER]) t.strictSame(await read(one, version, replicaId, 0), ['NONE', 0])
  }
  const { leaderEpoch } = cluster.registered()
  const asking = (currentLeaderEpoch: number) => read(two, 18, DEBUGGING, 0, { currentLeaderEpoch })
  t.strictSame(await asking(leaderEpoch), ['NONE', 0])
  t.strictSame(await asking(leaderEpoch + 1), ['UNKNOWN_LEADER_EPOCH'])
  t.strictSame(await read(two, 18, DEBUGGING, 3), ['OFFSET_OUT_OF_RANGE'])
  t.strictSame(await read(two, 18, DEBUGGING, 1), ['NONE'], 'an uncommitted record is not returned')
  let answered = false
  const next = read(two, 18, DEBUGGING, 1, { maxWaitMs: 60_000 }).finally(() => {
    answered = true
  })
  await cluster.pass(1_000)
  t.notOk(answered, 'the fetch waits')
  three.held.release()
  await cluster.until(() => answered, 'the fetch is answered after the next append', 5_000)
  t.strictSame(await next, ['NONE', 1])
  await waiting
})

test('DescribeProducers uses the local replica, and so does ListOffsets with the debugging replica id', async t => {
  const cluster = await clusterOf(t)
  const [one, two] = cluster.nodes as [Node, Node]
  await one.produce('x')
  const records = buildBatch({
    producerId: 42,
    producerEpoch: 3,
    baseSequence: 0,
    records: [{ timestamp: 5_000, key: null, value: Buffer.from('y') }]
  })
  const topicData = [{ name: 'a', partitionData: [{ index: 0, records }] }]
  await one.ask(onProduce.api, 12, { acks: -1, timeoutMs: 30_000, topicData })
  await cluster.until(() => two.partition().highWatermark === 2)
  for (let version = 1; version <= 11; version++) {
    for (const [timestamp, offset] of [[-1, 2] as const, [-2, 0] as const, [5_000, 1] as const]) {
      for (const node of cluster.nodes) t.equal(await offsetAt(node, version, DEBUGGING, timestamp), offset)
      t.equal(await offsetAt(two, version, CONSUMER, timestamp), 'NOT_LEADER_OR_FOLLOWER')
    }
  }
  t.equal(await offsetAt(two, 9, DEBUGGING, -1, cluster.registered().leaderEpoch + 1), 'UNKNOWN_LEADER_EPOCH')
  const describe = async (node: Node, partition: number) => {
    const request = { topics: [{ name: 'a', partitionIndexes: [partition] }] }
    const response = await onDescribeProducers.handle(request, {} as RequestContext, node.services)
    return (response as { topics: { partitions: object[] }[] }).topics[0]?.partitions[0]
  }
  for (const node of cluster.nodes) {
    shows(t, await describe(node, 0), { errorCode: 0, activeProducers: [{ producerId: 42, producerEpoch: 3 }] })
    shows(t, await describe(node, 1), { errorCode: 3 })
  }
})

test('a follower answers old request versions with an error code that old clients retry', async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  three.held.path = '/a-0/'
  const refused = one.produce('1')
  await cluster.until(() => two.partition().log.durableEndOffset === 1)
  cluster.fence(1)
  await cluster.settled()
  shows(t, await refused, { errorCode: 6 })
  t.ok(two.partition().isLeader)
  t.equal(two.partition().highWatermark, 0, 'the epoch of this leader began at offset 1, which is not committed')
  for (let version = 1; version <= 11; version++) {
    const code = version < 5 ? 'LEADER_NOT_AVAILABLE' : 'OFFSET_NOT_AVAILABLE'
    t.equal(await offsetAt(two, version, CONSUMER, -1), code, `ListOffsets ${version}`)
    t.equal(await offsetAt(two, version, DEBUGGING, -1), 1, 'a debugging consumer gets the end of the log')
  }
  two.disk.inject({ operation: 'sync', path: '/a-0/', code: 'EIO' })
  t.equal((await two.produce('2')).errorCode, 56)
  for (let version = 4; version <= 18; version++) {
    const code = version < 6 ? 'NOT_LEADER_OR_FOLLOWER' : 'KAFKA_STORAGE_ERROR'
    t.strictSame(await read(two, version, CONSUMER, 0), [code], `Fetch ${version}`)
  }
})
