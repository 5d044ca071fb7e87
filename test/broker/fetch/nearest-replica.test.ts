// Consumers that read from the follower in their rack (KIP-392). The clock advances only when a test advances it, so no
// fetch completes through an unintended timeout.
import assert from 'node:assert/strict'
import { type Test, test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { batchesOf } from '../../../protocol/records/batch.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { shows } from '../../harness/shows.ts'
import { register } from '../../replication/controller/cluster.ts'
import type { Node } from '../partitions/replication-fixture.ts'
import { clusterOf } from '../partitions/replication-story.ts'

const SELECTOR = 'replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector'
const BACK_TO_LEADER = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 1 } }

async function racked(t: Test, set = [SELECTOR]) {
  const cluster = await clusterOf(t, { set })
  for (const { id } of cluster.nodes) register(cluster.on, id, { rack: `r${id}` })
  for (const node of cluster.nodes) node.hear()
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  await one.produce('x')
  return { cluster, one, two, three }
}

async function read(node: Node, rackId: string, fetchOffset: number, more: RequestDraft<typeof fetch> = {}) {
  const topics = [{ topicId: node.partition().topicId, partitions: [{ fetchOffset, partitionMaxBytes: 10_000 }] }]
  const { responses, sessionId } = await node.ask(fetch, 17, {
    rackId,
    maxWaitMs: 60_000,
    minBytes: 1,
    topics,
    ...more
  })
  const found = responses[0]?.partitions[0] ?? assert.fail('the response has no partition')
  return { ...found, sessionId, batches: [...batchesOf(found.records ?? Buffer.alloc(0))].length }
}

test("the leader returns the in-sync follower in the consumer's rack as the preferred read replica", async t => {
  const { cluster, one, two } = await racked(t)
  const first = await read(one, 'r2', 0, { sessionEpoch: 0 })
  shows(t, first, { errorCode: 0, preferredReadReplica: 2, batches: 0 })
  shows(t, await read(one, 'r2', 1, { sessionId: first.sessionId, sessionEpoch: 1 }), { preferredReadReplica: 2 })
  for (const rack of ['', 'r1', 'other']) shows(t, await read(one, rack, 0), { preferredReadReplica: -1, batches: 1 })
  shows(t, await read(one, 'r2', 5), { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE })
  cluster.fence(2)
  await cluster.settled()
  shows(t, await read(one, 'r2', 0), { preferredReadReplica: -1, batches: 1 })
  shows(t, await read(two, 'r2', 0), BACK_TO_LEADER)
})

test('without replica.selector.class the leader serves every consumer', async t => {
  const { one } = await racked(t, [])
  shows(t, await read(one, 'r2', 0), { preferredReadReplica: -1, batches: 1 })
})

for (const slots of [100, 0]) {
  test(`a follower serves a record as soon as it is committed, with ${slots} fetch sessions`, async t => {
    const { cluster, one, two, three } = await racked(t, [
      SELECTOR,
      `max.incremental.fetch.session.cache.slots=${slots}`
    ])
    shows(t, await read(two, 'r2', 0), { batches: 1 })
    three.held.path = '/a-0/'
    const written = one.produce('y')
    await cluster.until(() => one.partition().leadership?.followers.get(2)?.logEndOffset === 2)
    for (const offset of [1, 2]) shows(t, await read(two, 'r2', offset, { maxWaitMs: 0 }), { errorCode: 0, batches: 0 })
    shows(t, await read(two, 'r2', 3), BACK_TO_LEADER)
    const parked = [0, 1].map(isolationLevel => read(two, 'r2', 1, { isolationLevel }))
    three.held.release()
    await written
    for (const each of parked) shows(t, await each, { batches: 1, highWatermark: 2, lastStableOffset: 2 })
    const before = cluster.requests.length
    for (let turn = 0; turn < 50; turn++) await cluster.pass(1)
    t.ok(cluster.requests.length - before <= 4, 'idle followers wait at the leader')
  })
}
