// The meaning of the flags of `moldau acl`, and the answers of `moldau acl check`.
import { test } from 'tap'
import {
  checkNoPattern,
  collectHosts,
  parsePrincipal,
  permissionsOf
} from '../../../clients/commands/security/acl-flags.ts'
import { type AccessRules, answerFrom } from '../../../clients/operations/access-check.ts'
import { javaHost, type NamedAcl } from '../../../clients/operations/requests/acls.ts'
import { shows } from '../../harness/shows.ts'

const QUESTION = {
  principal: 'User:alice',
  operation: 'WRITE',
  resourceType: 'TOPIC',
  resourceName: 'orders',
  host: null
} as const
const ALLOW: NamedAcl = { ...QUESTION, permission: 'ALLOW', patternType: 'LITERAL', host: '*' }
const NONE: AccessRules = { acls: [], superUsers: '', allowsIfNoAcl: false }

test('--producer grants either the same operations as in kafka-acls, or only the essential Write permission', async t => {
  const flags = { producer: true, topic: ['orders'], transactionalId: ['tx'] }
  const texts = (extent: 'all' | 'essential') =>
    permissionsOf(flags, extent).map(each => `${each.operation} ${each.resourceName}`)
  t.strictSame(texts('all'), ['WRITE orders', 'DESCRIBE orders', 'CREATE orders', 'WRITE tx', 'DESCRIBE tx'])
  t.strictSame(texts('essential'), ['WRITE orders', 'WRITE tx'])
})

test('flags for an ACL that would never apply are refused', async t => {
  t.throws(
    () => permissionsOf({ group: ['g'], operation: ['WRITE'] }, 'all'),
    /for group g, --operation can be all, read/
  )
  t.throws(() => permissionsOf({ group: ['g'], producer: true }, 'all'), /for group g/)
  t.throws(() => checkNoPattern({ ...ALLOW, resourceName: 'orders*' }), /--prefix/)
  t.throws(() => collectHosts('app.test'), /IP address/)
  t.throws(() => parsePrincipal(''), /empty/)
  t.strictSame(['a', 'user:a', 'CN=a:b', 'Group:a'].map(parsePrincipal), ['User:a', 'User:a', 'User:CN=a:b', 'Group:a'])
})

test('moldau acl check names the deciding ACL, and lists what it could not take into account', async t => {
  const deny: NamedAcl = { ...ALLOW, permission: 'DENY', host: '10.0.0.0/8' }
  const rules = { ...NONE, acls: [ALLOW, deny] }
  shows(t, answerFrom(rules, { ...QUESTION, host: '10.1.2.3' }), {
    isAllowed: false,
    acl: deny,
    caveats: { length: 0 }
  })
  shows(t, answerFrom(rules, QUESTION), { isAllowed: true, acl: ALLOW, caveats: [/specific addresses/] })
  t.match(answerFrom({ ...NONE, superUsers: 'User:alice' }, QUESTION).text, /may WRITE .* super.users/)
  t.match(answerFrom({ ...NONE, allowsIfNoAcl: true }, QUESTION).text, /may WRITE .* allow.everyone/)
  const hidden = answerFrom({ acls: [], superUsers: null, allowsIfNoAcl: null }, QUESTION)
  shows(t, hidden, { isAllowed: false, caveats: [/super.users/, /allow.everyone/] })
})

test('CREATE on the cluster allows the creation of any topic, and no other operation', async t => {
  const acl: NamedAcl = { ...ALLOW, operation: 'CREATE', resourceType: 'CLUSTER', resourceName: 'kafka-cluster' }
  shows(t, answerFrom({ ...NONE, acls: [acl] }, { ...QUESTION, operation: 'CREATE' }), { isAllowed: true, acl })
  t.equal(answerFrom({ ...NONE, acls: [acl] }, QUESTION).isAllowed, false)
})

test("an IPv6 host in an ACL is normalised to Java's notation, and other hosts are left unchanged", async t => {
  t.strictSame(['::1', 'FD00::0a0', '10.0.0.1', 'fd00::/8', '*'].map(javaHost), [
    '0:0:0:0:0:0:0:1',
    'fd00:0:0:0:0:0:0:a0',
    '10.0.0.1',
    'fd00::/8',
    '*'
  ])
})
