// OAUTHBEARER logins, with an identity provider on a local port.
import { generateKeyPairSync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { SignJWT, UnsecuredJWT } from 'jose'
import { type Test, test } from 'tap'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { securedNetwork } from '../../../broker/security/client-network.ts'
import { UNKNOWN_KEY_MS } from '../../../broker/security/oauth/key-set.ts'
import { UNSECURED_VALIDATOR } from '../../../broker/security/oauth/validation.ts'
import { oauthClient } from '../../../broker/security/sasl/oauthbearer.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { withSlashes } from '../../systems.ts'
import type { TestBroker } from '../broker-fixture.ts'
import { AUTHORITY, LOOPBACK, makeCertificate } from './certificates/make-certificate.ts'
import {
  connectWith,
  identityProvider,
  linesOf,
  networkOf,
  type Settings,
  secureWorld,
  userOf
} from './login-fixture.ts'

const CLIENT = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': 'OAUTHBEARER' }
const REFUSED = { code: 'ERR_AUTHENTICATION', message: /invalid_token/ }

function oauthWorld(t: Test, settings: Settings): Promise<TestBroker> {
  return secureWorld(t, 'SASL_PLAINTEXT', { 'sasl.enabled.mechanisms': 'OAUTHBEARER', ...settings })
}

async function withProvider(t: Test, settings: Settings = {}, isDown = false) {
  const provider = await identityProvider(t, { nowMs: () => world.clock.nowMs() })
  provider.state.isDown = isDown
  const world: TestBroker = await oauthWorld(t, { ...provider.settings, ...settings })
  return { provider, world }
}

function userWith(world: TestBroker, token: string | Promise<string>): Promise<string> {
  const credentials = () => ({
    mechanism: 'OAUTHBEARER',
    client: oauthClient(async () => token, new Map([['trace', '1']]))
  })
  return userOf(world.connect('SECURE', securedNetwork(nodeNetwork, { tls: null, credentials }, world.clock)))
}

test('a token needs a valid signature, issuer, audience, time and subject', async t => {
  const { provider, world } = await withProvider(t)
  const nowS = Math.floor(world.clock.nowMs() / 1000)
  const claims = { sub: 'alice', iss: 'provider', aud: 'kafka', exp: nowS + 60 }
  t.equal(await userWith(world, provider.sign({ ...claims, nbf: nowS + 29 })), 'alice')
  for (const wrong of [
    { iss: 'x' },
    { aud: 'x' },
    { exp: nowS - 31 },
    { exp: undefined },
    { nbf: nowS + 31 },
    { sub: '' }
  ]) {
    await t.rejects(
      userWith(world, provider.sign({ ...claims, ...wrong } as typeof claims)),
      REFUSED,
      JSON.stringify(wrong)
    )
  }
  const forged = [
    (await identityProvider(t, world.clock)).sign(claims),
    new UnsecuredJWT(claims).encode(),
    new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid: '1' }).sign(Buffer.alloc(32)),
    'not.a.token'
  ]
  for (const token of forged) await t.rejects(userWith(world, token), REFUSED)
  t.equal(provider.state.keyRequests, 1)
})

test('signing keys are refetched at a limited rate, and cached keys are used while the provider is down', async t => {
  const { provider, world } = await withProvider(t, { 'sasl.oauthbearer.jwks.endpoint.refresh.ms': '6000' })
  const logIn = () => userWith(world, provider.sign({ sub: 'alice' }))
  await logIn()
  await provider.replaceKey()
  t.equal(await logIn(), 'alice')
  await provider.replaceKey()
  await t.rejects(logIn(), REFUSED)
  t.equal(provider.state.keyRequests, 2)
  world.clock.advance(UNKNOWN_KEY_MS)
  t.equal(await logIn(), 'alice')
  provider.state.isDown = true
  world.clock.advance(6000)
  await until(() => linesOf(world, 'oauth-keys-unavailable').length === 1, 'the failed refresh')
  t.equal(await logIn(), 'alice')
})

test('a broker starts while the identity provider is down, and refuses logins until signing keys arrive', async t => {
  const { provider, world } = await withProvider(t, {}, true)
  await t.rejects(userWith(world, provider.sign({ sub: 'alice' })), { code: 'ERR_DISCONNECTED' })
  provider.state.isDown = false
  world.clock.advance(100)
  t.equal(await userWith(world, provider.sign({ sub: 'alice' })), 'alice')
})

test("a client's connections share one token, and log in with a new token before the old token expires", async t => {
  const { provider, world } = await withProvider(t)
  const network = await networkOf({ ...CLIENT, ...provider.settings }, world.clock)
  const clients = await Promise.all([1, 2].map(() => world.connect('SECURE', network)))
  t.equal(provider.state.tokenRequests, 1)
  world.clock.advance(590_000)
  t.strictSame(await Promise.all(clients.map(userOf)), ['service', 'service'])
  t.equal(provider.state.tokenRequests, 2)
  const wrong = { ...CLIENT, ...provider.settings, 'sasl.oauthbearer.client.credentials.client.secret': 'wrong' }
  await t.rejects(connectWith(world, wrong), { code: 'ERR_AUTHENTICATION', message: /HTTP status 401/ })
})

