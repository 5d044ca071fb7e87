// TLS listeners on real sockets: certificates of both sides, their replacement, and clients that misbehave.
// Runs alone: it measures the memory of the process.

import { randomBytes } from 'node:crypto'
import dns from 'node:dns'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import { test } from 'tap'
import { HANDSHAKE_MS, HANDSHAKES_MAX, Handshakes } from '../../../broker/net/handshakes.ts'
import { POLL_MS } from '../../../broker/security/security.ts'
import { Connection } from '../../../clients/connection.ts'
import { createAuthority, type Issued, issue } from '../../../clients/operations/secure/authority.ts'
import { LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { listen } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import type { TestBroker } from '../broker-fixture.ts'
import { AUTHORITY, LOOPBACK, makeCertificate, rsaKey } from '../security/certificates/make-certificate.ts'
import {
  authority,
  connectWith,
  HOSTS,
  keyStoreOf,
  linesOf,
  networkOf,
  ofBroker,
  secureWorld,
  TRUST,
  userOf
} from '../security/login-fixture.ts'
import { closed, open } from './connection-fixture.ts'

const SERVER = { ...keyStoreOf(ofBroker), ...TRUST }
const CLIENT = { 'security.protocol': 'SSL', ...TRUST }
const BROKER = 4
const otherAuthority = await createAuthority('test authority')
const alice = await issue(authority, { subject: 'CN=Alice,OU=sales', hosts: [] })

async function tlsSocket(world: TestBroker, options: ConnectionOptions = {}): Promise<TLSSocket> {
  const socket = connect({ host: '127.0.0.1', port: world.portOf('SECURE'), ca: authority.certificate, ...options })
  await once(socket, 'secureConnect')
  return socket
}

async function shownCertificate(world: TestBroker): Promise<string | undefined> {
  const socket = await tlsSocket(world)
  const shown = socket.getPeerX509Certificate()?.toString()
  socket.destroy()
  return shown
}

function produceOf(value: Buffer, acks: number) {
  const records = buildBatch({ records: [{ timestamp: 1, key: null, value }] })
  return { acks, timeoutMs: 10_000, topicData: [{ name: 'orders', partitionData: [{ index: 0, records }] }] }
}

test('large records pass through TLS unchanged, and requests sent just before a close are not lost', async t => {
  const world = await secureWorld(t, 'SSL', SERVER)
  await world.create('orders')
  const client = await connectWith(world, CLIENT)
  const values = Array.from({ length: 12 }, () => randomBytes(900_000))
  await Promise.all(values.map(value => client.send(produce, 9, produceOf(value, -1))))
  const topics = [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 30 }] }]
  const { responses } = await client.send(fetch, 12, { maxBytes: 1 << 30, topics })
  const fetched = Buffer.concat([responses[0]!.partitions[0]!.records!].flat())
  t.ok(values.every(value => fetched.includes(value)))
  for (let count = 0; count < 2000; count++) client.sendOneWay(produce, 9, produceOf(Buffer.from('x'), 0))
  await client.close()
  await until(async () => (await world.offset('orders', LATEST)) === 2012, 'all records with acks=0')
  t.equal(await userOf(connectWith(world, CLIENT)), 'ANONYMOUS')
})

test('a client reaches the second address of a name if the first one refuses, and checks the certificate', async t => {
  const world = await secureWorld(t, 'SSL', SERVER)
  const addresses = [
    { address: '::1', family: 6 },
    { address: '127.0.0.1', family: 4 }
  ]
  const lookup = (_: string, __: object, done: (error: null, found: object) => void) =>
    setImmediate(done, null, addresses)
  t.capture(dns, 'lookup', lookup)
  const userAt = async (host: string, settings: Record<string, string> = CLIENT): Promise<string> => {
    const stream = (await networkOf(settings, world.clock)).connect(host, world.portOf('SECURE'))
    t.teardown(() => void stream.destroy())
    return await userOf(new Connection(stream, { clientId: 'test' }))
  }
  t.equal(await userAt('localhost'), 'ANONYMOUS')
  await t.rejects(userAt('another.test'))
  await t.rejects(userAt('localhost', { ...CLIENT, 'ssl.truststore.certificates': otherAuthority.certificate }))
})

