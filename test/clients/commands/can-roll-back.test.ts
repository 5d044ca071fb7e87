// moldau cluster can-roll-back on one broker. The suite `upgrade` has queues, stopped nodes and mixed versions.
import { test } from 'tap'
import { ADDED_SETTINGS } from '../../../broker/features/rollback/settings.ts'
import { addAcls } from '../../../clients/operations/requests/acls.ts'
import { alterSettings, ofGroup } from '../../../clients/operations/requests/configs.ts'
import { checkRollback } from '../../../clients/operations/rollback-check.ts'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from './command-process.ts'

const ONE_ATTEMPT = [{ name: 'share.delivery.count.limit', value: '1' }]
// The brokers run in this process, and so take the setting for one that the previous release lacks.
ADDED_SETTINGS.add('group share.delivery.count.limit')

test('the printed commands make a rollback safe, and only the previous release is a target', async t => {
  const { broker, remote } = await brokerWith(t, {})
  const moldau = (line: string) => run(broker, line.split(' '))
  await alterSettings(remote, ofGroup('mail'), ONE_ATTEMPT, [])
  const check = `cluster can-roll-back ${PREVIOUS_RELEASE}`
  const { code, out } = await moldau(check)
  t.equal(code, 1)
  const commands = [...(out.toString().match(/(?<=^ +moldau ).*/gm) ?? [])]
  t.strictSame(commands, ['config delete group:mail share.delivery.count.limit'])
  for (const each of commands) t.equal((await moldau(each)).code, 0, each)
  shows(t, JSON.parse((await moldau(`${check} -o json`)).out.toString()), { release: PREVIOUS_RELEASE, isSafe: true })
  t.match((await moldau('cluster can-roll-back 0.7.0')).err, `Allowed choices are ${PREVIOUS_RELEASE}`)
})

test('what the user may not see is neither named nor safe', async t => {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
  const { remote } = await brokerWith(t, {}, { settings })
  await alterSettings(remote, ofGroup('secret'), ONE_ATTEMPT, [])
  const rule = { patternType: 'LITERAL', host: '*', principal: 'User:*', permission: 'ALLOW' } as const
  await addAcls(remote, [{ ...rule, resourceType: 'GROUP', resourceName: 'secret', operation: 'DESCRIBE_CONFIGS' }])
  const report = await checkRollback(remote)
  t.equal(report.isSafe, false)
  t.notMatch(JSON.stringify(report), /secret/)
  await addAcls(remote, [
    { ...rule, resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'CLUSTER_ACTION' }
  ])
  shows(t, await checkRollback(remote), { isSafe: false, findings: [{ text: /needs Describe/ }] })
})
