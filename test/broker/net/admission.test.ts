// Clients cannot use up the connections and the time that nodes and operators need.
import { once } from 'node:events'
import { createServer } from 'node:tls'
import { test } from 'tap'
import { Admission, type Applicant } from '../../../broker/net/admission.ts'
import { FirstBytes } from '../../../broker/net/first-bytes.ts'
import { type ByteStream, nodeNetwork } from '../../../broker/net/network.ts'
import { claimedRole, FORWARDER_CLIENT_ID } from '../../../broker/net/roles.ts'
import { connect } from '../../../clients/connection.ts'
import { DOCTOR_CLIENT_ID } from '../../../protocol/constants.ts'
import { encodeRequest } from '../../../protocol/frame.ts'
import { ping } from '../../../protocol/health.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { listen } from '../../harness/ports.ts'
import { until } from '../../harness/waiting.ts'
import { keyStoreOf, networkOf, ofBroker, PLAIN_MODULE, secureWorld, TRUST } from '../security/login-fixture.ts'
import { frame, open, serve } from './connection-fixture.ts'

const FOLLOWER = 'broker-2-fetcher-1'

/** With 14 descriptors for clients, and a reserve of 2. */
function admissionOf(maxConnections: number) {
  const limits = {
    maxConnections: () => maxConnections,
    maxConnectionsPerIp: (address: string) => (address === 'blocked' ? 0 : 100),
    maxSockets: 16
  }
  const admission = new Admission(limits, { monotonicMs: () => 0 }, { warn() {} })
  const closed: string[] = []
  const add = (name: string, standing: Applicant['standing'] = 'unknown'): Applicant => {
    const applicant = { address: name, listenerName: 'A', standing, close: () => closed.push(name) }
    admission.add(applicant)
    return applicant
  }
  return { admission, closed, add }
}

test('a full reserve closes unknown peers first, and never a node or a client within the limit', async t => {
  const { admission, closed, add } = admissionOf(1)
  const client = add('client')
  add('operator', 'claimed')
  add('silent')
  t.equal(admission.refusingLimit, null)
  add('first node', 'node')
  add('second node', 'node')
  add('late')
  admission.expel(client)
  t.strictSame([closed, admission.refusingLimit], [['silent', 'operator', 'late'], 'max.connections'])
  admission.remove(client)
  t.notOk(admission.isInReserve(add('next client')))
})

test('the sockets that a broker opens for clients leave half of the reserve free, except in a shutdown', async t => {
  const { admission, closed, add } = admissionOf(100)
  t.equal(Array.from({ length: 20 }, () => admission.takeOutgoing()).filter(Boolean).length, 15)
  t.strictSame([admission.isInReserve(add('node', 'node')), closed], [true, []])
  admission.isStopping = true
  t.ok(admission.takeOutgoing())
  for (let count = 0; count < 3; count++) admission.giveOutgoing()
  t.notOk(admission.isInReserve(add('client')))
})

test('an address with a limit of 0 does not enter the reserve', async t => {
  const { closed, add } = admissionOf(0)
  add('blocked', 'claimed')
  t.strictSame(closed, ['blocked'])
})

test('only a few unknown peers in the reserve get a TLS handshake', async t => {
  const { admission, closed, add } = admissionOf(0)
  for (let index = 0; index < 12; index++) {
    const applicant = add(String(index), index < 11 ? 'unknown' : 'claimed')
    admission.limitHandshake(applicant)
    admission.remove(applicant)
  }
  t.strictSame(closed, ['10'])
})

test('only the client ids of nodes claim their role', async t => {
  const roleOf = (isController: boolean) => (clientId: string) =>
    claimedRole(Buffer.concat(encodeRequest(ping, 0, 0, clientId, {})).subarray(4), isController)
  t.strictSame(['probe', '7', FOLLOWER].map(roleOf(false)), ['operator', 'client', 'node'])
  t.strictSame(['quorum-1', 'broker-1-session', 'raft-client-1', '1'].map(roleOf(true)), Array(4).fill('node'))
  t.equal(roleOf(true)('adminclient-1'), 'operator')
})

