// Authorities that share a name, cross-signed chains, and weak certificates, on real sockets.
import { once } from 'node:events'
import { type AddressInfo, connect as connectTcp } from 'node:net'
import { Duplex } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { type ConnectionOptions, connect, createServer, type TLSSocket } from 'node:tls'
import { test } from 'tap'
import { Https } from '../../../../broker/http/https.ts'
import { readKeyStore } from '../../../../broker/security/certificates/stores.ts'
import { Connection } from '../../../../clients/connection.ts'
import type { Issued } from '../../../../clients/operations/secure/authority.ts'
import { listen } from '../../../harness/ports.ts'
import { connectWith, keyStoreOf, networkOf, secureWorld, userOf } from '../login-fixture.ts'
import {
  AUTHORITY,
  AUTHORITY_OF_LEAVES,
  CLIENT_ONLY,
  ENCIPHERS_ONLY,
  LOOPBACK,
  type Made,
  makeCertificate,
  ONLY_EXAMPLE_NAMES,
  SERVER_ONLY,
  trustOf,
  UNKNOWN_CRITICAL,
  type Wanted,
  withChain
} from './make-certificate.ts'

const SSL = { 'security.protocol': 'SSL' }
const authorityOf = (name: string, more: Wanted = {}): Made =>
  makeCertificate(name, { extensions: [AUTHORITY], ...more })
const shopOf = (issuer: Made, more: Wanted = {}): Made => makeCertificate('shop', { issuer, ...more })
const serverOf = (issuer: Made, ...more: Buffer[]): Made =>
  makeCertificate('broker', { issuer, extensions: [LOOPBACK, ...more] })

const first = authorityOf('ca')
const second = authorityOf('ca')
const stranger = authorityOf('ca')
const ofVersion1 = makeCertificate('ca')
const expired = authorityOf('ca', { days: -1 })
const ofLeaves = authorityOf('ca', { extensions: [AUTHORITY_OF_LEAVES] })
const limited = authorityOf('ca', { extensions: [AUTHORITY, ONLY_EXAMPLE_NAMES] })
const TRUST = trustOf(first, second, ofVersion1, expired, ofLeaves, limited)

/** A client with an intermediate authority of `root`. */
function shopBelow(root: Made, more: Wanted = {}): Issued {
  const middle = authorityOf('middle', { issuer: root, ...more })
  return withChain(shopOf(middle), middle)
}

/** Clients that OpenSSL refuses even if it tries the right authority. */
const UNFIT: Record<string, Issued> = {
  'an unknown authority': withChain(shopOf(stranger), stranger),
  'an expired authority': shopOf(expired),
  'an expired certificate': shopOf(second, { days: -1 }),
  'a certificate for servers': shopOf(second, { extensions: [SERVER_ONLY] }),
  'a key that may not sign': shopOf(second, { extensions: [ENCIPHERS_ONLY] }),
  'an unknown critical extension': shopOf(second, { extensions: [UNKNOWN_CRITICAL] }),
  'a name outside the constraints': shopOf(limited, { extensions: [LOOPBACK] }),
  'an issuer that is no authority': shopBelow(second, { extensions: [CLIENT_ONLY] }),
  'an issuer of version 1': shopBelow(second, { extensions: [] }),
  'an expired issuer': shopBelow(second, { days: -1 }),
  'an issuer of servers': shopBelow(second, { extensions: [AUTHORITY, SERVER_ONLY] }),
  'a chain that is too long': shopBelow(ofLeaves),
  'an issuer with the right name and a wrong key': withChain(
    shopOf(authorityOf('middle')),
    authorityOf('middle', { issuer: second })
  )
}

/** A client whose handshake reaches the server in many pieces, as over a real network. */
function slowClient(port: number, { key, certificate: cert }: Issued, more: ConnectionOptions = {}): TLSSocket {
  const tcp = connectTcp({ host: '127.0.0.1', port, noDelay: true })
  const socket = new Duplex({
    read() {},
    async write(chunk: Buffer, _, done) {
      for (let at = 0; at < chunk.length; at += 40) {
        tcp.write(chunk.subarray(at, at + 40))
        await setImmediate()
      }
      done()
    }
  })
  tcp.on('data', chunk => socket.push(chunk))
  tcp.on('error', () => {}).on('close', () => socket.push(null))
  socket.on('close', () => tcp.destroy())
  return connect({ socket, key, cert, rejectUnauthorized: false, ...more })
}

