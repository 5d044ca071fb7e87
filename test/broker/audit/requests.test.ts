// The lines that one broker logs for requests of the Kafka protocol.

import { test } from 'tap'
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { alterConfigs } from '../../../protocol/messages/alter-configs.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import { updateFeatures } from '../../../protocol/messages/update-features.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import { shows } from '../../harness/shows.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { worldOf } from '../broker-fixture.ts'
import { errorsIn } from '../permissions/users.ts'
import { changesIn } from './lines.ts'

test('changes of topics are logged, but not dry runs and refusals', async t => {
  const world = await worldOf(t)
  const client = await world.client()
  const taken = changesIn(world.lines)
  const { topicId } = await world.create('a', { 'retention.ms': '60000' })
  const details = { partitions: 1, replicationFactor: 1, set: { 'retention.ms': '60000' } }
  shows(t, taken(), [
    { action: 'create', name: 'a', outcome: 'done', principal: 'User:ANONYMOUS', address: '127.0.0.1', details }
  ])
  await world.create('a')
  await client.send(createTopics, 7, {
    topics: [{ name: 'b', numPartitions: 1, replicationFactor: 1 }],
    validateOnly: true
  })
  await client.send(electLeaders, 2, { topicPartitions: [{ topic: 'a', partitions: [0] }] })
  await client.send(deleteTopics, 5, { topicNames: ['missing'] })
  await client.send(updateFeatures, 2, { featureUpdates: [{ feature: 'missing', maxVersionLevel: 1 }] })
  await world.produce('a', [{ value: 'x' }])
  t.strictSame(taken(), [])
  await Promise.all([world.metadata(['a', 'auto', 'bad name']), world.metadata(['auto'])])
  await client.send(createPartitions, 3, {
    topics: ['missing', 'a'].map(name => ({ name, count: 2, assignments: null }))
  })
  const partitions = [0, 1, 2].map(partitionIndex => ({ partitionIndex, offset: 1 }))
  await client.send(deleteRecords, 2, { topics: [{ name: 'a', partitions }], timeoutMs: 1000 })
  await client.send(alterReplicaLogDirs, 2, {
    dirs: [{ path: world.directory, topics: [{ name: 'a', partitions: [0, 9] }] }]
  })
  await client.send(deleteTopics, 6, { topics: [{ name: null, topicId }] })
  await client.send(deleteTopics, 1, { topicNames: ['auto'] })
  shows(
    t,
    taken(),
    [
      { action: 'auto-create', name: 'auto', api: 'Metadata' },
      { action: 'add-partitions', name: 'a', details: { partitions: 2 } },
      { action: 'delete-records', details: { before: { 0: 1, 1: undefined, 2: undefined } } },
      { action: 'move-to-directory', details: { partitions: [0] } },
      { action: 'delete', name: 'a', details: { topicId } },
      { action: 'delete', name: 'auto' }
    ].map(each => ({ ...each, outcome: 'done' }))
  )
})

test('settings are logged without secrets, also after the log level was raised', async t => {
  const world = await worldOf(t, 'node.id=1')
  const client = await world.client()
  const taken = changesIn(world.lines)
  await world.set(ResourceType.BROKER_LOGGER, '1', 'root', 'ERROR')
  const secret = 'moldau.remote.store.secret.access.key'
  const configs = [
    { name: secret, value: 'SECRET' },
    { name: 'min.insync.replicas', value: '1' },
    { name: 'log.retention.ms', value: '9000' }
  ]
  await client.send(alterConfigs, 2, { resources: [{ resourceType: ResourceType.BROKER, resourceName: '', configs }] })
  await world.set(ResourceType.BROKER, '', secret, null)
  await world.set(ResourceType.BROKER, '', 'log.retention.ms', 'invalid')
  const entity = [
    { entityType: 'user', entityName: 'bob' },
    { entityType: 'client-id', entityName: null }
  ]
  await client.send(alterClientQuotas, 1, { entries: [{ entity, ops: [{ key: 'producer_byte_rate', value: 5 }] }] })
  await client.send(updateFeatures, 2, {
    featureUpdates: [{ feature: 'group.version', maxVersionLevel: 0, upgradeType: 2 }]
  })
  shows(
    t,
    taken(),
    [
      { resource: 'broker-logger', details: { set: { root: 'ERROR' } } },
      {
        action: 'replace-settings',
        name: '<default>',
        details: { set: { [secret]: '[hidden]', 'log.retention.ms': '9000' } }
      },
      { action: 'change-settings', details: { remove: [secret] } },
      { name: 'user=bob,client-id=<default>', details: { set: { producer_byte_rate: 5 } } },
      { resource: 'feature', name: 'group.version', details: { level: 0 } }
    ].map(each => ({ ...each, outcome: 'done' }))
  )
})

