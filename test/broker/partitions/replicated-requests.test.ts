// Requests about a replicated partition, sent to its leader and to its followers.
import { test } from 'tap'
import { onDeleteRecords } from '../../../broker/handlers/records/delete-records.ts'
import { onFetch } from '../../../broker/handlers/records/fetch.ts'
import { onListOffsets } from '../../../broker/handlers/records/list-offsets.ts'
import { onOffsetForLeaderEpoch } from '../../../broker/handlers/records/offset-for-leader-epoch.ts'
import { onDescribeTopicPartitions } from '../../../broker/handlers/topics/describe-topic-partitions.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { shows } from '../../harness/shows.ts'
import type { Node } from './replication-fixture.ts'
import { clusterOf } from './replication-story.ts'

test('DeleteRecords waits until every live replica has deleted the records', async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  for (const each of ['1', '2', '3']) await one.produce(each)
  await cluster.until(() => two.partition().highWatermark === 3 && three.partition().highWatermark === 3)
  cluster.cuts.add('3>1')
  for (const link of three.links) link.drop()
  let answer: ResponseOf<typeof onDeleteRecords.api> | null = null
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, offset: 2 }] }]
  void one.ask(onDeleteRecords.api, 2, { topics, timeoutMs: 20_000 }).then(response => {
    answer = response
  })
  await cluster.until(() => two.partition().logStartOffset === 2, 'followers have the new log start offset', 100)
  await cluster.pass(100)
  t.equal(answer, null)
  cluster.cuts.clear()
  await cluster.until(() => answer !== null)
  shows(t, answer, { topics: [{ partitions: [{ errorCode: 0, lowWatermark: 2 }] }] })
  cluster.cuts.add('3>1')
  for (const link of three.links) link.drop()
  topics[0] = { name: 'a', partitions: [{ partitionIndex: 0, offset: 3 }] }
  const late = one.ask(onDeleteRecords.api, 2, { topics, timeoutMs: 500 })
  await cluster.pass(100)
  await cluster.pass(600)
  shows(t, await late, { topics: [{ partitions: [{ errorCode: ErrorCode.REQUEST_TIMED_OUT }] }] })
})

test('a new leader returns no latest offset before the start offset of its epoch is committed', async t => {
  const cluster = await clusterOf(t)
  const [one, two, three] = cluster.nodes as [Node, Node, Node]
  await one.produce('1')
  // Once these links are cut, the followers have the records, but do not know that they are committed.
  cluster.cuts.add('2>1').add('3>1')
  await cluster.until(() => two.partition().logEndOffset === 1 && three.partition().logEndOffset === 1)
  cluster.cuts.add('3>2').add('1>2')
  for (const each of [one, three]) for (const link of each.links) link.drop()
  t.equal(two.partition().highWatermark, 0)
  await cluster.fence(1)
  await cluster.settled()
  const latest = async (timestamp: number, replicaId = -1) => {
    const partitions = [{ partitionIndex: 0, timestamp, currentLeaderEpoch: -1 }]
    const response = await two.ask(onListOffsets.api, 9, { replicaId, topics: [{ name: 'a', partitions }] })
    return response.topics[0]?.partitions[0]
  }
  shows(t, await latest(-1), { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE })
  shows(t, await latest(2_000_000_000_000), { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE })
  shows(t, await latest(-2), { errorCode: 0, offset: 0 })
  shows(t, await latest(-1, 3), { errorCode: 0, offset: 1 }, 'followers get the end of the log')
  cluster.cuts.clear()
  await cluster.until(() => two.partition().highWatermark === 1)
  shows(t, await latest(-1), { errorCode: 0, offset: 1 })
})

test('a follower checks the leader epoch of a request before it returns NOT_LEADER_OR_FOLLOWER', async t => {
  const cluster = await clusterOf(t)
  const [one, two] = cluster.nodes as [Node, Node]
  cluster.fence(1)
  cluster.unfence(1)
  await cluster.settled()
  const { leaderEpoch, leader } = cluster.registered()
  t.equal(leader, 2)
  const { topicId } = two.partition()
  const asks: Record<string, (currentLeaderEpoch: number) => Promise<number | undefined>> = {
    fetch: async currentLeaderEpoch => {
      const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 100, currentLeaderEpoch }]
      const response = await one.ask(onFetch.api, 13, { maxWaitMs: 0, minBytes: 0, topics: [{ topicId, partitions }] })
      return response.responses[0]?.partitions[0]?.errorCode
    },
    listOffsets: async currentLeaderEpoch => {
      const partitions = [{ partitionIndex: 0, timestamp: -1, currentLeaderEpoch }]
      const response = await one.ask(onListOffsets.api, 9, { replicaId: -1, topics: [{ name: 'a', partitions }] })
      return response.topics[0]?.partitions[0]?.errorCode
    },
    offsetForLeaderEpoch: async currentLeaderEpoch => {
      const partitions = [{ partition: 0, leaderEpoch, currentLeaderEpoch }]
      const response = await one.ask(onOffsetForLeaderEpoch.api, 4, { topics: [{ topic: 'a', partitions }] })
      return response.topics[0]?.partitions[0]?.errorCode
    }
  }
  for (const [name, ask] of Object.entries(asks)) {
    const answer = async (epoch: number) => errorName((await ask(epoch)) ?? -1)
    t.equal(await answer(leaderEpoch - 1), 'FENCED_LEADER_EPOCH', name)
    t.equal(await answer(leaderEpoch + 1), 'UNKNOWN_LEADER_EPOCH', name)
    t.equal(await answer(leaderEpoch), 'NOT_LEADER_OR_FOLLOWER', name)
    t.equal(await answer(-1), 'NOT_LEADER_OR_FOLLOWER', name)
  }
})

test('DescribeTopicPartitions reports no error for a partition that has no leader', async t => {
  const cluster = await clusterOf(t)
  const describe = async () => {
    const response = await cluster.node(1).ask(onDescribeTopicPartitions.api, 0, { topics: [{ name: 'a' }] })
    return response.topics[0]?.partitions
  }
  shows(t, await describe(), [{ errorCode: 0, leaderId: 1, isrNodes: [1, 2, 3], offlineReplicas: [] }])
  for (const { id } of cluster.nodes) cluster.fence(id)
  await cluster.settled()
  shows(t, await describe(), [{ errorCode: 0, leaderId: -1, eligibleLeaderReplicas: [3], offlineReplicas: [1, 2, 3] }])
})
