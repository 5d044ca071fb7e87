// Requests of a user who has permissions on the resources called `open`, and none on those called `hidden`.
import { type Test, test } from 'tap'
import { recordOnce } from '../../../broker/metrics/lag-recorder.ts'
import { bitOf } from '../../../broker/security/acls/rules.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { describeTopicPartitions } from '../../../protocol/messages/describe-topic-partitions.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { securedCluster } from './fixture.ts'
import type { Need } from './sample.ts'
import { aclOf, addAcls, createResources, errorsIn, oneRecordTo, setAcls } from './users.ts'

const DENIED = 'TOPIC_AUTHORIZATION_FAILED'

async function withOpen(t: Test, ...needs: Need[]) {
  const world = await securedCluster(t)
  const { admin, active } = world
  const ids = { open: await createResources([admin], 'open'), hidden: await createResources([admin], 'hidden') }
  await setAcls(
    admin,
    needs.map(need => aclOf(need, 'open'))
  )
  const ends = () => [ids.open, ids.hidden].map(id => active.partitions.get(id, 0)?.logEndOffset)
  return { ...world, ids, ends }
}

function reading(topic: string, fetchOffset = 0) {
  return { topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1000 }] }
}

test('Produce appends only to the allowed topics; with acks=0, a denied topic closes the connection', async t => {
  const { alice, ends } = await withOpen(t, 'WRITE TOPIC')
  const { responses } = await alice.send(produce, 9, oneRecordTo('hidden', 'open'))
  t.strictSame(responses.map(errorsIn), [[DENIED], []])
  t.strictSame(ends(), [2, 1])
  await t.rejects(alice.send(produce, 9, { ...oneRecordTo('hidden', 'open'), acks: 0 }), { code: 'ERR_DISCONNECTED' })
  t.strictSame(ends(), [3, 1])
})

test('revoking a permission affects a pending fetch and all later fetches of its session', async t => {
  const { alice, admin, active } = await withOpen(t, 'READ TOPIC')
  const { sessionId } = await alice.send(fetch, 12, { sessionEpoch: 0, topics: [reading('open', 1)] })
  const opened = t.capture(active.fetchSessions, 'open', active.fetchSessions.open)
  const waiting = alice.send(fetch, 12, { sessionId, sessionEpoch: 1, minBytes: 1, maxWaitMs: 60_000 })
  await until(() => opened.calls.length > 0, 'the fetch waits')
  await setAcls(admin, [])
  await admin.send(produce, 9, oneRecordTo('open'))
  t.strictSame(errorsIn(await waiting), [DENIED])
  t.strictSame(errorsIn(await alice.send(fetch, 12, { sessionId, sessionEpoch: 2 })), [DENIED])
  await setAcls(admin, [aclOf('READ TOPIC', 'open')])
  const again = await alice.send(fetch, 12, { sessionId, sessionEpoch: 3 })
  t.ok(again.responses[0]?.partitions[0]?.records?.length, 'the session continues when the right is granted again')
})

test('a user can neither use nor close the fetch session of another user', async t => {
  const { alice, admin, active } = await withOpen(t, 'READ TOPIC')
  const { sessionId } = await admin.send(fetch, 12, { sessionEpoch: 0, topics: [reading('hidden')] })
  t.strictSame(errorsIn(await alice.send(fetch, 12, { sessionId, sessionEpoch: 1 })), ['FETCH_SESSION_ID_NOT_FOUND'])
  await alice.send(fetch, 12, { sessionId, sessionEpoch: -1, topics: [reading('invented')] })
  t.strictSame(errorsIn(await admin.send(fetch, 12, { sessionId, sessionEpoch: 1 })), [])
  t.notOk(active.measures.topics.has('invented'), 'a denied name gets no counters')
})

test('lists, cursors and counts in responses omit resources that the user may not describe', async t => {
  const { alice, admin, ids, active } = await withOpen(
    t,
    'DESCRIBE TOPIC',
    'DESCRIBE GROUP',
    'DESCRIBE TRANSACTIONAL_ID'
  )
  await admin.send(offsetCommit, 8, { groupId: 'open', topics: [{ name: 'hidden', partitions: [{}] }] })
  const producer = await admin.send(initProducerId, 4, { transactionalId: 'open', transactionTimeoutMs: 60_000 })
  const topics = ['open', 'hidden'].map(name => ({ name, partitions: [0] }))
  t.strictSame(
    errorsIn(
      await admin.send(addPartitionsToTxn, 4, { transactions: [{ ...producer, transactionalId: 'open', topics }] })
    ),
    []
  )
  await admin.send(metadata, 12, { topics: [{ name: 'other-hidden' }] })
  const responses: object[] = [
    await alice.send(metadata, 12, { topics: null }),
    await alice.send(describeTopicPartitions, 0, { responsePartitionLimit: 1 }),
    await alice.send(describeTopicPartitions, 0, { cursor: { topicName: 'hidden', partitionIndex: 5 } }),
    await alice.send(offsetFetch, 7, { groupId: 'open', topics: null }),
    await alice.send(offsetFetch, 10, { groups: [{ groupId: 'open', topics: null }] }),
    await alice.send(listGroups, 5, {}),
    await alice.send(listTransactions, 0, {}),
    await alice.send(describeTransactions, 0, { transactionalIds: ['open'] })
  ]
  t.strictSame((await alice.send(describeCluster, 2, { includeMeasures: true })).measures, [])
  t.equal((await alice.send(describeCluster, 2, { includePlacement: true })).traffic, null)
  const details = { includeDetails: true, includeTrafficHistory: true, lagHistoryOf: 'open' }
  await recordOnce(active)
  shows(t, await alice.send(describeCluster, 2, details), { details: [], trafficHistory: [], lagHistory: [] })
  await addAcls(admin, [aclOf('DESCRIBE CLUSTER')])
  t.strictSame((await alice.send(describeCluster, 2, { lagHistoryOf: 'hidden' })).lagHistory, [])
  responses.push(await alice.send(describeCluster, 2, { lagHistoryOf: 'open' }))
  responses.push(await alice.send(describeCluster, 2, { includeMeasures: true }))
  responses.push(await alice.send(describeCluster, 2, { includePlacement: true }))
  // The random ids that the user may see are removed, because they can contain `__`, the prefix of internal topics.
  const { clusterId } = await admin.send(describeCluster, 2, {})
  for (const response of responses) {
    const text = JSON.stringify(response).replaceAll(clusterId, '').replaceAll(ids.open, '')
    t.match(text, /"open"/)
    t.notMatch(text, new RegExp(`hidden|__|${ids.hidden}`))
  }
})

