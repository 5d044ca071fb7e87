// moldau cluster can-roll-back on one broker. The suite `upgrade` has queues, stopped nodes and mixed versions.
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { addAcls } from '../../../clients/operations/requests/acls.ts'
import { alterSettings, ofTopic } from '../../../clients/operations/requests/configs.ts'
import { checkRollback } from '../../../clients/operations/rollback-check.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from './command-process.ts'

const PROTECTED = [{ name: 'moldau.deletion.protection', value: 'true' }]

test('the printed commands make a rollback to 0.3.0 safe', async t => {
  const settings = { 'moldau.remote.store': pathToFileURL(temporaryDirectory()).href }
  const { broker, remote } = await brokerWith(t, { orders: 1, old: 1 }, { settings })
  const moldau = (line: string) => run(broker, line.split(' '))
  await alterSettings(remote, ofTopic('orders'), PROTECTED, [])
  await moldau('topic delete old --yes')
  t.equal((await moldau('cluster can-roll-back 0.4.0')).code, 0)
  const { code, out } = await moldau('cluster can-roll-back 0.3.0')
  t.equal(code, 1)
  const commands = [...(out.toString().match(/(?<=^ +moldau ).*/gm) ?? [])]
  shows(t, commands, [
    'store backup',
    'config set broker moldau.remote.backup.interval.ms=-1',
    /^topic purge old --id=/,
    'config delete topic:orders moldau.deletion.protection'
  ])
  for (const each of commands) t.equal((await moldau(each)).code, 0, each)
  shows(t, JSON.parse((await moldau('cluster can-roll-back 0.3.0 -o json')).out.toString()), { isSafe: true })
  t.match(
    (await moldau('cluster can-roll-back 0.2.0')).out.toString(),
    /^blocker .* started with moldau.remote.store /m
  )
  t.match((await moldau('cluster can-roll-back 0.1.0')).out.toString(), /^blocker +metadata.version is/m)
  t.not((await moldau('cluster can-roll-back 0.9.0')).code, 0)
})

test('what the user may not see is neither named nor safe', async t => {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
  const { remote } = await brokerWith(t, { secret: 1 }, { settings })
  await alterSettings(remote, ofTopic('secret'), PROTECTED, [])
  const rule = { patternType: 'LITERAL', host: '*', principal: 'User:*', permission: 'ALLOW' } as const
  await addAcls(remote, [{ ...rule, resourceType: 'TOPIC', resourceName: 'secret', operation: 'CREATE' }])
  const report = await checkRollback(remote, '0.3.0')
  t.equal(report.isSafe, false)
  t.notMatch(JSON.stringify(report), /secret/)
  await addAcls(remote, [
    { ...rule, resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'CLUSTER_ACTION' }
  ])
  shows(t, await checkRollback(remote, '0.4.0'), { isSafe: false, findings: [{ text: /needs Describe/ }] })
})
