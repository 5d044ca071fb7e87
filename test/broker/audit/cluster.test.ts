// A cluster logs each change once, with the client that has asked for it.
import { test } from 'tap'
import { envelopeOf } from '../../../broker/net/envelopes.ts'
import { askAny } from '../../../clients/operations/mirror/requests.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { encodeRequest } from '../../../protocol/frame.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { envelope } from '../../../protocol/messages/envelope.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import type { Api, RequestDraft } from '../../../protocol/schema.ts'
import { shows } from '../../harness/shows.ts'
import { Bucket, Site, TIERED } from '../features/backup/fixture.ts'
import { Pair } from '../features/mirror/fixture.ts'
import { securedCluster } from '../permissions/fixture.ts'
import { samplesOf } from '../permissions/samples.ts'
import { aclOf, addAcls, createResources, EVERY_ACL } from '../permissions/users.ts'
import { changesOf } from './lines.ts'

const creation = (name: string) => ({ topics: [{ name, numPartitions: 1, replicationFactor: 3 }], timeoutMs: 30_000 })
const done = (...lines: object[]) => lines.map(each => ({ ...each, outcome: 'done' }))

test('three brokers with logins', async t => {
  const { nodes, active, admin, alice, onController, onEachBroker } = await securedCluster(t, 3, {
    'delegation.token.secret.key': 'key'
  })
  const admins = await onEachBroker('admin')
  const topicId = await createResources(admins, 'present')
  const taken = changesOf(nodes)
  const nodeId = (active.nodeId % 3) + 1
  const bob = { principal: 'User:bob', clientHost: '192.0.2.7' }

  await t.test('no request without permissions is logged', async t => {
    const connections = { broker: await onEachBroker('alice'), controller: [await onController('alice')] }
    for (const { api, listeners, versions, request } of samplesOf('present', topicId)) {
      for (const each of listeners.flatMap(listener => connections[listener]))
        for (const version of versions) await each.send(api, version, request(version) as RequestDraft<Api>)
    }
    t.strictSame(taken(), [])
  })

  await t.test('each way to the controller gives one line', async t => {
    await addAcls(admin, [aclOf('ALL TOPIC', '*', { principal: 'User:*' })])
    await alice.send(createTopics, 7, creation('forwarded'))
    await alice.send(metadata, 8, { topics: [{ name: 'auto' }], allowAutoTopicCreation: true })
    await (await onController('alice')).send(createTopics, 7, creation('direct'))
    const frame = Buffer.concat(encodeRequest(createTopics, 7, 1, 'tool', creation('of-kafka'))).subarray(4)
    await (await onController('admin')).send(envelope, 0, envelopeOf(frame, bob))
    const proxy = (await onEachBroker('admin'))[0]!
    await proxy.send(envelope, 0, envelopeOf(Buffer.alloc(0), bob))
    await proxy.send(createTopics, 7, creation('of-console'))
    await admin.send(deleteAcls, 3, { filters: [EVERY_ACL, EVERY_ACL] })
    await admin.send(deleteAcls, 3, { filters: [EVERY_ACL] })
    const acl = {
      name: 'TOPIC:LITERAL:*',
      principal: 'User:admin',
      details: { principal: 'User:*', operation: 'ALL', permission: 'ALLOW' }
    }
    shows(
      t,
      taken(),
      done(
        { action: 'create', ...acl },
        { name: 'forwarded', principal: 'User:alice', nodeId },
        { name: 'auto', principal: 'User:alice', nodeId },
        { name: 'direct', principal: 'User:alice', nodeId: active.nodeId },
        { name: 'of-kafka', principal: 'User:bob', address: bob.clientHost, client: 'tool' },
        { name: 'of-console', principal: 'User:bob', address: bob.clientHost, via: { principal: 'User:admin' } },
        { action: 'delete', ...acl }
      )
    )
  })

  await t.test('a request that fails because of its first attempt has an unknown outcome', async t => {
    const { controller } = active
    const create = controller.createTopics.bind(controller)
    controller.createTopics = async (...all) => {
      controller.createTopics = create
      await create(...all)
      throw new MoldauError('ERR_NOT_CONTROLLER', 'the leadership was lost')
    }
    await admin.send(createTopics, 7, creation('twice'))
    shows(t, taken(), [{ name: 'twice', outcome: 'unknown', why: 'TOPIC_ALREADY_EXISTS' }])
  })

  await t.test('replicas and leaders', async t => {
    const replicas = [...active.metadata.image.topicsByName.get('direct')!.partitions[0]!.replicas].reverse()
    await admin.send(alterPartitionReassignments, 0, { topics: [{ name: 'direct', partitions: [{ replicas }] }] })
    await admin.send(electLeaders, 2, { topicPartitions: [{ topic: 'direct', partitions: [0] }] })
    shows(
      t,
      taken(),
      done(
        { action: 'reassign', details: { replicas: { 0: replicas } } },
        { action: 'elect-leaders', details: { partitions: [0] } }
      )
    )
  })

  await t.test('users and tokens, without their secrets', async t => {
    const user = { name: 'carol', mechanism: 1 }
    const upsertions = [{ ...user, iterations: 4096, salt: Buffer.alloc(16, 1), saltedPassword: Buffer.alloc(32, 1) }]
    await admin.send(alterUserScramCredentials, 0, { upsertions })
    await admin.send(alterUserScramCredentials, 0, { deletions: [user] })
    const { hmac, tokenId, expiryTimestampMs } = await alice.send(createDelegationToken, 2, { maxLifetimeMs: -1 })
    const renewed = await alice.send(renewDelegationToken, 2, { hmac, renewPeriodMs: 600_000 })
    const expired = await alice.send(expireDelegationToken, 2, { hmac, expiryTimePeriodMs: -1 })
    t.strictSame(
      taken().map(each => [each.action, each.name, each.details]),
      [
        ['set-password', 'carol', { mechanisms: ['SCRAM-SHA-256'] }],
        ['delete-password', 'carol', { mechanisms: ['SCRAM-SHA-256'] }],
        ['create', tokenId, { owner: 'User:alice', expiresMs: expiryTimestampMs, renewers: [] }],
        ['renew', tokenId, { owner: 'User:alice', expiresMs: renewed.expiryTimestampMs }],
        ['expire', tokenId, { owner: 'User:alice', expiresMs: expired.expiryTimestampMs }]
      ]
    )
  })

  await t.test('only the coordinator logs the change of a group', async t => {
    const request = { groupId: 'queue', topics: [{ topicName: 'present', partitions: [{ startOffset: 1 }] }] }
    for (const each of admins) {
      await each.send(alterShareGroupOffsets, 0, request)
      await each.send(deleteShareGroupOffsets, 0, request)
      await each.send(deleteGroups, 2, { groupsNames: ['present'] })
    }
    shows(
      t,
      taken(),
      done(
        { action: 'set-offsets', details: { offsets: { 0: 1 } } },
        { action: 'delete-offsets', name: 'queue' },
        { action: 'delete', name: 'present' }
      )
    )
  })
})

