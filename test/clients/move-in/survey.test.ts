// What `moldau move-in` finds out about real nodes. The suite `mixed` of test/interop runs it against Apache Kafka.
import { test } from 'tap'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { VERSION } from '../../../broker/version.ts'
import { survey } from '../../../clients/operations/move-in/survey.ts'
import { alterSettings, ofGroup } from '../../../clients/operations/requests/configs.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { securedCluster } from '../../broker/permissions/fixture.ts'
import { aclOf, addAcls, PASSWORD } from '../../broker/permissions/users.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from '../commands/command-process.ts'

const BACKOFF = { name: 'moldau.share.retry.backoff.ms', value: '5' }

test('a survey says which permissions it lacks, and names no group that the user may not see', async t => {
  const { cluster, admin } = await securedCluster(t)
  await admin.send(createTopics, 7, {
    topics: [{ name: 'a', numPartitions: 1, replicationFactor: 1 }],
    timeoutMs: 30_000
  })
  const resources = [{ resourceType: 32, resourceName: 'jobs', configs: [BACKOFF] }]
  await admin.send(incrementalAlterConfigs, 1, { resources })
  const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="${PASSWORD}";`
  const login = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': 'PLAIN', 'sasl.jaas.config': jaas }
  const network = await clientNetwork(new Map(Object.entries(login)))
  const remote = await Remote.connect({ addresses: [{ host: '127.0.0.1', port: cluster.node(1).port }], network })
  t.teardown(() => remote.close())

  shows(t, await survey(remote, true), { mode: 'kraft', nodes: [], lackingPermissions: ['Describe on the cluster'] })
  await addAcls(admin, [aclOf('DESCRIBE CLUSTER')])
  shows(t, await survey(remote, true), {
    nodes: [{ nodeId: 1, program: 'moldau', version: VERSION, isRunning: true, isActiveController: true }],
    ownFeatures: [/^a group sets moldau\.share/],
    lackingPermissions: ['Describe on all topics']
  })
  await addAcls(admin, [aclOf('DESCRIBE TOPIC'), aclOf('DESCRIBE GROUP')])
  shows(t, await survey(remote, true), {
    ownFeatures: [/^group jobs sets/],
    lackingPermissions: ['DescribeConfigs on all topics']
  })
})

test('the commands print their verdicts, and exit with 1 for an obstacle', longOnly, async t => {
  const { broker, remote } = await brokerWith(t, { a: 1 })
  shows(t, await run(broker, ['move-in', 'check']), {
    code: 0,
    out: /1 +broker, active controller +moldau .*\n\nAll nodes run moldau\.\n$/
  })
  shows(t, await run(broker, ['move-in', 'status', '--back']), { code: 0, out: /one voter[^$]*Node 1 is next/ })
  await alterSettings(remote, ofGroup('jobs'), [BACKOFF], [])
  const { code, out } = await run(broker, ['move-in', 'status', '--back', '--json', '--wait', '1ms'])
  t.equal(code, 1)
  shows(t, JSON.parse(out), { next: 1, isDone: false, obstacles: [{ text: /^group jobs sets/ }] })
})
