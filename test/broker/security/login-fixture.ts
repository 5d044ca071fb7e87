// Settings for brokers and clients with TLS and SASL, and an identity provider on a local port.
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTlsServer, type ServerOptions } from 'node:https'
import type { AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from 'jose'
import type { Test } from 'tap'
import type { Network } from '../../../broker/net/network.ts'
import { type Clock, systemClock } from '../../../broker/runtime/clock.ts'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import type { Connection } from '../../../clients/connection.ts'
import { createAuthority, type Issued, issue } from '../../../clients/operations/secure/authority.ts'
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { listen } from '../../harness/ports.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

export type Settings = Readonly<Record<string, string>>

export const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
export const SCRAM_MODULE = 'org.apache.kafka.common.security.scram.ScramLoginModule required'
export const HOSTS = ['localhost', '127.0.0.1']

export const authority = await createAuthority('test authority')
export const ofBroker = await issue(authority, { subject: 'CN=broker', hosts: HOSTS })
export const TRUST: Settings = { 'ssl.truststore.certificates': authority.certificate }

export function keyStoreOf({ key, certificate }: Issued): Settings {
  return { 'ssl.keystore.key': key, 'ssl.keystore.certificate.chain': certificate }
}

export function assignments(settings: Settings): string[] {
  return Object.entries(settings).map(pair => pair.join('='))
}

/** A broker with an open listener, and a listener SECURE with this protocol. */
export function secureWorld(t: Test, protocol: string, settings: Settings): Promise<TestBroker> {
  return worldOf(
    t,
    'listeners=PLAINTEXT://127.0.0.1:0,SECURE://127.0.0.1:0',
    `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:${protocol}`,
    'connection.failed.authentication.delay.ms=0',
    ...assignments(settings)
  )
}

export function networkOf(settings: Settings, clock: Clock = systemClock): Promise<Network> {
  return clientNetwork(new Map(Object.entries(settings)), clock)
}

export async function connectWith(world: TestBroker, settings: Settings): Promise<Connection> {
  return await world.connect('SECURE', await networkOf(settings, world.clock))
}

export function passwordLogin(mechanism: string, name: string, password: string, more = ''): Settings {
  const jaas = `${SCRAM_MODULE} username="${name}" password="${password}" ${more};`
  return { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': mechanism, 'sasl.jaas.config': jaas }
}

/** Returns the user name of a connection. It uses CreateDelegationToken, whose response names the caller even if the
 *  request is refused. */
export async function userOf(connection: Connection | Promise<Connection>): Promise<string> {
  const response = await (await connection).send(createDelegationToken, 3, { ownerPrincipalName: null })
  return response.tokenRequesterPrincipalName
}

export function linesOf(world: TestBroker, event: string): TestBroker['lines'] {
  return world.lines.filter(each => each.msg === event)
}

const REFUSAL = { error: 'invalid_client', error_description: 'The secret is wrong.\r\nTry another.' }

/** Starts an OAuth identity provider. It serves its key at /keys, and a redirect at /moved. At /token it issues a token to any client whose
 *  secret is `client-secret`. */
export async function identityProvider(
  t: { teardown(close: () => void): void },
  clock: Pick<Clock, 'nowMs'>,
  tls?: ServerOptions
) {
  let kid = 1
  let keys = await generateKeyPair('ES256')
  const sign = (claims: JWTPayload): Promise<string> =>
    new SignJWT({ iss: 'provider', aud: 'kafka', exp: Math.floor(clock.nowMs() / 1000) + 600, ...claims })
      .setProtectedHeader({ alg: 'ES256', kid: String(kid) })
      .setIssuedAt(Math.floor(clock.nowMs() / 1000))
      .sign(keys.privateKey)
  const state = { isDown: false, secret: 'client-secret', keyRequests: 0, tokenRequests: 0 }
  const answer: RequestListener = async (request, response) => {
    const [sub = '', secret] = Buffer.from(request.headers.authorization?.slice(6) ?? '', 'base64')
      .toString()
      .split(':')
    state[request.url === '/keys' ? 'keyRequests' : 'tokenRequests']++
    if (state.isDown) response.writeHead(503).end()
    else if (request.url === '/moved') response.writeHead(307, { location: '/token' }).end()
    else if (request.url === '/keys')
      response.end(JSON.stringify({ keys: [{ ...(await exportJWK(keys.publicKey)), kid: String(kid) }] }))
    else if (secret !== state.secret) response.writeHead(401).end(JSON.stringify({ ...REFUSAL, secret }))
    else response.end(JSON.stringify({ access_token: await sign({ sub }), expires_in: 600 }))
  }
  const server = tls === undefined ? createServer(answer) : createTlsServer(tls, answer)
  await listen(server)
  t.teardown(() => server.close().closeAllConnections())
  const url = `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${(server.address() as AddressInfo).port}`
  const settings: Settings = {
    'sasl.oauthbearer.jwks.endpoint.url': `${url}/keys`,
    'sasl.oauthbearer.expected.issuer': 'provider',
    'sasl.oauthbearer.expected.audience': 'other,kafka',
    'sasl.oauthbearer.token.endpoint.url': `${url}/token`,
    'sasl.oauthbearer.client.credentials.client.id': 'service',
    'sasl.oauthbearer.client.credentials.client.secret': 'client-secret'
  }
  const replaceKey = async (): Promise<void> => {
    keys = await generateKeyPair('ES256')
    kid++
  }
  return { settings, state, sign, replaceKey }
}
