// The leader that sees a promotion aborts the source's open transactions, but it may die before its markers are replicated.
import { test } from 'tap'
import { MIRRORED_PRODUCER_IDS } from '../../../../protocol/calls/mirror-description.ts'
import { TieredCluster } from '../tiering/uploads/tiered-cluster.ts'

const READ_COMMITTED = 1

test("a new leader aborts the open transactions of a mirror's source, and no others", async t => {
  const cluster = await TieredCluster.start(t, { brokers: 3, topic: { 'local.retention.bytes': -2 } })
  const producerId = MIRRORED_PRODUCER_IDS + 7
  await cluster.produce(1, 'mirrored', { producerId, producerEpoch: 0, transactional: true })
  await cluster.produce(1, 'own', { producerId: 7, producerEpoch: 0, transactional: true })
  t.equal(cluster.leader.lastStableOffset, 0)
  await cluster.killLeader()
  const { leader } = cluster
  await cluster.until('the commit', () => leader.highWatermark === leader.logEndOffset)
  t.strictSame([leader.logEndOffset, leader.lastStableOffset], [3, 1])
  t.strictSame((await cluster.fetch(0, READ_COMMITTED)).abortedTransactions, [{ producerId, firstOffset: 0 }])
})
