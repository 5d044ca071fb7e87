// moldau apply: a first run, a dry and a real run with a changed file, and files that are refused.
import { writeFileSync } from 'node:fs'
import { test } from 'tap'
import { planBrokers } from '../../../clients/operations/apply/nodes.ts'
import { runPlan } from '../../../clients/operations/apply/plan.ts'
import { type Declared, stepsOf } from '../../../clients/operations/apply/steps.ts'
import { planTopics } from '../../../clients/operations/apply/topics.ts'
import { parseWanted } from '../../../clients/operations/apply/wanted.ts'
import { aclText, addAcls, listAcls } from '../../../clients/operations/requests/acls.ts'
import { ALL_BROKERS, alterSettings, ofTopic, settingsOf } from '../../../clients/operations/requests/configs.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { listUsers, setPassword } from '../../../clients/operations/requests/users.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from './command-process.ts'

const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}

test('a cluster follows the file, and keeps what the file has never listed', async t => {
  const { broker, remote } = await brokerWith(t, { other: 1 }, { settings })
  const file = `${temporaryDirectory({ password: 'secret\r\n' })}/cluster.json`
  const apply = (wanted: object, ...flags: string[]) => {
    writeFileSync(file, `\ufeff${JSON.stringify(wanted, null, 2).replaceAll('\n', '\r\n')}`)
    return run(broker, ['apply', file, ...flags])
  }
  const user = (name: string) => ({ name, passwordFile: 'password' })
  const reads = (name: string, ...topics: string[]) => ({ user: name, operations: ['read'], topics })
  await setPassword(remote, 'manual', 'secret')
  const right = { operation: 'READ', resourceType: 'TOPIC', patternType: 'LITERAL', resourceName: 'other' } as const
  await addAcls(remote, [{ ...right, principal: 'User:manual', permission: 'ALLOW', host: '*' }])

  const first = await apply({
    topics: [
      { name: 'a', partitions: 2, settings: { 'retention.ms': '7d', 'segment.bytes': 2_000_000 } },
      { name: 'b' }
    ],
    users: [user('kept'), user('gone')],
    acls: [reads('kept', 'a', 'b'), reads('CN=gone,O=x', 'a')]
  })
  shows(t, first, { code: 0, err: '' })
  await alterSettings(remote, ofTopic('a'), [{ name: 'retention.bytes', value: '5' }], [])
  const changed = {
    brokers: [1],
    voters: [1],
    topics: [
      { name: 'a', partitions: 3, settings: { 'retention.ms': '1d', 'segment.bytes': null } },
      { name: 'c', partitions: 2 }
    ],
    users: [user('kept'), user('new')],
    acls: [reads('kept', 'a'), { ...reads('kept', 'a'), deny: true, hosts: ['::1'] }]
  }
  const state = () =>
    Promise.all([
      topicsOf(remote, null),
      settingsOf(remote, [ofTopic('a'), ALL_BROKERS]),
      listUsers(remote),
      listAcls(remote)
    ])
  const before = await state()
  const lines = [
    'would add: DENY User:kept to READ on topic a from 0:0:0:0:0:0:0:1',
    'would remove: ALLOW User:CN=gone,O=x to READ on topic a',
    'would remove: ALLOW User:kept to READ on topic b',
    'would delete the user gone',
    'would set the password of kept',
    'would create the user new',
    'would change topic a: retention.ms from 604800000 to 86400000',
    'would change topic a: segment.bytes from 2000000 to the default',
    'would change topic a: from 2 to 3 partitions',
    'would create topic c: 2 partitions, default replicas',
    'dry run: nothing was changed'
  ]
  shows(t, await apply(changed, '--dry-run'), { code: 0, err: '', out: `${lines.join('\n')}\n` })
  t.strictSame(await state(), before)

  shows(t, await apply(changed), { code: 0, err: '' })
  t.strictSame(
    (await topicsOf(remote, ['a', 'b', 'other'])).map(each => each.partitions.length),
    [3, 1, 1]
  )
  const [own = []] = await settingsOf(remote, [ofTopic('a')])
  t.strictSame(
    own.filter(each => each.isSetHere).map(each => `${each.name}=${each.value}`),
    ['retention.bytes=5', 'retention.ms=86400000']
  )
  t.strictSame(
    (await listUsers(remote)).map(each => each.name),
    ['kept', 'manual', 'new']
  )
  t.strictSame((await listAcls(remote)).map(aclText), [
    'ALLOW User:kept to READ on topic a',
    'DENY User:kept to READ on topic a from 0:0:0:0:0:0:0:1',
    'ALLOW User:manual to READ on topic other'
  ])

  await t.rejects(planTopics(remote, [{ name: 'a', partitions: 1 }]), /cannot go down to 1$/)
  await t.rejects(planBrokers(remote, [2]), /broker 1 is not listed but has replicas/)
  t.equal(await runPlan(await planBrokers(remote, [1, 2]), t.fail), 'broker 2 is not running')
  shows(t, await apply({ acls: [reads('kept', 'a*')] }), { code: 1, err: /cluster.json: \/acls\/0: 'a\*' would be/ })
  t.equal((await listAcls(remote)).length, 3, 'a wrong list removes nothing')
})