test('the changes of a mirror, without its client properties', async t => {
  const pair = await Pair.start(t)
  const taken = changesOf(pair.target.all)
  await pair.create({}, { 'ssl.key.password': 'SECRET' })
  await pair.refreshed()
  await t.rejects(pair.create({ topics: 'other' }), /exists already/)
  await pair.update({ isPaused: true })
  await askAny(pair.target.remote, { action: 'delete', name: 'm', deletesTopics: true })
  const lines = taken()
  shows(
    t,
    lines,
    done(
      { action: 'create', name: 'm', details: { set: { topics: '*' } } },
      { action: 'update', details: { set: { isPaused: true } } },
      { action: 'delete' }
    )
  )
  t.notMatch(JSON.stringify(lines), /SECRET/)
})

test('the steps of a restore', async t => {
  const bucket = new Bucket()
  const old = await Site.start(t, bucket)
  await old.create('orders', TIERED)
  await old.write('orders', 'a=1')
  await old.backedUp()
  await old.lose()
  const site = await Site.start(t, new Bucket())
  const taken = changesOf(site.all)
  await site.restore(bucket)
  shows(
    t,
    taken().filter(each => each.outcome !== 'started'),
    done({ action: 'restore-topics', name: bucket.url }, { action: 'finish-restore' })
  )
})
