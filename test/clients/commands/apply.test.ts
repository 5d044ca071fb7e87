// moldau apply: a first run, a run with a changed file, and files that are refused.
import { writeFileSync } from 'node:fs'
import { test } from 'tap'
import { applyBrokers } from '../../../clients/admin/apply/nodes.ts'
import { applyTopics } from '../../../clients/admin/apply/topics.ts'
import { parseWanted } from '../../../clients/admin/apply/wanted.ts'
import { aclText, addAcls, listAcls } from '../../../clients/remote/acls.ts'
import { alterSettings, ofTopic, settingsOf } from '../../../clients/remote/configs.ts'
import { topicsOf } from '../../../clients/remote/topics.ts'
import { listUsers, setPassword } from '../../../clients/remote/users.ts'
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
  const apply = (wanted: object) => {
    writeFileSync(file, `\ufeff${JSON.stringify(wanted, null, 2).replaceAll('\n', '\r\n')}`)
    return run(broker, ['apply', file])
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
  const second = await apply({
    brokers: [1],
    voters: [1],
    topics: [{ name: 'a', partitions: 3, settings: { 'retention.ms': '1d', 'segment.bytes': null } }],
    users: [user('kept')],
    acls: [reads('kept', 'a'), { ...reads('kept', 'a'), deny: true, hosts: ['::1'] }]
  })
  shows(t, second, { code: 0, err: '' })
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
    ['kept', 'manual']
  )
  t.strictSame((await listAcls(remote)).map(aclText), [
    'ALLOW User:kept to READ on topic a',
    'DENY User:kept to READ on topic a from 0:0:0:0:0:0:0:1',
    'ALLOW User:manual to READ on topic other'
  ])

  await t.rejects(applyTopics(remote, [{ name: 'a', partitions: 1 }], t.fail), /cannot go down to 1$/)
  await t.rejects(applyBrokers(remote, [2], t.fail), /broker 1 is not listed but has replicas/)
  t.equal(await applyBrokers(remote, [1, 2], t.fail), 'broker 2 is not running')
  shows(t, await apply({ acls: [reads('kept', 'a*')] }), { code: 1, err: /cluster.json: \/acls\/0: 'a\*' would be/ })
  t.equal((await listAcls(remote)).length, 3, 'a wrong list removes nothing')
})

test('a listed broker that was drained takes replicas again', async t => {
  const { remote } = await brokerWith(t, {})
  const broker = { type: 'broker', name: '1' } as const
  await alterSettings(remote, broker, [{ name: 'cordoned.log.dirs', value: '*' }], [])
  t.equal(await applyBrokers(remote, [1], () => {}), null)
  shows(t, await settingsOf(remote, [broker], ['cordoned.log.dirs']), [[{ isSetHere: false }]])
})

test('a wrong file is refused with the place of the mistake', async t => {
  const refuses = (text: string, message: RegExp) => t.throws(() => parseWanted(text, 'f'), message)
  refuses('topics:', /^f: it is not JSON/)
  refuses('{"topic": []}', /^f: the file .*: topic$/)
  refuses('{"acls": [{"user": "a", "denny": true}]}', /^f: \/acls\/0 .*: denny$/)
  refuses('{"acls": [{"user": "a", "hosts": []}]}', /^f: \/acls\/0\/hosts /)
  refuses('{"topics": [{"name": "a", "partitions": 0}]}', /^f: \/topics\/0\/partitions /)
  refuses('{"topics": [{"name": "a"}, {"name": "a"}]}', /^f: a is listed twice$/)
})
