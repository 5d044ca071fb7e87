// A deleted user, a changed password or a removed token ends its sessions at once. An unchanged password ends nothing.
import { type Test, test } from 'tap'
import { scramClient } from '../../../broker/security/sasl/scram.ts'
import type { Connection } from '../../../clients/connection.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { deleteCredentials, deleteUser, salted, setPassword } from '../../../clients/operations/requests/users.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { SCRAM_MECHANISMS } from '../../../protocol/scram.ts'
import { shows } from '../../harness/shows.ts'
import { connectWith, linesOf, networkOf, PLAIN_MODULE, passwordLogin, secureWorld, userOf } from './login-fixture.ts'

const PLAIN_JAAS = 'listener.name.secure.plain.sasl.jaas.config'
const SHA_512 = 'SCRAM-SHA-512'
const OPEN = 'open'
const ENDED = 'ended'

async function scene(t: Test) {
  const world = await secureWorld(t, 'SASL_PLAINTEXT', {
    'sasl.enabled.mechanisms': ['PLAIN', ...SCRAM_MECHANISMS].join(),
    [PLAIN_JAAS]: `${PLAIN_MODULE} user_carol="hers" user_dave="his" user_erin="hers";`,
    'moldau.first.users': ['alice', 'bob']
      .map(name => `${SHA_512}=[name=${name},password=old,iterations=5000]`)
      .join(';'),
    'delegation.token.secret.key': 'secret'
  })
  const remoteAt = async (listener: string, settings = {}): Promise<Remote> => {
    const addresses = world.broker.listeners.filter(each => each.name === listener)
    const remote = await Remote.connect({ addresses, network: await networkOf(settings) })
    t.teardown(() => remote.close())
    return remote
  }
  const logIn = async (name: string, password = 'old', mechanism = SHA_512, more = ''): Promise<Connection> => {
    const connection = await connectWith(world, passwordLogin(mechanism, name, password, more))
    await connection.send(apiVersions, 0, {})
    return connection
  }
  const withToken = async (requester: Connection, ownerPrincipalName: string | null = null) => {
    const request = { ownerPrincipalType: 'User', ownerPrincipalName }
    const { tokenId, hmac } = await requester.send(createDelegationToken, 3, request)
    const again = () => logIn(tokenId, hmac.toString('base64'), SHA_512, 'tokenauth=true')
    return { hmac, again, connection: await again() }
  }
  const { security } = world.broker.services
  return { world, security, admin: await remoteAt('PLAINTEXT'), remoteAt, logIn, withToken }
}

/** `userOf` would create a token, and that too makes the broker check its connections. */
const statesOf = (...connections: Connection[]): Promise<string[]> =>
  Promise.all(
    connections.map(each =>
      each.send(apiVersions, 0, {}).then(
        () => OPEN,
        () => ENDED
      )
    )
  )

for (const [what, change] of Object.entries({
  'a deletion': (admin: Remote) => deleteUser(admin, 'alice'),
  'a new password': (admin: Remote) => setPassword(admin, 'alice', 'new')
})) {
  test(`${what} ends the connections, HTTP logins and tokens of the user, and of nobody else`, async t => {
    const { world, security, admin, logIn, withToken } = await scene(t)
    const alice = await logIn('alice')
    const bob = await logIn('bob')
    const tokens = [await withToken(alice), await withToken(alice, 'bob'), await withToken(bob, 'alice')]
    const ofBob = await withToken(bob)
    const overHttp = await Promise.all(['alice', 'bob'].map(name => security.userOfPassword(name, 'old')))
    await change(admin)
    t.strictSame(await statesOf(alice, ...tokens.map(each => each.connection)), [ENDED, ENDED, ENDED, ENDED])
    t.strictSame(await statesOf(bob, ofBob.connection), [OPEN, OPEN])
    for (const { again } of tokens) await t.rejects(again(), { code: 'ERR_AUTHENTICATION' })
    t.strictSame(
      overHttp.map(each => each?.isRevoked?.()),
      [true, false]
    )
    shows(t, linesOf(world, 'login-revoked')[0], { principal: 'User:alice', connections: 3 })
  })
}

test('setting the same password again, or for a further mechanism, ends nothing', async t => {
  const { security, admin, logIn, withToken } = await scene(t)
  const alice = await logIn('alice')
  const token = await withToken(alice)
  const overHttp = await security.userOfPassword('alice', 'old')
  await setPassword(admin, 'alice', 'old')
  await setPassword(admin, 'alice', 'old')
  await deleteCredentials(admin, 'alice', ['SCRAM-SHA-256'])
  t.strictSame(await statesOf(alice, token.connection), [OPEN, OPEN])
  t.equal(overHttp?.isRevoked?.(), false)
  const { results } = await admin.any(describeUserScramCredentials, { users: [{ name: 'alice' }] })
  shows(
    t,
    results[0]?.credentialInfos,
    [{ iterations: 5000, salt: { length: 0 } }],
    'other clients get no private field'
  )
})