test('a client secret is sent in the form that the provider accepts, and a refusal quotes its reason', async t => {
  const { provider, world } = await withProvider(t)
  const forms = { plain: 'a+b/c d%', encoded: 'a%2Bb%2Fc+d%25' }
  const settings = { ...CLIENT, ...provider.settings, 'sasl.oauthbearer.client.credentials.client.secret': forms.plain }
  const choosing = (choice: string) => connectWith(world, { ...settings, 'sasl.oauthbearer.header.urlencode': choice })
  const refused = { message: /HTTP status 401 \(invalid_client: The secret is wrong\.\S+Try another\.\)$/ }

  provider.state.secret = forms.encoded
  const network = await networkOf(settings, world.clock)
  t.equal(await userOf(world.connect('SECURE', network)), 'service')
  t.equal(provider.state.tokenRequests, 2)
  world.clock.advance(590_000)
  t.equal(await userOf(world.connect('SECURE', network)), 'service')
  t.equal(provider.state.tokenRequests, 3, 'a renewal begins with the accepted form')
  await t.rejects(choosing('false'), refused)

  provider.state.secret = forms.plain
  t.equal(await userOf(connectWith(world, settings)), 'service')
  await t.rejects(choosing('true'), refused)
  await t.rejects(choosing('yes'), { code: 'ERR_CONFIG', message: /must be true or false/ })
})

test('signing keys can come from a file, and the user name can come from a configured claim', async t => {
  const provider = await identityProvider(t, { nowMs: () => world.clock.nowMs() })
  const key = 'sasl.oauthbearer.jwks.endpoint.url'
  const file = `${temporaryDirectory()}/keys.json`
  writeFileSync(file, await (await fetch(provider.settings[key]!)).text())
  const world: TestBroker = await oauthWorld(t, {
    ...provider.settings,
    [key]: pathToFileURL(file).href,
    'sasl.oauthbearer.sub.claim.name': 'email'
  })
  t.equal(await userWith(world, provider.sign({ sub: '17', email: 'a@example.org' })), 'a@example.org')
})

test('a token that expired within the clock skew gets a session for the rest of the skew', async t => {
  const { provider, world } = await withProvider(t)
  const client = await world.connect('SECURE')
  const exp = Math.floor(world.clock.nowMs() / 1000) - 10
  const authBytes = Buffer.from(`n,,\x01auth=Bearer ${await provider.sign({ sub: 'ann', exp })}\x01\x01`)
  await client.send(saslHandshake, 1, { mechanism: 'OAUTHBEARER' })
  const { sessionLifetimeMs } = await client.send(saslAuthenticate, 1, { authBytes })
  t.equal(sessionLifetimeMs, (exp + 30) * 1000 - world.clock.nowMs())
  world.clock.advance(sessionLifetimeMs - 1)
  t.equal(await userOf(client), 'ann')
  world.clock.advance(1)
  await t.rejects(userOf(client))
})

test('a key set may repeat ids and have unusual fields; keys for other purposes verify nothing', async t => {
  const newKey = () => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
  const key = newKey()
  const other = newKey()
  const unknown = newKey()
  const { d, ...jwk } = key.export({ format: 'jwk' })
  const fit = {
    twice: {},
    shared: {},
    operations: { key_ops: ['sign', 'verify'] },
    empty: { key_ops: [], use: null, alg: '', x5c: null },
    padded: { x: Buffer.from(jwk.x!, 'base64url').toString('base64') },
    private: { d },
    family: { alg: 'EC' },
    7: { kid: 7 }
  }
  const unfit = { enc: { use: 'enc' }, wraps: { key_ops: ['wrapKey'] }, longer: { alg: 'ES384' }, broken: { x: '' } }
  const keys = [
    null,
    'text',
    { kty: 'new' },
    { kty: 'oct', k: 'AAAA' },
    { ...other.export({ format: 'jwk' }), kid: 'shared' },
    { ...jwk, kid: 'twice' },
    ...Object.entries({ ...fit, ...unfit }).map(([kid, fields]) => ({ ...jwk, kid, ...fields }))
  ]
  const directory = temporaryDirectory({ keys: Buffer.from(`\ufeff${JSON.stringify({ keys })}`, 'utf16le') })
  const world = await oauthWorld(t, {
    'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(`${directory}/keys`).href,
    'sasl.oauthbearer.expected.audience': 'kafka',
    'sasl.oauthbearer.allow.unverified.issuer': 'true'
  })
  const logIn = (kid: string | undefined, signer = key, aud = 'kafka') => {
    const claims = { sub: 'ann', aud, exp: world.clock.nowMs() / 1000 + 60 }
    return userWith(world, new SignJWT(claims).setProtectedHeader({ alg: 'ES256', ...(kid && { kid }) }).sign(signer))
  }
  for (const kid of [...Object.keys(fit), undefined]) t.equal(await logIn(kid), 'ann', kid ?? 'no id')
  t.equal(await logIn('shared', other), 'ann')
  for (const kid of Object.keys(unfit)) await t.rejects(logIn(kid), REFUSED, kid)
  await t.rejects(logIn('shared', unknown), REFUSED)
  await t.rejects(logIn('shared', key, 'other audience'), REFUSED)
})

