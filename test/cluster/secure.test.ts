// Three brokers whose connections to each other use TLS and each SASL mechanism.
import { test } from 'tap'
import { STANDARD_AUTHORIZER } from '../../broker/config/settings/security.ts'
import { systemClock } from '../../broker/runtime/clock.ts'
import { connect } from '../../clients/connection.ts'
import { startCluster } from '../../clients/launch/in-process/cluster.ts'
import { Remote, ResponseError } from '../../clients/operations/requests/remote.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { createDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import {
  identityProvider,
  keyStoreOf,
  networkOf,
  ofBroker,
  PLAIN_MODULE,
  passwordLogin,
  SCRAM_MODULE,
  type Settings,
  TRUST
} from '../broker/security/login-fixture.ts'
import { variant } from '../form.ts'
import { shows } from '../harness/shows.ts'

const ACCOUNT = 'username="service" password="its"'

function settingsFor(protocol: string, mechanism: string): Settings {
  return {
    ...keyStoreOf(ofBroker),
    ...TRUST,
    'listener.security.protocol.map': `PLAINTEXT:${protocol},CONTROLLER:${protocol}`,
    'ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': mechanism,
    'sasl.mechanism.inter.broker.protocol': mechanism,
    'sasl.mechanism.controller.protocol': mechanism,
    'sasl.jaas.config': `${PLAIN_MODULE} ${ACCOUNT} user_service="its"; ${SCRAM_MODULE} ${ACCOUNT};`,
    'moldau.first.users': 'SCRAM-SHA-512=[name=service,password=its]',
    'delegation.token.secret.key': 'secret',
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'super.users': 'User:service;User:CN=broker',
    'min.insync.replicas': '2'
  }
}

for (const [index, [protocol, mechanism]] of (
  [
    ['SSL', 'PLAIN'],
    ['SASL_SSL', 'SCRAM-SHA-512'],
    ['SASL_PLAINTEXT', 'PLAIN'],
    ['SASL_PLAINTEXT', 'OAUTHBEARER']
  ] as const
).entries()) {
  test(
    `${protocol === 'SSL' ? 'mutual TLS' : `${protocol} with ${mechanism}`}: records survive a killed leader and a restart of all nodes`,
    variant(index, 4),
    async t => {
      const settings = { ...settingsFor(protocol, mechanism), ...(await identityProvider(t, systemClock)).settings }
      const cluster = await startCluster({ settings, topics: ['orders:1:3'] })
      const network = await networkOf({ ...settings, 'security.protocol': protocol, 'sasl.mechanism': mechanism })
      const remote = await Remote.connect({
        addresses: cluster.nodes.map(({ port }) => ({ host: '127.0.0.1', port })),
        network
      })
      t.teardown(async () => {
        remote.close()
        await cluster.stop()
      })
      const write = (value: string): Promise<number> =>
        remote.persist(async () => {
          const { leaderId } = (await remote.metadata(['orders'])).topics[0]!.partitions[0]!
          const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.from(value) }] })
          const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
          const { responses } = await remote.to(
            leaderId,
            produce,
            { acks: -1, timeoutMs: 20_000, topicData },
            { upTo: 9 }
          )
          const { errorCode } = responses[0]!.partitionResponses[0]!
          if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, 'orders')
          return leaderId
        })
      await cluster.kill(await write('first'))
      await write('second')
      await Promise.all(cluster.nodes.map(each => each.kill()))
      await Promise.all(cluster.nodes.map(each => cluster.restart(each.nodeId)))
      await write('third')
      t.strictSame(
        new Set((await cluster.records('orders')).map(each => String(each.value))),
        new Set(['first', 'second', 'third'])
      )
    }
  )
}

test('a delegation token is valid on every broker, but cannot be used to create another token', async t => {
  const cluster = await startCluster({ settings: settingsFor('SASL_PLAINTEXT', 'SCRAM-SHA-512') })
  t.teardown(() => cluster.stop())
  const createAt = async (nodeId: number, ...account: [name: string, password: string, more?: string]) => {
    const { port } = cluster.node(nodeId)
    const client = await connect('127.0.0.1', port, {
      network: await networkOf(passwordLogin('SCRAM-SHA-512', ...account))
    })
    return await client.send(createDelegationToken, 3, { ownerPrincipalName: null }).finally(() => client.close())
  }
  const { tokenId, hmac } = await createAt(1, 'service', 'its')
  for (const nodeId of [1, 2, 3]) {
    shows(t, await createAt(nodeId, tokenId, hmac.toString('base64'), 'tokenauth=true'), {
      errorCode: ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,
      principalName: 'service'
    })
  }
})
