// Which changes of its stores a running listener accepts.
import { rmSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { securityPieces } from '../../../broker/metrics/security.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { ListenerTls } from '../../../broker/security/tls/listener-tls.ts'
import { type Issued, issue } from '../../../clients/operations/secure/authority.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import {
  AUTHORITY,
  CLIENT_ONLY,
  LOOPBACK,
  type Made,
  makeCertificate,
  SERVER_ONLY,
  trustOf,
  withChain
} from './certificates/make-certificate.ts'
import {
  assignments,
  authority,
  connectWith,
  keyStoreOf,
  linesOf,
  ofBroker,
  type Settings,
  secureWorld,
  TRUST,
  userOf
} from './login-fixture.ts'

const BROKER = 4
const authorityOf = (name: string): Made => makeCertificate(name, { extensions: [AUTHORITY] })
const root = authorityOf('root')
const otherRoot = authorityOf('other root')
const nodeOf = (issuer: Made, ...more: Buffer[]): Made =>
  makeCertificate('node', { issuer, extensions: [LOOPBACK, ...more] })
const storesOf = (own: Issued, ...trusted: Issued[]): Settings => ({ ...keyStoreOf(own), ...trustOf(...trusted) })

const FOR_CLIENTS = { listeners: 'PLAINTEXT://127.0.0.1:1,SSL://127.0.0.1:2', 'ssl.client.auth': 'required' }
const BETWEEN_NODES = { ...FOR_CLIENTS, 'inter.broker.listener.name': 'SSL' }
const TO_CONTROLLERS = {
  'node.id': '1',
  'process.roles': 'broker',
  'controller.listener.names': 'SSL',
  'controller.quorum.voters': '9@127.0.0.1:9'
}

/** Returns why the listener SSL refuses the change, or 'accepted'. */
async function outcomeOf(before: Settings, change: Settings, isInCluster = true): Promise<string> {
  const configOf = (settings: Settings) => loadConfig({ set: assignments(settings) }).config
  const config = configOf(before)
  const listener = config.listeners.find(each => each.name === 'SSL') ?? config.outgoingListener!
  const files = { readFile: async () => null }
  const tls = await ListenerTls.open(listener, { config, files, clock: systemClock, isInCluster: () => isInCluster })
  return await tls.check(configOf({ ...before, ...change })).then(
    () => 'accepted',
    (error: Error) => error.message
  )
}

test('a new certificate must work in each role that the listener gives it', async t => {
  const asServer = /does not work for a server.*serverAuth/
  const asClient = /does not work for a client.*clientAuth/
  const cases: [Settings, ofServerOnly: RegExp, ofClientOnly: RegExp][] = [
    [BETWEEN_NODES, asClient, asServer],
    [{ ...BETWEEN_NODES, 'ssl.client.auth': 'requested' }, asClient, asServer],
    [{ ...BETWEEN_NODES, 'ssl.enabled.protocols': 'TLSv1.2' }, asClient, asServer],
    [{ ...BETWEEN_NODES, 'ssl.client.auth': 'none' }, /^accepted/, asServer],
    [FOR_CLIENTS, /^accepted/, asServer],
    [TO_CONTROLLERS, asClient, /^accepted/],
    [{ ...TO_CONTROLLERS, 'ssl.client.auth': 'none' }, /^accepted/, /^accepted/]
  ]
  for (const [listener, ofServerOnly, ofClientOnly] of cases) {
    const before = { ...listener, ...storesOf(nodeOf(root), root) }
    t.equal(await outcomeOf(before, keyStoreOf(nodeOf(root))), 'accepted')
    t.match(await outcomeOf(before, keyStoreOf(nodeOf(root, SERVER_ONLY))), ofServerOnly)
    t.match(await outcomeOf(before, keyStoreOf(nodeOf(root, CLIENT_ONLY))), ofClientOnly)
  }
})

