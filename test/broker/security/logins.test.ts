// SASL logins at one broker: passwords, the order of requests, sessions, users and delegation tokens.
import { randomBytes } from 'node:crypto'
import { type Test, test } from 'tap'
import { STANDARD_AUTHORIZER } from '../../../broker/config/settings/security.ts'
import { HANDLERS } from '../../../broker/handlers/index.ts'
import { HANDSHAKE_MS } from '../../../broker/net/handshakes.ts'
import { actingFor } from '../../../broker/security/client-network.ts'
import type { Connection } from '../../../clients/connection.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { describeDelegationToken } from '../../../protocol/messages/describe-delegation-token.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { saltPassword } from '../../../protocol/scram.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import type { TestBroker } from '../broker-fixture.ts'
import {
  connectWith,
  linesOf,
  networkOf,
  PLAIN_MODULE,
  passwordLogin,
  type Settings,
  secureWorld,
  userOf
} from './login-fixture.ts'

const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']
const PLAIN_JAAS = 'listener.name.secure.plain.sasl.jaas.config'
const ALICE = passwordLogin('PLAIN', 'alice', 'right')
const BOB = passwordLogin('PLAIN', 'bob', 'his')
const REFUSED = { code: 'ERR_AUTHENTICATION' }

function saslWorld(t: Test, settings: Settings = {}): Promise<TestBroker> {
  return secureWorld(t, 'SASL_PLAINTEXT', {
    'sasl.enabled.mechanisms': MECHANISMS.join(),
    [PLAIN_JAAS]: `${PLAIN_MODULE} user_alice="right" user_bob="his" user_carol="hers";`,
    'moldau.first.users': 'SCRAM-SHA-256=[name=alice,password=right]; SCRAM-SHA-512=[name=alice,password=right]',
    ...settings
  })
}

/** Sends both requests without waiting for the first response. */
async function firstStep(client: Connection, mechanism: string, text: string) {
  const handshake = client.send(saslHandshake, 1, { mechanism })
  return (await Promise.all([handshake, client.send(saslAuthenticate, 2, { authBytes: Buffer.from(text) })]))[1]
}

test('each SASL mechanism accepts the right password, and treats a wrong password like an unknown user', async t => {
  const world = await saslWorld(t)
  const { security } = world.broker.services
  for (const mechanism of MECHANISMS) {
    const result = (name: string, password: string) =>
      userOf(connectWith(world, passwordLogin(mechanism, name, password))).catch(error => error.message)
    t.equal(await result('alice', 'right'), 'alice')
    const wrong = await result('alice', 'wrong')
    t.match(wrong, /Authentication failed/)
    t.equal(await result('mallory', 'right'), wrong)
  }
  shows(t, security.logins.get('SECURE'), { succeeded: 3, failed: 6 })
  shows(t, await security.userOfPassword('bob', 'his'), { principal: 'User:bob' })
  t.equal(await security.userOfPassword('mallory', ''), null)
})

test("SCRAM gives an unknown user a constant salt that looks like a real user's salt", async t => {
  const world = await saslWorld(t)
  const saltOf = async (name: string) => {
    const { authBytes } = await firstStep(await world.connect('SECURE'), 'SCRAM-SHA-512', `n,,n=${name},r=abc`)
    return authBytes.toString().replace(/^r=[^,]*,/, '')
  }
  const invented = await saltOf('mallory')
  t.equal(await saltOf('mallory'), invented)
  t.not(await saltOf('trudy'), invented)
  const upsertions = [
    { name: 'alice', mechanism: 1, iterations: 4096, salt: randomBytes(32), saltedPassword: randomBytes(32) }
  ]
  await (await world.client()).send(alterUserScramCredentials, 0, { upsertions })
  t.equal(await saltOf('mallory'), invented, 'it does not depend on the password of another user')
  for (const each of [invented, await saltOf('alice')]) t.match(each, /^s=.{43}=,i=4096$/)
})