test("the ssl. options of the JAAS entry apply to the provider's keys and tokens", async t => {
  const issuer = makeCertificate('company', { extensions: [AUTHORITY] })
  const own = makeCertificate('provider', { issuer, extensions: [LOOPBACK] })
  const client = makeCertificate('a', { issuer })
  const directory = temporaryDirectory({ trust: issuer.certificate, own: client.key + client.certificate })
  const tls = { key: own.key, cert: own.certificate, ca: issuer.certificate, requestCert: true }
  const provider = await identityProvider(t, { nowMs: () => world.clock.nowMs() }, tls)
  const jaas = (trust: string) => {
    const stores = `ssl.keystore.location="${directory}/own" ssl.truststore.location="${trust && `${directory}/${trust}`}"`
    return `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ${withSlashes(stores)};`
  }
  const start = (trust: string) =>
    oauthWorld(t, { ...provider.settings, 'listener.name.secure.oauthbearer.sasl.jaas.config': jaas(trust) })
  const world: TestBroker = await start('trust')
  const logIn = (entry: string) => connectWith(world, { ...CLIENT, ...provider.settings, 'sasl.jaas.config': entry })
  t.equal(await userOf(logIn(jaas('trust'))), 'service')
  for (const entry of [jaas(''), 'M required;']) {
    await t.rejects(logIn(entry), { message: /the option ssl.truststore.location of the JAAS entry/ })
  }
  t.equal(provider.state.tokenRequests, 1)
  await t.rejects(start('absent'), { code: 'ERR_CONFIG', message: /in the JAAS entry, ssl.truststore.location=/ })
})

test('a key set without a usable key causes a warning', async t => {
  const directory = temporaryDirectory({ keys: JSON.stringify({ keys: [{ kty: 'rsa' }] }) })
  const { world } = await withProvider(t, {
    'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(`${directory}/keys`).href
  })
  shows(t, linesOf(world, 'oauth-keys-unavailable')[0], { reason: /has no public key for signatures/ })
})

test('a redirect of the provider is not followed, and the error says so', async t => {
  const { provider, world } = await withProvider(t)
  const key = 'sasl.oauthbearer.token.endpoint.url'
  const moved = { ...CLIENT, ...provider.settings, [key]: provider.settings[key]!.replace('/token', '/moved') }
  await t.rejects(connectWith(world, moved), { message: /HTTP status 307; redirects are not followed/ })
  t.equal(provider.state.tokenRequests, 1)
})

test('unsigned tokens are accepted if the validator for unsigned tokens is configured', async t => {
  const world = await oauthWorld(t, {
    'listener.name.secure.oauthbearer.sasl.server.callback.handler.class': UNSECURED_VALIDATOR
  })
  const jaas = 'OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="alice";'
  t.equal(await userOf(connectWith(world, { ...CLIENT, 'sasl.jaas.config': jaas })), 'alice')
  await t.rejects(userWith(world, new UnsecuredJWT({ sub: 'alice', exp: 1 }).encode()), REFUSED)
})

test('a client that overlooks the refusal of its token learns of it from its next request', async t => {
  const { provider, world } = await withProvider(t)
  const good = await provider.sign({ sub: 'ann' })
  const expired = await provider.sign({ sub: 'ann', exp: 1 })
  for (const tokens of [[expired], [good, expired]]) {
    const client = await world.connect('SECURE')
    for (const token of tokens) {
      await client.send(saslHandshake, 1, { mechanism: 'OAUTHBEARER' })
      await client.send(saslAuthenticate, 1, { authBytes: Buffer.from(`n,,\x01auth=Bearer ${token}\x01\x01`) })
    }
    const { topics, brokers } = await world.metadata(['orders'], client)
    t.strictSame(
      topics.map(each => [each.name, each.errorCode]),
      [['orders', ErrorCode.ILLEGAL_SASL_STATE]]
    )
    t.strictSame(brokers, [])
    await client.closed
  }
  shows(t, linesOf(world, 'authentication-failed'), { length: 1, 0: { reason: /invalid token/ } })
})