test('between nodes, a new authority must be in the trust store before its certificates are used', async t => {
  for (const newRoot of [otherRoot, authorityOf(root.name)]) {
    const present = nodeOf(root)
    const moved = nodeOf(newRoot)
    const steps = [
      storesOf(present, root),
      storesOf(present, root, newRoot),
      storesOf(moved, root, newRoot),
      storesOf(moved, newRoot)
    ]
    for (const [from, before] of steps.entries()) {
      const outcomes = await Promise.all(steps.map(after => outcomeOf({ ...BETWEEN_NODES, ...before }, after)))
      t.strictSame(
        outcomes.map(each => each === 'accepted'),
        steps.map((_, to) => Math.abs(to - from) <= 1)
      )
    }
  }
})

test('between nodes, a change is refused if a handshake or the checks after it would fail', async t => {
  const before = { ...BETWEEN_NODES, ...storesOf(nodeOf(root), root) }
  const [middle, expired] = [90, -1].map(days =>
    makeCertificate('middle', { issuer: root, extensions: [AUTHORITY], days })
  ) as [Made, Made]
  const renamed = keyStoreOf(makeCertificate('other', { issuer: root, extensions: [LOOPBACK] }))
  const mayRename = { 'ssl.allow.dn.changes': 'true' }
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const cases: [present: Settings, change: Settings, RegExp][] = [
    [{}, keyStoreOf(withChain(nodeOf(middle), middle)), /^accepted/],
    [{}, keyStoreOf(nodeOf(middle)), /could not connect.*the whole chain/],
    [{}, keyStoreOf(withChain(nodeOf(expired), expired)), /has expired/],
    [{}, { 'ssl.cipher.suites': 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256' }, /ssl.cipher.suites must suit its key/],
    [{ 'ssl.enabled.protocols': 'TLSv1.2' }, { 'ssl.enabled.protocols': 'TLSv1.3' }, /could not connect/],
    [{ ...keyStoreOf(nodeOf(root, SERVER_ONLY)), 'ssl.client.auth': 'none' }, BETWEEN_NODES, /for a client/],
    [mayRename, renamed, /^accepted/],
    [{ ...mayRename, 'ssl.principal.mapping.rules': 'RULE:^CN=node$/node/' }, renamed, /no rule/],
    [{ ...mayRename, 'authorizer.class.name': authorizer, 'super.users': 'User:CN=node' }, renamed, /super.users/]
  ]
  for (const [present, change, outcome] of cases) t.match(await outcomeOf({ ...before, ...present }, change), outcome)
})

test('a certificate may lose a name only if that is allowed, and if no node uses the name', async t => {
  const before = { ...BETWEEN_NODES, ...storesOf(ofBroker, authority) }
  const allowed = { ...before, 'ssl.allow.san.changes': 'true' }
  const only = async (host: string) => keyStoreOf(await issue(authority, { subject: 'CN=broker', hosts: [host] }))
  t.match(await outcomeOf(before, await only('127.0.0.1')), /lacks the name DNS:localhost/)
  t.equal(await outcomeOf(allowed, await only('127.0.0.1')), 'accepted')
  t.match(await outcomeOf(allowed, await only('localhost')), /lacks the name 127.0.0.1, under which the other nodes/)
})

test('what does not work with the present stores is not required of the new stores', async t => {
  const expired = makeCertificate('node', { issuer: root, extensions: [LOOPBACK], days: -1 })
  for (const before of [storesOf(expired, root), storesOf(nodeOf(root), otherRoot)]) {
    t.equal(await outcomeOf({ ...BETWEEN_NODES, ...before }, keyStoreOf(nodeOf(root))), 'accepted')
    t.equal(await outcomeOf({ ...BETWEEN_NODES, ...before }, trustOf(root, otherRoot)), 'accepted')
  }
  t.equal(await outcomeOf({ ...TO_CONTROLLERS, ...trustOf(root) }, keyStoreOf(nodeOf(root))), 'accepted')
})

test('a single node may change its authority in one step, as long as it can connect to itself', async t => {
  const before = { ...BETWEEN_NODES, ...storesOf(nodeOf(root), root) }
  t.equal(await outcomeOf(before, storesOf(nodeOf(otherRoot), otherRoot), false), 'accepted')
  t.match(await outcomeOf(before, keyStoreOf(nodeOf(root, SERVER_ONLY)), false), /could not connect to itself/)
})

test('a refused file or request is logged and counted, and the broker and its console keep the old stores', async t => {
  const directory = temporaryDirectory()
  const save = (name: string, { key, certificate }: Issued): string => {
    writeFileSync(`${directory}/${name}`, key + certificate)
    return `${directory}/${name}`
  }
  const world = await secureWorld(t, 'SSL', {
    'inter.broker.listener.name': 'SECURE',
    'ssl.client.auth': 'required',
    'ssl.keystore.location': save('a.pem', nodeOf(root)),
    ...trustOf(root)
  })
  world.clock.nowMs = Date.now
  const { services } = world.broker
  const metrics = async () => {
    await services.security.refresh()
    return [...securityPieces(services, undefined)].join('').match(/^moldau_security_.*/gm)
  }
  const expected = (refused: number, count: number) => [
    `moldau_security_change_refused{listener="SECURE"} ${refused}`,
    `moldau_security_refusals_total{listener="SECURE"} ${count}`
  ]
  const unfit = save('b.pem', nodeOf(root, SERVER_ONLY))
  t.equal(await world.set(BROKER, '1', 'listener.name.secure.ssl.keystore.location', unfit), ErrorCode.INVALID_REQUEST)
  t.strictSame(await metrics(), expected(0, 1))
  save('a.pem', nodeOf(root, SERVER_ONLY))
  t.strictSame([await metrics(), await metrics()], [expected(1, 2), expected(1, 2)])
  t.equal(linesOf(world, 'security-change-refused').length, 2)
  t.equal(await userOf(connectWith(world, Object.fromEntries(services.security.interBrokerProperties()))), 'CN=node')
  save('a.pem', nodeOf(root))
  t.strictSame(await metrics(), expected(0, 2))
  t.equal(linesOf(world, 'certificates-replaced').length, 1)
})

test('keys behind a config provider are read again, also if AlterConfigs has set the placeholder', async t => {
  const directory = temporaryDirectory()
  const save = (name: string, { key, certificate }: Issued) => writeFileSync(`${directory}/${name}`, key + certificate)
  const placeholder = (name: string): string => `$\{dir:${directory}:${name}}`
  const first = nodeOf(root)
  const second = nodeOf(root)
  const third = nodeOf(root)
  const fourth = nodeOf(root)
  save('a', first)
  const world = await secureWorld(t, 'SSL', {
    'config.providers': 'dir',
    'config.providers.dir.class': 'org.apache.kafka.common.config.provider.DirectoryConfigProvider',
    ...keyStoreOf({ key: placeholder('a'), certificate: placeholder('a') })
  })
  world.clock.nowMs = Date.now
  const { security } = world.broker.services
  const inUse = async () => {
    await security.refresh()
    return String(security.tlsOf('SECURE')?.current.chain[0])
  }
  save('a', second)
  t.equal(await inUse(), second.certificate)
  rmSync(`${directory}/a`)
  t.equal(await inUse(), second.certificate)
  shows(t, linesOf(world, 'security-change-refused'), [{ reason: /has no value/ }])

  save('a', second)
  save('b', { ...second, certificate: '' })
  const set = (key: string) => world.set(BROKER, '1', `listener.name.secure.${key}`, placeholder('b'))
  t.equal(await set('ssl.keystore.key'), ErrorCode.NONE)
  await until(() => world.broker.services.config.brokerOverrides.size > 0, 'the dynamic setting')
  for (const next of [third, fourth]) {
    save('a', { ...next, key: '' })
    save('b', { ...next, certificate: '' })
    t.equal(await inUse(), next.certificate)
  }
  t.equal(await set('ssl.truststore.location'), ErrorCode.INVALID_REQUEST)
  t.notMatch(JSON.stringify(world.lines), /PRIVATE KEY/, 'a setting that errors show is not read from a provider')
})

test('a broker warns at its start if no client could use its certificate', async t => {
  const world = await secureWorld(t, 'SSL', { ...keyStoreOf(nodeOf(root, CLIENT_ONLY)), ...TRUST })
  shows(t, linesOf(world, 'settings'), [{ warning: /^listener SECURE: the certificate does not work for a server/ }])
})