test('a request cannot reach a forbidden topic by combining its id with the name of an allowed topic', async t => {
  const { alice, ids, ends } = await withOpen(t, 'ALL TOPIC')
  const topics = [{ name: 'open', topicId: ids.hidden }]
  t.strictSame(errorsIn(await alice.send(metadata, 12, { topics })), ['UNKNOWN_TOPIC_ID'])
  t.strictSame(errorsIn(await alice.send(deleteTopics, 6, { topics })), ['INVALID_REQUEST'])
  t.strictSame(ends(), [1, 1])
  t.strictSame(errorsIn(await alice.send(deleteTopics, 6, { topics: [{ topicId: ids.open }] })), [])
})

test('the authorized operations in a response include the implied operations', async t => {
  const { alice } = await withOpen(t, 'WRITE TOPIC', 'READ GROUP', 'CREATE CLUSTER')
  const asked = { includeTopicAuthorizedOperations: true, includeClusterAuthorizedOperations: true }
  const topics = [{ topicAuthorizedOperations: bitOf('WRITE') | bitOf('DESCRIBE') }]
  shows(t, await alice.send(metadata, 10, { topics: null, ...asked }), { topics, clusterAuthorizedOperations: 0 })
  shows(t, await alice.send(describeTopicPartitions, 0, {}), { topics })
  const { groups } = await alice.send(describeGroups, 5, { groups: ['open'], includeAuthorizedOperations: true })
  t.equal(groups[0]?.authorizedOperations, bitOf('READ') | bitOf('DESCRIBE'))
})

test('WriteTxnMarkers writes a limited number of markers; further markers get a retriable error', async t => {
  const { admin, ends } = await withOpen(t)
  const markerFor = (count: number) => ({
    producerId: 7,
    topics: [{ name: 'open', partitionIndexes: new Array(count).fill(0) }]
  })
  t.strictSame(errorsIn(await admin.send(writeTxnMarkers, 1, { markers: new Array(1001).fill(markerFor(1)) })), [
    'REQUEST_TIMED_OUT'
  ])
  await admin.send(writeTxnMarkers, 1, { markers: [markerFor(100_001)] })
  t.strictSame(ends(), [1001, 1])
})

test('authorization of requests that a broker forwards to the controller', async t => {
  const { alice, admin, active } = await securedCluster(t, 3)
  const topicNames = (): string[] => [...active.metadata.image.topicsByName.keys()]

  await t.test('a topic is auto-created only if the user has the permission to create it', async t => {
    await setAcls(admin, [aclOf('DESCRIBE TOPIC'), aclOf('CREATE TOPIC', 'open')])
    for (const coordinatorKeys of [[], ['hidden']]) await alice.send(findCoordinator, 4, { coordinatorKeys })
    await alice.send(addOffsetsToTxn, 3, { transactionalId: 'hidden', groupId: 'hidden' })
    const { topics } = await alice.send(metadata, 12, { topics: [{ name: 'hidden' }, { name: 'open' }] })
    t.strictSame(topics.map(errorsIn), [[DENIED], []])
    t.strictSame(topicNames(), ['open'])
  })

  await t.test("CreateTopics returns the topic's settings only if the user has DescribeConfigs", async t => {
    await setAcls(admin, [aclOf('CREATE CLUSTER'), aclOf('DESCRIBE_CONFIGS TOPIC', 'shown')])
    const asked = ['shown', 'hidden'].map(name => ({ name, numPartitions: 1, replicationFactor: 1 }))
    const { topics } = await alice.send(createTopics, 7, { topics: asked })
    t.strictSame(
      topics.map(each => [each.errorCode, each.topicConfigErrorCode, Boolean(each.configs?.length)]),
      [
        [0, 0, true],
        [0, ErrorCode.TOPIC_AUTHORIZATION_FAILED, false]
      ]
    )
  })

  await t.test('settings change only for authorized resources, and the results are in request order', async t => {
    await setAcls(admin, [
      aclOf('ALTER_CONFIGS TOPIC', 'open', { host: '127.0.0.0/8' }),
      aclOf('ALTER_CONFIGS TOPIC', 'hidden', { host: '10.0.0.0/8' })
    ])
    const names = ['hidden', 'open', 'shown']
    const resources = names.map(resourceName => ({
      resourceType: 2,
      resourceName,
      configs: [{ name: 'retention.ms', value: '1' }]
    }))
    const { responses } = await alice.send(incrementalAlterConfigs, 1, { resources })
    t.strictSame(responses.map(errorsIn), [[DENIED], [], [DENIED]])
    t.strictSame(
      names.map(name => active.metadata.topicConfigs(name).size),
      [0, 1, 0]
    )
  })
})