test('the waiting fetches of a deleted user get no later record', async t => {
  const { world, admin, logIn } = await scene(t)
  await world.create('orders')
  const request = {
    maxWaitMs: 60_000,
    minBytes: 1,
    topics: [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }]
  }
  const one = await logIn('alice')
  const several = await logIn('alice')
  const bytes = [one, several, several].map(each =>
    each.send(fetch, 11, request).then(
      ({ responses }) => responses[0]?.partitions[0]?.records?.length ?? 0,
      () => 0
    )
  )
  await deleteUser(admin, 'alice')
  await world.produce('orders', [{ value: 'secret' }])
  t.strictSame(await Promise.all(bytes), [0, 0, 0])
  await Promise.all([one.closed, several.closed])
})

test('a login whose credential gets a new salt between its messages is not refused, but must be repeated', async t => {
  const { world, admin, logIn } = await scene(t)
  const client = await world.connect('SECURE')
  await client.send(saslHandshake, 1, { mechanism: SHA_512 })
  const codes: number[] = []
  await scramClient(SHA_512, { name: 'alice', password: 'old', isToken: false })(async authBytes => {
    const upsertions = [{ name: 'alice', mechanism: 2, ...(await salted(SHA_512, 'old')) }]
    if (codes.length === 1) await admin.any(alterUserScramCredentials, { upsertions })
    const response = await client.send(saslAuthenticate, 2, { authBytes })
    codes.push(response.errorCode)
    return response.authBytes
  })
  t.strictSame(codes, [ErrorCode.NONE, ErrorCode.NONE])
  t.strictSame(await statesOf(client, await logIn('alice')), [ENDED, OPEN])
})

test('a change of the PLAIN users ends only the sessions of those whose entry has changed', async t => {
  const { world, security, logIn } = await scene(t)
  const passwords = Object.entries({ carol: 'hers', dave: 'his', erin: 'hers' })
  const connections = await Promise.all(passwords.map(([name, password]) => logIn(name, password, 'PLAIN')))
  const overHttp = await Promise.all(passwords.map(([name, password]) => security.userOfPassword(name, password)))
  const alice = await logIn('alice')
  await world.set(4, '1', PLAIN_JAAS, `${PLAIN_MODULE} user_carol="hers" user_dave="new";`)
  await security.refresh()
  t.strictSame(await statesOf(alice, ...connections), [OPEN, OPEN, ENDED, ENDED])
  t.strictSame(
    overHttp.map(each => each?.isRevoked?.()),
    [false, true, true]
  )
  await world.set(4, '1', 'listener.name.secure.sasl.enabled.mechanisms', 'PLAIN')
  await security.refresh()
  t.strictSame(await statesOf(alice, connections[0] as Connection), [ENDED, OPEN], 'a mechanism is turned off')
})

test('a token that is removed or shortened ends its sessions, and a renewed one does not', async t => {
  const { world, logIn, withToken } = await scene(t)
  const alice = await logIn('alice')
  const removed = await withToken(alice)
  const shortened = await withToken(alice)
  const renewed = await withToken(alice)
  world.clock.advance(10)
  await alice.send(expireDelegationToken, 2, { hmac: removed.hmac, expiryTimePeriodMs: -1 })
  await alice.send(expireDelegationToken, 2, { hmac: shortened.hmac, expiryTimePeriodMs: 1000 })
  await alice.send(renewDelegationToken, 2, { hmac: renewed.hmac, renewPeriodMs: -1 })
  t.strictSame(await statesOf(removed.connection, shortened.connection, renewed.connection), [ENDED, ENDED, OPEN])
})

test('users can change their own password, and delete themselves, with either mechanism', async t => {
  const { admin, remoteAt, logIn } = await scene(t)
  for (const mechanism of SCRAM_MECHANISMS) {
    await setPassword(admin, 'alice', 'old')
    await setPassword(await remoteAt('SECURE', passwordLogin(mechanism, 'alice', 'old')), 'alice', 'new')
    for (const each of SCRAM_MECHANISMS) t.equal(await userOf(logIn('alice', 'new', each)), 'alice')
    await deleteUser(await remoteAt('SECURE', passwordLogin(mechanism, 'alice', 'new')), 'alice')
    await t.rejects(deleteUser(admin, 'alice'), { code: 'ERR_UNKNOWN_NAME' })
  }
})