test('the broker stops reading from a throttled TLS connection, and loses none of its requests', async t => {
  const world = await secureWorld(t, 'SSL', SERVER)
  await world.create('orders')
  const setQuota = async (remove: boolean) => {
    const entries = [
      {
        entity: [{ entityType: 'client-id', entityName: 'greedy' }],
        ops: [{ key: 'producer_byte_rate', value: 1000, remove }]
      }
    ]
    await (await world.client()).send(alterClientQuotas, 1, { entries })
  }
  await setQuota(false)
  const client = new Connection(await tlsSocket(world), { clientId: 'greedy' })
  const responses = Array.from({ length: 100 }, () => client.send(produce, 9, produceOf(Buffer.alloc(500_000), 1)))
  t.ok((await responses[0]!).throttleTimeMs > 0)
  for (let turn = 0; turn < 300; turn++) await world.metadata([])
  t.ok(client.unsentBytes > 0)
  await setQuota(true)
  await Promise.all(responses)
  t.equal(await world.offset('orders', LATEST), 100)
  await client.close()
})

for (const clientAuth of ['required', 'requested']) {
  for (const version of ['TLSv1.2', 'TLSv1.3']) {
    test(`ssl.client.auth=${clientAuth} with ${version}: only a valid certificate authenticates a user`, async t => {
      const world = await secureWorld(t, 'SSL', {
        ...SERVER,
        'listener.name.secure.ssl.client.auth': clientAuth,
        'ssl.enabled.protocols': version,
        'ssl.principal.mapping.rules': 'RULE:^CN=(.*),OU=sales$/$1/L'
      })
      const userWith = (issued: Issued) => userOf(connectWith(world, { ...CLIENT, ...keyStoreOf(issued) }))
      t.equal(await userWith(alice), 'alice')
      await t.rejects(userWith(await issue(otherAuthority, { subject: 'CN=Alice,OU=sales', hosts: [] })))
      await t.rejects(userWith(await issue(authority, { subject: 'CN=Alice,OU=sales', hosts: [], days: -1 })))
      await t.rejects(userWith(await issue(authority, { subject: 'CN=without a rule', hosts: [] })))
      if (clientAuth === 'required') await t.rejects(connectWith(world, CLIENT), { code: 'ERR_AUTHENTICATION' })
      else t.equal(await userOf(connectWith(world, CLIENT)), 'ANONYMOUS')
      shows(t, linesOf(world, 'authentication-failed'), { length: 1, 0: { reason: /certificate is not trusted/ } })

      const first = connect({
        port: world.portOf('SECURE'),
        host: '127.0.0.1',
        ca: authority.certificate,
        key: alice.key,
        cert: alice.certificate
      })
      const [session] = await once(first.resume(), 'session')
      const resumed = await tlsSocket(world, { session })
      t.equal(await userOf(new Connection(resumed)), 'alice', 'a resumed session keeps its user')
      for (const each of [first, resumed]) each.destroy()
    })
  }
}

test("a client checks the authority and the host name of the broker's certificate", async t => {
  const world = await secureWorld(
    t,
    'SSL',
    keyStoreOf(await issue(authority, { subject: 'CN=b', hosts: ['elsewhere'] }))
  )
  const anyHost = { ...CLIENT, 'ssl.endpoint.identification.algorithm': '' }
  await t.rejects(connectWith(world, CLIENT), { code: 'ERR_AUTHENTICATION', message: /127.0.0.1 is not in the cert/ })
  await t.rejects(connectWith(world, { ...anyHost, 'ssl.truststore.certificates': otherAuthority.certificate }), {
    code: 'ERR_AUTHENTICATION',
    message: /ssl.truststore.location/
  })
  await t.resolves(connectWith(world, anyHost))
})

