// Outages of three nodes with mutual TLS between them, as an administrator and as a user without permissions see them.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { STANDARD_AUTHORIZER } from '../../../broker/config/settings/security.ts'
import { issue } from '../../../clients/operations/secure/authority.ts'
import { authority, HOSTS, PLAIN_MODULE } from '../../broker/security/login-fixture.ts'
import { RoleNodes } from '../../cluster/role-nodes.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { withSlashes } from '../../systems.ts'
import { allBeginWith, type Viewpoint } from './scene.ts'

const IDS = [1, 2, 3]

test('a node returns with an expired certificate, and then the majority dies', longOnly, async t => {
  const nodes = await RoleNodes.in(temporaryDirectory({ 'ca.pem': authority.certificate }))
  t.teardown(() => nodes.killAll())
  const fileOf = (name: string): string => withSlashes(join(nodes.home, name))
  const trust = ['ssl.truststore.type=PEM', `ssl.truststore.location=${fileOf('ca.pem')}`]
  const certify = async (id: number, days: number): Promise<void> => {
    const { key, certificate } = await issue(authority, { subject: 'CN=node', hosts: HOSTS, days })
    writeFileSync(fileOf(`${id}.pem`), key + certificate)
  }
  for (const id of IDS) {
    await certify(id, 100)
    nodes.configure(
      id,
      'broker,controller',
      [],
      `controller.quorum.voters=${IDS.map(each => `${each}@${nodes.address(each, 'controller')}`)}`,
      'listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:SSL',
      'listener.name.controller.ssl.client.auth=required',
      'ssl.keystore.type=PEM',
      `ssl.keystore.location=${fileOf(`${id}.pem`)}`,
      ...trust,
      'sasl.enabled.mechanisms=PLAIN',
      'sasl.mechanism.inter.broker.protocol=PLAIN',
      `sasl.jaas.config=${PLAIN_MODULE} username="admin" password="secret" user_admin="secret" user_guest="secret";`,
      `authorizer.class.name=${STANDARD_AUTHORIZER}`,
      'super.users=User:admin;User:CN=node',
      'moldau.http.tls.listener=PLAINTEXT',
      `moldau.http.listener=${nodes.address(id, 'http')}`
    )
  }
  await Promise.all(IDS.map(id => nodes.start(id)))
  const as = (user: string): Viewpoint => {
    const login = [
      'security.protocol=SASL_SSL',
      'sasl.mechanism=PLAIN',
      `sasl.username=${user}`,
      'sasl.password=secret'
    ]
    writeFileSync(fileOf(user), [...login, ...trust].join('\n'))
    return {
      bootstrap: nodes.address(1, 'broker'),
      console: `https://${nodes.address(1, 'http')}`,
      flags: ['--config', fileOf(user)],
      login: { auth: `${user}:secret`, ca: authority.certificate }
    }
  }

  await nodes.end(3, 'SIGKILL')
  await certify(3, -1)
  await nodes.start(3, { ready: /certificate-expires/ })
  await allBeginWith(t, as('admin'), /problem the certificate of node 3 has expired.*\n-> replace the certificate/)

  await Promise.all([2, 3].map(id => nodes.end(id, 'SIGKILL')))
  await allBeginWith(t, as('admin'), /problem 2 of 3 voters are down: 2, 3/)
  const guest = await allBeginWith(
    t,
    as('guest'),
    /problem 2 of 3 brokers are down: 2, 3; the cluster has no controller/
  )
  t.notMatch(
    JSON.stringify(guest),
    nodes.address(2, 'controller'),
    'a user without rights learns no controller address'
  )
})