for (const version of ['TLSv1.2', 'TLSv1.3']) {
  test(`${version}: all authorities of one name are trusted, and unfit certificates stay refused`, async t => {
    const world = await secureWorld(t, 'SSL', {
      ...keyStoreOf(serverOf(second)),
      ...TRUST,
      'ssl.client.auth': 'required',
      'ssl.enabled.protocols': version
    })
    const userWith = (own: Issued) => userOf(connectWith(world, { ...SSL, ...TRUST, ...keyStoreOf(own) }))
    const fit = [first, second, ofVersion1, ofLeaves].map(issuer => shopOf(issuer))
    for (const own of [...fit, shopBelow(second), withChain(shopOf(second), second)]) {
      t.equal(await userWith(own), 'CN=shop')
    }
    t.equal(await userOf(new Connection(slowClient(world.portOf('SECURE'), shopOf(second)))), 'CN=shop')
    for (const [what, own] of Object.entries(UNFIT)) await t.rejects(userWith(own), what)
  })
}

test('a client with authorities of one name sends nothing to a server that it refuses', async t => {
  const network = await networkOf({ ...SSL, ...TRUST })
  const outcomeWith = async ({ key, certificate }: Issued, maxVersion: 'TLSv1.2' | 'TLSv1.3'): Promise<string> => {
    let received = ''
    const server = createServer({ key, cert: certificate, maxVersion }, socket =>
      socket
        .on('error', () => {})
        .on('data', chunk => {
          received += chunk
          socket.end()
        })
    )
    await listen(server)
    const stream = network.connect('127.0.0.1', (server.address() as AddressInfo).port)
    stream.write('secret')
    stream.resume()
    await new Promise<void>(resolve => stream.on('error', () => {}).on('close', resolve))
    await once(server.close(), 'close')
    return received
  }
  const servers = [serverOf(second), serverOf(stranger), serverOf(second, CLIENT_ONLY), shopOf(second), shopOf(first)]
  for (const version of ['TLSv1.2', 'TLSv1.3'] as const) {
    t.strictSame(await Promise.all(servers.map(each => outcomeWith(each, version))), ['secret', '', '', '', ''])
  }
})

test('the HTTP server accepts the clients of all authorities of one name', async t => {
  const world = await secureWorld(t, 'SSL', { ...keyStoreOf(serverOf(first)), ...TRUST, 'ssl.client.auth': 'required' })
  const https = new Https(world.broker.services.security.tlsOf('SECURE')!, false)
  const server = https.createServer((request, response) => response.end(https.userOf(request)?.principal ?? 'nobody'))
  const port = await listen(server)
  t.teardown(() => server.close().closeAllConnections())
  const users = [first, second, stranger].map(async issuer => {
    const socket = slowClient(port, shopOf(issuer))
    socket.write('GET / HTTP/1.0\r\n\r\n')
    return (await socket.toArray()).join('').split('\r\n').at(-1)
  })
  t.strictSame(await Promise.all(users), ['User:CN=shop', 'User:CN=shop', 'nobody'])
})

test('a cross-signed chain serves the clients of the old root and of the new root, in any stored order', async t => {
  const oldRoot = authorityOf('old root')
  const newRoot = authorityOf('new root', { days: 5000 })
  const cross = authorityOf('new root', { key: newRoot.key, issuer: oldRoot })
  const own = serverOf(newRoot)
  const world = await secureWorld(t, 'SSL', keyStoreOf(withChain(own, newRoot, cross)))
  for (const root of [oldRoot, newRoot]) await t.resolves(userOf(connectWith(world, { ...SSL, ...trustOf(root) })))

  const outdated = authorityOf('new root', { key: newRoot.key, issuer: oldRoot, days: -1 })
  const other = authorityOf('new root', { key: newRoot.key, issuer: first, days: 900 })
  const bytes = Buffer.from(own.key + withChain(own, outdated, cross, other, newRoot, stranger).certificate)
  const { chain } = await readKeyStore({ type: 'PEM', name: 'store', bytes, password: null, keyPassword: null })
  t.strictSame(
    chain,
    [own, cross, other, newRoot].map(each => each.certificate)
  )
})

test('a client certificate that is signed with SHA-1 is refused, whichever authority of one name signed it', async t => {
  const world = await secureWorld(t, 'SSL', { ...keyStoreOf(serverOf(first)), ...TRUST, 'ssl.client.auth': 'required' })
  const userWith = (own: Issued) =>
    userOf(new Connection(slowClient(world.portOf('SECURE'), own, { ciphers: 'DEFAULT@SECLEVEL=0' })))
  t.equal(await userWith(shopOf(second)), 'CN=shop')
  for (const issuer of [first, second]) await t.rejects(userWith(shopOf(issuer, { digest: 'sha1' })))
})
