// A cluster that began as one node keeps what was chosen, and grows in all else. All tests with the ports of these nodes
// are in this file, so that they never run concurrently.
import kafkajs from 'kafkajs'
import type { Test } from 'tap'
import { shows } from '../../harness/shows.ts'
import type { Broker } from '../broker.ts'
import { ownKafka } from '../own-client.ts'
import { releasedFiles } from '../released-files.ts'
import { testEach } from './archives.ts'
import { ONLY_VOTER, startNode, startSecondAndThird, waitForThreeVoters } from './growth.ts'
import { labelled, produceLabelled, valuesIn, waitForReplicas } from './labelled.ts'
import { range } from './records.ts'

async function checkOrders(t: Test, broker: Broker, count: number, minIsr: string): Promise<void> {
  t.strictSame(await valuesIn(broker, 'orders'), labelled('orders', range(0, count)))
  const admin = await broker.connect(ownKafka(broker).admin())
  shows(t, await admin.fetchOffsets({ groupId: 'billing', topics: ['orders'] }), [{ partitions: [{ offset: '4' }] }])
  const orders = { type: kafkajs.ConfigResourceTypes.TOPIC, name: 'orders', configNames: ['min.insync.replicas'] }
  const { resources } = await admin.describeConfigs({ resources: [orders], includeSynonyms: false })
  shows(t, resources, [{ configEntries: [{ configValue: minIsr }] }])
}

testEach(releasedFiles('one-node.tgz', '0.8.0'), 'joining nodes get replicas and votes', async (t, directory) => {
  const first = await startNode(t, directory, 1)
  const [second] = await startSecondAndThird(t, directory)
  await waitForReplicas(first, { orders: 3, __consumer_offsets: 3, pinned: 1 })
  await waitForThreeVoters(first)
  await first.stop()
  await checkOrders(t, second, 9, '2')
})

testEach(releasedFiles('grown-quorum.tgz', '0.8.0'), 'the added voters are a majority', async (t, directory) => {
  const [second] = await startSecondAndThird(t, directory)
  await checkOrders(t, second, 12, '2')
  await produceLabelled(second, 'orders', [12])
  const first = await startNode(t, directory, 1)
  await waitForReplicas(first, { orders: 3, pinned: 1 })
  t.strictSame(await valuesIn(first, 'orders'), labelled('orders', range(0, 13)))
})

testEach(releasedFiles('chosen-min-isr.tgz', '0.8.0'), 'a chosen 1 stays', async (t, directory) => {
  const [first] = await Promise.all([startNode(t, directory, 1), startSecondAndThird(t, directory)])
  await waitForReplicas(first, { orders: 3 })
  await checkOrders(t, first, 12, '1')
})

// No other node runs, so only the directory shows that this node belongs to another cluster.
testEach(releasedFiles('second-cluster.tgz', '0.8.0'), 'the node does not start', async (t, directory) => {
  await t.rejects(startNode(t, directory, 1, ONLY_VOTER), { message: /the broker exited.*cluster/s })
})
