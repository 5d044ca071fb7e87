// An undelete gives nobody records that they could not read.
import { test } from 'tap'
import { newReader } from '../../../../broker/features/undelete/new-readers.ts'
import type { Connection } from '../../../../clients/connection.ts'
import { type Acl, AclPattern } from '../../../../protocol/acls.ts'
import type { UndeleteAnswers } from '../../../../protocol/calls/undelete.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../../protocol/messages/delete-topics.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import { shows } from '../../../harness/shows.ts'
import { securedCluster } from '../../permissions/fixture.ts'
import { aclOf, DENY, errorsIn, setAcls } from '../../permissions/users.ts'

async function ask(user: Connection, action: keyof UndeleteAnswers, more = {}): Promise<string> {
  const response = await user.send(describeCluster, 2, { undeleteRequest: [{ action, name: 'secret', ...more }] })
  const [answer] = response.undeleteResponse
  return answer ? answer.message || answer.report.toString() : errorsIn(response).join()
}

test('neither another name nor a later ACL opens a deleted topic', async t => {
  const { admin, alice } = await securedCluster(t, 3)
  await admin.send(createTopics, 7, {
    topics: [{ name: 'secret', numPartitions: 1, replicationFactor: 3 }],
    timeoutMs: 30_000
  })
  await admin.send(deleteTopics, 5, { topicNames: ['secret'], timeoutMs: 30_000 })
  t.equal(await ask(alice, 'list'), '[]')
  shows(t, JSON.parse(await ask(admin, 'list')), [{ name: 'secret', deletedBy: { principal: 'User:admin' } }])
  const manages = [aclOf('CREATE TOPIC'), aclOf('DELETE TOPIC')]
  await setAcls(admin, [...manages, aclOf('READ TOPIC', 'mine')])
  t.equal(await ask(alice, 'undelete', { newName: 'mine' }), 'TOPIC_AUTHORIZATION_FAILED')
  t.match(await ask(admin, 'undelete', { newName: 'mine' }), /could not read.*User:alice on the topic 'mine'/)
  await setAcls(admin, [...manages, aclOf('READ TOPIC', 'secret')])
  t.match(await ask(alice, 'undelete'), /was deleted \(to see who, you need Describe on the cluster\);/)
  t.equal(await ask(alice, 'undelete', { allowsNewReaders: true }), 'CLUSTER_AUTHORIZATION_FAILED')
  shows(t, JSON.parse(await ask(admin, 'undelete', { allowsNewReaders: true })), { name: 'secret', notes: [] })
})

test('keeping expired records needs no permission to alter settings', async t => {
  const { admin, alice } = await securedCluster(t, 1)
  const topics = [{ name: 'secret', numPartitions: 1, replicationFactor: 1 }]
  await admin.send(createTopics, 7, { topics, timeoutMs: 30_000 })
  await setAcls(admin, [aclOf('CREATE TOPIC'), aclOf('DELETE TOPIC')])
  await admin.send(deleteTopics, 5, { topicNames: ['secret'], timeoutMs: 30_000 })
  shows(t, JSON.parse(await ask(alice, 'undelete', { keepsExpired: true })), { name: 'secret' })
})

test('a replacement needs permissions on both names, and its temporary name opens nothing', async t => {
  const { admin, alice } = await securedCluster(t, 1)
  const manages = (name: string) => (['CREATE', 'DELETE', 'READ'] as const).map(each => aclOf(`${each} TOPIC`, name))
  for (const name of ['secret', 'secret.moldau-staged']) {
    await setAcls(admin, manages(name))
    for (const action of ['inspect', 'claim', 'save', 'pause', 'replace'] as const)
      t.equal(await ask(alice, action), 'TOPIC_AUTHORIZATION_FAILED', `${action} with rights on ${name}`)
  }
  t.match(await ask(admin, 'inspect'), /admit readers who cannot read secret/)
  const ofBob = aclOf('READ TOPIC', 'secret.', { principal: 'User:bob', patternType: AclPattern.PREFIXED })
  await setAcls(admin, [...manages('*'), ofBob])
  t.match(await ask(admin, 'inspect'), "(User:bob, through the ACL for User:bob on the topic prefix 'secret.')")
  t.match(await ask(alice, 'inspect'), /^(?!.*(bob|prefix)).*admit readers/)
  const denial = aclOf('READ TOPIC', 'secret.moldau-staged', { ...DENY, principal: 'User:bob' })
  await setAcls(admin, [...manages('*'), ofBob, denial])
  shows(t, JSON.parse(await ask(alice, 'inspect')), { present: null })
  t.match(await ask(alice, 'pause', { details: Buffer.from('{"runId":7}') }), /invalid/)
  t.equal(await ask(alice, 'facts'), 'CLUSTER_AUTHORIZATION_FAILED')
})

test('denials, addresses and names without ACLs count', async t => {
  const read = (more: Partial<Acl> = {}): Acl => aclOf('READ TOPIC', '*', more)
  const found = (before: Acl[], after: Acl[], allowsIfNoAcl = false) =>
    newReader({ name: 'a', acls: before }, { name: 'b', acls: after }, 'User:admin', allowsIfNoAcl)?.principal ?? null
  const everybody = read({ principal: 'User:*' })
  t.equal(found([everybody], [read()]), null)
  t.equal(found([], [read({ principal: 'User:admin' })]), null)
  t.equal(found([everybody, read(DENY)], [everybody]), 'User:alice')
  t.equal(found([read({ host: '10.0.0.0/8' })], [read({ host: '10.0.0.1' })]), null)
  t.equal(found([read({ host: '10.0.0.0/24' })], [read({ host: '10.0.0.0/8' })]), 'User:alice')
  t.equal(found([read()], [], true), 'User:*')
  t.equal(found([read()], []), null)
})
