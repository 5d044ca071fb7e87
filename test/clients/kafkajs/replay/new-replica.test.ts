// A replica that begins after its leader's deleted records knows how old they were.
import { test } from 'tap'
import { startCluster } from '../../../harness/brokers.ts'
import { eventually } from '../../../harness/waiting.ts'
import { numbers, Stage } from '../stage.ts'

const MINUTE_MS = 60_000

test('a replay from a time after the deleted records succeeds on a new replica, and one from before fails', async t => {
  const cluster = await startCluster({ brokers: 2 })
  const stage = new Stage(t, cluster)
  t.teardown(() => cluster.stop())
  const { admin, topic } = stage
  await admin.createTopics({ topics: [{ topic, replicaAssignment: [{ partition: 0, replicas: [1] }] }] })
  const { send } = await stage.producer()
  const nowMs = Date.now()
  await send({ topic, messages: numbers(3).map(value => ({ value, timestamp: `${nowMs - 30 * MINUTE_MS}` })) })
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '-1' }] })
  await admin.alterPartitionReassignments({
    topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [2] }] }]
  })
  await eventually(
    () => admin.fetchTopicMetadata({ topics: [topic] }),
    each => each.topics[0]!.partitions[0]!.leader === 2
  )

  const replayOf = (minutes: number) =>
    Array.fromAsync(cluster.kafka().replay({ topic, from: new Date(nowMs - minutes * MINUTE_MS) }))
  t.strictSame(await replayOf(10), [])
  await t.rejects(replayOf(40), /Deleted records/)
})