test('the response to a failed login is delayed, and requests sent after the login are not handled', async t => {
  const world = await saslWorld(t, { 'connection.failed.authentication.delay.ms': '300' })
  const client = await world.connect('SECURE')
  const wrong = firstStep(client, 'PLAIN', '\0alice\0wrong')
  const behind = Promise.allSettled([
    client.send(saslAuthenticate, 2, { authBytes: Buffer.from('\0alice\0right') }),
    client.send(createTopics, 7, { topics: [{ name: 'behind', numPartitions: 1, replicationFactor: 1 }] })
  ])
  await until(() => linesOf(world, 'authentication-failed').length > 0, 'the failure')
  world.clock.advance(299)
  await world.metadata([])
  t.equal(client.inFlight, 3)
  world.clock.advance(1)
  t.equal((await wrong).errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
  shows(t, await behind, [{ status: 'rejected' }, { status: 'rejected' }])
  t.equal(world.broker.services.metadata.image.topicsByName.size, 0)
})

test('before authentication, any request that is not part of the login closes the connection', async t => {
  const world = await saslWorld(t)
  for (const { api } of HANDLERS.filter(each => !/^(ApiVersions|Sasl)/.test(each.api.name))) {
    const client = await world.connect('SECURE')
    await t.rejects(client.send(api, api.versions[1], {}), { code: 'ERR_DISCONNECTED' }, api.name)
  }
  shows(t, linesOf(world, 'wrong-security-protocol'), { length: 1, 0: { advice: /SASL_PLAINTEXT/ } })
  const kerberos = await (await world.connect('SECURE')).send(saslHandshake, 1, { mechanism: 'GSSAPI' })
  shows(t, kerberos, { errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms: MECHANISMS })
})

test('a request in the middle of a login gets ILLEGAL_SASL_STATE, and closes the connection', async t => {
  const world = await saslWorld(t)
  for (const { api } of HANDLERS.filter(each => each.api !== saslAuthenticate)) {
    for (const version of api.versions) {
      const client = await world.connect('SECURE')
      await firstStep(client, 'SCRAM-SHA-256', 'n,,n=alice,r=abc')
      t.match(JSON.stringify(await client.send(api, version, {})), /rrorCode":34/, `${api.name} ${version}`)
      await client.closed
    }
  }
})

test('the broker closes connections with endless, oversized or stalled logins, and serves other clients', async t => {
  const world = await saslWorld(t)
  const endless = await world.connect('SECURE')
  await t.rejects(Promise.all(Array.from({ length: 10 }, () => endless.send(apiVersions, 0, {}))))
  await t.rejects(firstStep(await world.connect('SECURE'), 'PLAIN', 'x'.repeat(70_000)))
  const unfinished: Connection[] = []
  for (let index = 0; index < 1000; index++) {
    const client = await world.connect('SECURE')
    client.write(Buffer.concat([Buffer.from([0, 0, 0xff, 0]), Buffer.alloc(index)]))
    unfinished.push(client)
  }
  const served = await connectWith(world, ALICE)
  world.clock.advance(HANDSHAKE_MS)
  await Promise.all(unfinished.map(each => each.closed))
  const large = await served.send(saslAuthenticate, 2, { authBytes: Buffer.alloc(1 << 20) })
  t.equal(large.errorCode, ErrorCode.ILLEGAL_SASL_STATE, 'after the login, the ordinary limit of requests applies')
})

test('a session ends after connections.max.reauth.ms unless the same user logs in again', async t => {
  const world = await saslWorld(t, { 'listener.name.secure.plain.connections.max.reauth.ms': '1000' })
  const renewing = await connectWith(world, ALICE)
  const lazy = await world.connect('SECURE')
  const changing = await world.connect('SECURE')
  for (const each of [lazy, changing]) t.equal((await firstStep(each, 'PLAIN', '\0bob\0his')).sessionLifetimeMs, 1000)
  t.equal((await firstStep(changing, 'PLAIN', '\0alice\0right')).errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
  world.clock.advance(999)
  t.equal(await userOf(lazy), 'bob')
  await lazy.send(saslHandshake, 1, { mechanism: 'PLAIN' })
  world.clock.advance(1)
  await t.rejects(userOf(lazy), 'a login that was only begun does not prolong the session')
  t.strictSame(await Promise.all([userOf(renewing), userOf(renewing)]), ['alice', 'alice'])
  shows(t, world.broker.services.security.logins.get('SECURE'), { reauthenticated: 1, expired: 1 })

  t.equal(await world.set(4, '1', PLAIN_JAAS, `${PLAIN_MODULE} user_bob="his"`), ErrorCode.INVALID_REQUEST)
  t.equal(await world.set(4, '1', PLAIN_JAAS, `${PLAIN_MODULE} user_bob="his";`), ErrorCode.NONE)
  await world.broker.services.security.refresh()
  await t.rejects(connectWith(world, ALICE), REFUSED, 'a removed user cannot log in again')
})

test('AlterUserScramCredentials adds and deletes users, and refuses each invalid change separately', async t => {
  const world = await saslWorld(t)
  const admin = await world.client()
  const salt = randomBytes(16)
  const valid = {
    mechanism: 1,
    salt,
    iterations: 4096,
    saltedPassword: await saltPassword('SCRAM-SHA-256', 'žluť', salt, 4096)
  }
  const { results } = await admin.send(alterUserScramCredentials, 0, {
    deletions: ['alice', 'absent', 'twice'].map(name => ({ name, mechanism: 1 })),
    upsertions: [
      { name: 'twice' },
      { name: 'a,b=c' },
      { name: '' },
      { name: 'weak', iterations: 4095 },
      { name: 'md5', mechanism: 3 }
    ].map(each => ({ ...valid, ...each }))
  })
  t.strictSame(Object.fromEntries(results.map(each => [each.user, each.errorCode])), {
    alice: ErrorCode.NONE,
    absent: ErrorCode.RESOURCE_NOT_FOUND,
    twice: ErrorCode.DUPLICATE_RESOURCE,
    'a,b=c': ErrorCode.NONE,
    '': ErrorCode.UNACCEPTABLE_CREDENTIAL,
    weak: ErrorCode.UNACCEPTABLE_CREDENTIAL,
    md5: ErrorCode.UNSUPPORTED_SASL_MECHANISM
  })
  t.equal(await userOf(connectWith(world, passwordLogin('SCRAM-SHA-256', 'a,b=c', 'žluť'))), 'a,b=c')
  await t.rejects(connectWith(world, passwordLogin('SCRAM-SHA-256', 'alice', 'right')), REFUSED)
})

test("a delegation token authenticates a client as the token's owner until the token expires", async t => {
  const world = await saslWorld(t, {
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'delegation.token.secret.key': 'secret',
    'delegation.token.expiry.time.ms': '1000',
    'delegation.token.max.lifetime.ms': '1500',
    'delegation.token.expiry.check.interval.ms': '2000'
  })
  const alice = await connectWith(world, ALICE)
  const bob = await connectWith(world, BOB)
  const carol = await connectWith(world, passwordLogin('PLAIN', 'carol', 'hers'))
  const create = (client: Connection, ownerPrincipalName: string | null = null) =>
    client.send(createDelegationToken, 3, {
      ownerPrincipalType: 'User',
      ownerPrincipalName,
      renewers: [{ principalType: 'User', principalName: 'bob' }]
    })
  const logIn = ({ tokenId, hmac }: { tokenId: string; hmac: Buffer }, more = 'tokenauth=true') =>
    connectWith(world, passwordLogin('SCRAM-SHA-512', tokenId, hmac.toString('base64'), more))
  const shownTo = async (client: Connection) =>
    (await client.send(describeDelegationToken, 3, { owners: null })).tokens.length
  const token = await create(alice)
  const revoked = await create(alice)
  const job = await logIn(token)
  t.equal(await userOf(job), 'alice')
  await t.rejects(logIn(token, ''), REFUSED)
  await t.rejects(logIn({ ...token, hmac: revoked.hmac }), REFUSED)
  for (const each of [job, await world.client()])
    t.equal((await create(each)).errorCode, ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
  t.equal((await create(carol, 'alice')).errorCode, ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED)
  t.strictSame(await Promise.all([alice, bob, carol, job].map(shownTo)), [2, 2, 0, 0])

  await alice.send(expireDelegationToken, 2, { hmac: revoked.hmac, expiryTimePeriodMs: -1 })
  await t.rejects(logIn(revoked), REFUSED)
  const renew = (client: Connection, { hmac } = token) =>
    client.send(renewDelegationToken, 2, { hmac, renewPeriodMs: -1 })
  t.equal((await renew(bob, revoked)).errorCode, ErrorCode.DELEGATION_TOKEN_NOT_FOUND)
  t.equal((await renew(carol)).errorCode, ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
  world.clock.advance(900)
  t.equal((await renew(bob)).expiryTimestampMs, token.issueTimestampMs + 1500)
  world.clock.advance(500)
  t.equal(await userOf(job), 'alice')
  world.clock.advance(101)
  await t.rejects(userOf(job), REFUSED)
  t.equal((await renew(bob)).errorCode, ErrorCode.DELEGATION_TOKEN_EXPIRED)
  world.clock.advance(500)
  await until(async () => (await shownTo(alice)) === 0, 'the removal of the expired token')
})

test('acting as another user needs ClusterAction, and stays in effect after re-authentication', async t => {
  const world = await saslWorld(t, {
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'super.users': 'User:alice',
    'connections.max.reauth.ms': '1000'
  })
  const act = async (own: Settings, principal: string) =>
    await world.connect('SECURE', actingFor(await networkOf(own, world.clock), { principal, clientHost: '10.0.0.1' }))
  await t.rejects(act(BOB, 'User:alice'), /CLUSTER_AUTHORIZATION_FAILED/)
  const acting = await act(ALICE, 'User:bob')
  world.clock.advance(1000)
  t.equal(await userOf(acting), 'bob')
})