test("ssl.cipher.suites takes Java's suite names; a TLS version without a listed suite is disabled", async t => {
  const suites =
    'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256,TLS_RSA_WITH_AES_256_GCM_SHA384'
  const world = await secureWorld(t, 'SSL', { ...SERVER, 'ssl.cipher.suites': suites })
  const socket = await tlsSocket(world)
  t.equal(socket.getCipher().standardName, suites.split(',')[0])
  socket.destroy()
  await t.rejects(tlsSocket(world, { minVersion: 'TLSv1.3' }))
})

test('a listed DHE suite is served; obsolete and unknown suites are left out with a warning', async t => {
  const issuer = makeCertificate('root', { extensions: [AUTHORITY] })
  const own = makeCertificate('broker', { issuer, key: rsaKey(2048), extensions: [LOOPBACK] })
  const served = ['TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384', 'TLS_DHE_RSA_WITH_AES_256_GCM_SHA384']
  const leftOut = [
    'SSL_RSA_WITH_3DES_EDE_CBC_SHA',
    'TLS_RSA_WITH_NULL_SHA256',
    'TLS_DH_anon_WITH_AES_128_CBC_SHA',
    'ALL'
  ]
  const world = await secureWorld(t, 'SSL', { ...keyStoreOf(own), 'ssl.cipher.suites': [...leftOut, ...served].join() })
  for (const [index, ciphers] of ['ALL', 'DHE'].entries()) {
    const socket = await tlsSocket(world, { ca: issuer.certificate, ciphers })
    t.equal(socket.getCipher().standardName, served[index])
    socket.destroy()
  }
  const warning = `listener SECURE: ssl.cipher.suites: ${leftOut.join(', ')} are not available; the other suites are used`
  shows(t, linesOf(world, 'settings'), [{ warning }])
})

test('TLS on a plaintext port, or plaintext on a TLS port, is logged once a minute with a suggested fix', async t => {
  const world = await secureWorld(t, 'SSL', SERVER)
  const tryBoth = async (): Promise<void> => {
    await t.rejects(userOf(world.connect('SECURE')))
    await t.rejects(world.connect('PLAINTEXT', await networkOf(CLIENT)))
    await world.metadata([])
  }
  for (let round = 0; round < 3; round++) await tryBoth()
  shows(t, linesOf(world, 'wrong-security-protocol'), {
    length: 2,
    0: { listener: 'SECURE', address: '127.0.0.1', advice: /security.protocol=SSL/ },
    1: { listener: 'PLAINTEXT', advice: /security.protocol=PLAINTEXT/ }
  })
  world.clock.advance(60_000)
  await tryBoth()
  t.equal(linesOf(world, 'wrong-security-protocol').length, 4)
})

test('the certificate is reloaded after a file change or AlterConfigs; a bad certificate is refused', async t => {
  const directory = temporaryDirectory()
  const save = (name: string, { key, certificate }: Issued): string => {
    writeFileSync(`${directory}/${name}`, key + certificate)
    return `${directory}/${name}`
  }
  const renewed = (days = 100, subject = 'CN=broker') => issue(authority, { subject, hosts: HOSTS, days })
  const world = await secureWorld(t, 'SSL', {
    'ssl.keystore.location': save('a.pem', ofBroker),
    'ssl.keystore.type': 'PEM'
  })
  // Certificates are valid from the real current time, so the broker's clock must show that time.
  world.clock.nowMs = Date.now
  const earlier = await connectWith(world, CLIENT)
  const poll = async (event: string): Promise<void> => {
    world.clock.advance(POLL_MS)
    await until(() => linesOf(world, event).length > 0, event)
    await world.broker.services.security.refresh()
  }
  const second = await renewed(29)
  const third = await renewed()
  save('a.pem', { ...ofBroker, key: second.key })
  await poll('security-change-refused')
  t.equal(await shownCertificate(world), ofBroker.certificate)
  t.strictSame([linesOf(world, 'security-change-refused').length, linesOf(world, 'certificate-expires').length], [1, 0])
  save('a.pem', second)
  await poll('certificates-replaced')
  t.equal(await shownCertificate(world), second.certificate)
  shows(t, linesOf(world, 'certificate-expires'), { length: 1, 0: { subject: 'CN=broker', daysLeft: 28 } })

  const change = (path: string, broker = '1') =>
    world.set(BROKER, broker, 'listener.name.secure.ssl.keystore.location', path)
  for (const path of [
    `${directory}/absent`,
    save('b.pem', await renewed(-1)),
    save('c.pem', await renewed(9, 'CN=x'))
  ]) {
    t.equal(await change(path), ErrorCode.INVALID_REQUEST)
  }
  t.equal(await change(save('d.pem', third), ''), ErrorCode.INVALID_REQUEST, 'a key store belongs to one broker')
  t.equal(await change(`${directory}/d.pem`), ErrorCode.NONE)
  await until(() => linesOf(world, 'certificates-replaced').length === 2, 'the second replacement')
  t.equal(await shownCertificate(world), third.certificate)
  t.equal(await change(save('d.pem', ofBroker)), ErrorCode.NONE)
  t.equal(await shownCertificate(world), ofBroker.certificate, 'the same location is read again')
  await t.resolves(userOf(earlier))
})

