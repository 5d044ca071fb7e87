// OAUTHBEARER logins, with an identity provider on a local port.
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
import { shows } from '../../harness/shows.ts'
import { type TestBroker, until } from '../broker-fixture.ts'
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

test('signing keys can come from a file, and the user name can come from a configured claim', async t => {
  const provider = await identityProvider(t, { nowMs: () => world.clock.nowMs() })
  const key = 'sasl.oauthbearer.jwks.endpoint.url'
  const file = `${t.testdir()}/keys.json`
  writeFileSync(file, await (await fetch(provider.settings[key]!)).text())
  const world: TestBroker = await oauthWorld(t, {
    ...provider.settings,
    [key]: pathToFileURL(file).href,
    'sasl.oauthbearer.sub.claim.name': 'email'
  })
  t.equal(await userWith(world, provider.sign({ sub: '17', email: 'a@example.org' })), 'a@example.org')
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
  const [good, expired] = [await provider.sign({ sub: 'ann' }), await provider.sign({ sub: 'ann', exp: 1 })]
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