for (const protocol of ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']) {
  test(`${protocol}: beyond the limit, only nodes and operators with the permission are served`, async t => {
    const world = await secureWorld(t, protocol, {
      ...keyStoreOf(ofBroker),
      'max.connections': '0',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS;User:node',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.secure.plain.sasl.jaas.config': `${PLAIN_MODULE} user_node="secret" user_shop="secret";`
    })
    const isServed = async (clientId: string, user = 'node'): Promise<boolean> => {
      const jaas = `${PLAIN_MODULE} username="${user}" password="secret";`
      const login = { 'sasl.mechanism': 'PLAIN', 'sasl.jaas.config': jaas }
      const network = await networkOf({ ...TRUST, ...login, 'security.protocol': protocol, 'client.id': clientId })
      try {
        const connection = await connect('127.0.0.1', world.portOf('SECURE'), { network, clientId })
        await connection.send(apiVersions, 0, {})
        connection.destroy()
        return true
      } catch {
        return false
      }
    }
    for (const each of [FOLLOWER, 'broker-2-txn-marker-sender', FORWARDER_CLIENT_ID, DOCTOR_CLIENT_ID])
      t.ok(await isServed(each), each)
    for (const each of ['kafkajs', 'moldau', 'broker-2-shop']) t.notOk(await isServed(each), each)
    if (protocol.startsWith('SASL'))
      for (const each of [FOLLOWER, DOCTOR_CLIENT_ID]) t.notOk(await isServed(each, 'shop'))
  })
}

test('a node stops asking for priority if a TLS proxy refuses that', async t => {
  const world = await secureWorld(t, 'SSL', { ...keyStoreOf(ofBroker), ...TRUST })
  const upstream = await open(world.portOf('PLAINTEXT'))
  const proxy = createServer({ key: ofBroker.key, cert: ofBroker.certificate, ALPNProtocols: ['h2'] }, socket =>
    socket.pipe(upstream).pipe(socket)
  )
  t.teardown(() => void proxy.close())
  const port = await listen(proxy)
  const network = world.broker.services.security.networkFor('SECURE')
  const attempt = () => connect('127.0.0.1', port, { network })
  await t.rejects(attempt(), /no application protocol/)
  await (await attempt()).close()
})

test('the requests of a node do not wait behind those of clients', async t => {
  const order: boolean[] = []
  const { listeners, port } = await serve((_, connection) => {
    if (order.push(connection.isOfNode) === 1000) node.write(Buffer.concat(Array(20).fill(request)))
    return null
  })
  const request = Buffer.concat(encodeRequest(apiVersions, 0, 0, FOLLOWER, {}))
  const node = await open(port)
  const clients = await Promise.all(Array.from({ length: 90 }, () => open(port)))
  await until(() => listeners.connections.size === 91, 'all connections')
  node.write(request)
  await until(() => order.length === 1, 'the first request')
  for (const each of clients) each.write(Buffer.concat(Array(100).fill(frame('produce'))))
  await until(() => order.length === 9021, 'all requests')
  t.equal(order.lastIndexOf(true) - order.indexOf(true, 1), 19)
  for (const each of [node, ...clients]) each.destroy()
  await listeners.close()
})

test('a connection that waits for its handshake is closed when its client leaves', async t => {
  let accepted: ByteStream | undefined
  const onStream = (stream: ByteStream): void => {
    accepted = stream
  }
  const listening = await nodeNetwork.listen({ host: '127.0.0.1', port: 0, backlog: 1 }, onStream, () => {})
  t.teardown(() => listening.close())
  const client = await open(listening.port)
  await until(() => accepted, 'the connection')
  const hello = Buffer.from([0x16, 3, 1, 0, 1, 1])
  client.write(hello)
  t.strictSame(await new FirstBytes(accepted!).clientHello(), hello)
  await once(client.end().resume(), 'close')
  t.ok(accepted!.destroyed)
})