test('an invalid TLS record closes an established connection', async t => {
  const world = await secureWorld(t, 'SSL', SERVER)
  const upstream = await open(world.portOf('SECURE'))
  const relay = createServer(client =>
    client
      .on('error', () => {})
      .pipe(upstream)
      .pipe(client)
  )
  await listen(relay)
  const socket = await tlsSocket(world, { port: (relay.address() as { port: number }).port })
  await userOf(new Connection(socket))
  upstream
    .unpipe()
    .resume()
    .write(Buffer.concat([Buffer.from([0x17, 3, 3, 0, 40]), Buffer.alloc(40)]))
  await t.resolves(closed(upstream))
  socket.destroy()
  relay.close()
})

test('during 1,000 silent, slow and aborted handshakes, other clients are served and memory is bounded', async t => {
  const world = await secureWorld(t, 'SSL', SERVER)
  const recorder = createServer()
  await listen(recorder)
  connect({ host: '127.0.0.1', port: (recorder.address() as { port: number }).port }).on('error', () => {})
  const [recorded] = (await once(recorder, 'connection')) as [Socket]
  const [hello] = (await once(recorded, 'data')) as [Buffer]
  recorded.destroy()
  recorder.close()
  const endless = Buffer.concat([Buffer.from([0x16, 3, 1, 0x40, 0, 1, 1, 0xff, 0xff]), Buffer.alloc(0x4000 - 4)])
  const rssBefore = process.memoryUsage.rss()
  const ends: Promise<void>[] = []
  for (let index = 0; index < 1000; index++) {
    const socket = (await open(world.portOf('SECURE'))).on('error', () => {}).resume()
    ends.push(closed(socket))
    socket.write([Buffer.alloc(0), hello.subarray(0, 20), hello, endless][index % 4]!)
    if (index % 7 === 0) socket.resetAndDestroy()
  }
  const served = await connectWith(world, CLIENT)
  t.ok(process.memoryUsage.rss() - rssBefore < 200 * 2 ** 20)
  world.clock.advance(HANDSHAKE_MS)
  await Promise.all(ends)
  t.equal(await userOf(served), 'ANONYMOUS')
  t.equal(linesOf(world, 'authentication-failed').length, 1)
})

test('at the limit of pending handshakes, the oldest handshake of the busiest address is dropped', async t => {
  const handshakes = new Handshakes(new RealTurnsClock())
  const aborted: string[] = []
  handshakes.begin('quiet', () => aborted.push('quiet'))
  handshakes.begin('busy', () => aborted.push('finished'))()
  for (let index = 0; index <= HANDSHAKES_MAX; index++) handshakes.begin('busy', () => aborted.push(`busy ${index}`))
  t.strictSame(aborted, ['busy 0', 'busy 1'])
})