test('a running broker with AES256 refuses a KMS key, and logs no change', async t => {
  const world = await worldOf(t, 'moldau.remote.store.encryption=AES256')
  t.equal(
    await world.set(ResourceType.BROKER, '', 'moldau.remote.store.encryption.key.id', 'a'),
    ErrorCode.INVALID_CONFIG
  )
  t.strictSame(changesIn(world.lines)(), [])
})

test('a change that times out has an unknown outcome', async t => {
  const world = await worldOf(t, 'request.timeout.ms=200')
  await world.client()
  const release = world.holdSyncs()
  await world.passing(world.create('late'), 10)
  release()
  await world.create('next')
  shows(t, changesIn(world.lines)(), [
    { name: 'late', outcome: 'unknown', why: 'REQUEST_TIMED_OUT' },
    { name: 'next', outcome: 'done' }
  ])
})

test('a consumer outside of its group is logged once, and an administrator each time', async t => {
  const world = await worldOf(t, 'offsets.topic.num.partitions=1')
  const client = await world.client()
  const taken = changesIn(world.lines)
  const { topicId } = await world.create('a')
  taken()
  await client.send(findCoordinator, 3, { key: 'g' })
  const commit = (committedOffset: number, more = {}, version = 8) =>
    client.send(offsetCommit, version, {
      groupId: 'g',
      topics: [{ name: 'a', topicId, partitions: [{ committedOffset }] }],
      ...more
    })
  const line = (offset: number, mayBeConsumer?: true) => ({
    name: 'g',
    outcome: 'done',
    details: { topic: 'a', offsets: { 0: offset }, mayBeConsumer }
  })
  await until(async () => errorsIn(await commit(0, { removeMembers: true })).length === 0)
  shows(t, taken(), [line(0)])
  await Promise.all([commit(1), commit(2), commit(3)])
  for (const offset of [4, 5]) {
    world.clock.advance(400_000)
    await commit(offset)
  }
  shows(t, taken(), [line(1, true)])
  world.clock.advance(601_000)
  await commit(6)
  await client.send(describeGroups, 5, { groups: ['g'] })
  await commit(7)
  await commit(8, { removeMembers: true }, 10)
  shows(t, taken(), [line(6, true), line(7, true), line(8)])
  await client.send(offsetDelete, 0, {
    groupId: 'g',
    topics: [{ name: 'a', partitions: [{ partitionIndex: 5 }, { partitionIndex: 0 }] }]
  })
  // The group has ended with its last offset.
  t.strictSame(errorsIn(await client.send(deleteGroups, 2, { groupsNames: ['g'] })), ['GROUP_ID_NOT_FOUND'])
  await commit(9)
  await client.send(deleteGroups, 2, { groupsNames: ['missing', 'g'] })
  shows(t, taken(), [
    { action: 'delete-offsets', outcome: 'done', details: { partitions: [0] } },
    { action: 'delete', outcome: 'done', name: 'g' }
  ])
})

test('both ways to abort a transaction are logged, but not the start of a producer', async t => {
  const world = await worldOf(t, 'transaction.state.log.num.partitions=1')
  const client = await world.client()
  const taken = changesIn(world.lines)
  await world.create('a')
  taken()
  await client.send(findCoordinator, 3, { key: 'pay', keyType: 1 })
  const init = () =>
    eventually(
      () => client.send(initProducerId, 2, { transactionalId: 'pay', transactionTimeoutMs: 600_000 }),
      ({ errorCode }) => errorCode === ErrorCode.NONE
    )
  const { producerId, producerEpoch } = await init()
  await client.send(addPartitionsToTxn, 3, {
    v3AndBelowTransactionalId: 'pay',
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: 'a', partitions: [0] }]
  })
  await init()
  const topics = [{ name: 'a', partitionIndexes: [0, 9] }]
  await client.send(writeTxnMarkers, 1, {
    markers: [{ producerId: 77, producerEpoch: 0, transactionResult: false, coordinatorEpoch: 0, topics }]
  })
  shows(t, taken(), [
    { resource: 'transaction', name: 'pay', action: 'abort', outcome: 'done', details: { producerId } },
    { resource: 'topic', name: 'a', action: 'abort-transaction', details: { producerId: 77, partitions: [0] } }
  ])
})