async function runAll(remote: Remote, lists: Partial<Declared>, dryRun: boolean): Promise<void> {
  for (const plan of stepsOf({ acls: undefined, logins: undefined, ...lists })) {
    await runPlan(await plan(remote), () => {}, { dryRun })
  }
}

test('a dry run fails as the real run does', async t => {
  const open = { ...settings, 'super.users': '', 'allow.everyone.if.no.acl.found': 'true' }
  const { remote } = await brokerWith(t, { a: 1 }, { settings: open })
  const own = {
    principal: 'User:ANONYMOUS',
    host: '*',
    resourceType: 'CLUSTER',
    patternType: 'LITERAL',
    resourceName: 'kafka-cluster'
  } as const
  const all = { ...own, permission: 'ALLOW', operation: 'ALL' } as const
  await addAcls(remote, [all, { ...own, permission: 'DENY', operation: 'ALTER' }])
  const failures: [Partial<Declared>, RegExp][] = [
    [{ topics: [{ name: 'b', replicas: 2 }], brokers: [1] }, /INVALID_REPLICATION_FACTOR/],
    [{ topics: [{ name: 'b', settings: { retention: 1 } }] }, /INVALID_CONFIG/],
    [{ topics: [{ name: 'a', settings: { 'retention.ms': 'long' } }] }, /INVALID_CONFIG/],
    [{ voters: [1, 2] }, /node 2 does not fetch the metadata/],
    [{ logins: [{ name: 'u', password: 'p' }] }, /user u: this user lacks the permission ALTER /],
    [{ acls: [all] }, /ACLs: this user lacks the permission ALTER /]
  ]
  for (const [lists, message] of failures) {
    for (const dryRun of [true, false]) await t.rejects(runAll(remote, lists, dryRun), message)
  }
})

test('a listed broker that was drained takes replicas again', async t => {
  const { remote } = await brokerWith(t, {})
  const broker = { type: 'broker', name: '1' } as const
  await alterSettings(remote, broker, [{ name: 'cordoned.log.dirs', value: '*' }], [])
  const topics = [{ name: 'a', replicas: 1 }]
  await t.rejects(runAll(remote, { topics }, true), /INVALID_REPLICATION_FACTOR/)
  await runAll(remote, { brokers: [1], topics }, true)
  shows(t, await settingsOf(remote, [broker], ['cordoned.log.dirs']), [[{ isSetHere: true }]])
  await runAll(remote, { brokers: [1], topics }, false)
  shows(t, await settingsOf(remote, [broker], ['cordoned.log.dirs']), [[{ isSetHere: false }]])
})

test('a wrong file is refused with the place of the mistake', async t => {
  const refuses = (text: string, message: RegExp) => t.throws(() => parseWanted(text, 'f'), message)
  refuses('topics:', /^f: it is not JSON/)
  refuses('hunter2', /^f: it is not JSON(?!.*hunter)/)
  refuses('{"users": [{"password": hunter2}]}', /^f: it is not JSON(?!.*hunter)/)
  refuses('{"topics": [{"name": "a.b"}, {"name": "a_b"}]}', /a_b collides with a.b$/)
  refuses('{"topics": [{"name": "a b"}]}', /^f: \/topics\/0: /)
  refuses('{"topic": []}', /^f: the file .*: topic$/)
  refuses('{"acls": [{"user": "a", "denny": true}]}', /^f: \/acls\/0 .*: denny$/)
  refuses('{"acls": [{"user": "a", "hosts": []}]}', /^f: \/acls\/0\/hosts /)
  refuses('{"topics": [{"name": "a", "partitions": 0}]}', /^f: \/topics\/0\/partitions /)
  refuses('{"topics": [{"name": "a"}, {"name": "a"}]}', /^f: a is listed twice$/)
})

test('a file can have comments', async t => {
  const text = '// Users\r\n{"users": [/* one */ {"name": "a", "passwordFile": "//host/*a*/"}]} // end'
  t.strictSame(parseWanted(text, 'f'), { users: [{ name: 'a', passwordFile: '//host/*a*/' }] })
})
