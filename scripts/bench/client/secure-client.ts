// TLS and SCRAM for the connections of the load process. The salted password is computed only once, because computing
// it for each login would cost the load process more than the whole login costs the broker.
import { randomUUID } from 'node:crypto'
import { createSecureContext, type SecureContext } from 'node:tls'
import { pause } from '../../../clients/cluster/pause.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { clientKeyOf, MIN_ITERATIONS, SCRAM, saltPassword, scramHmac, storedKeyOf } from '../../../protocol/scram.ts'
import type { SecuredBroker } from '../workload.ts'
import { Pipe } from './pipe.ts'
import { ask, untilDone } from './preparation.ts'

export const CIPHER = 'TLS_AES_256_GCM_SHA384'
export const MECHANISM = 'SCRAM-SHA-512'
export const USER = 'bench'
/** How long to wait after creating a user: Apache Kafka lists a new user shortly before it accepts the user's
 *  logins. */
const PUBLISH_MS = 200

/** The client offers only one TLS version, cipher and key exchange, so that all brokers are compared on equal terms. */
function tlsOf({ authority }: SecuredBroker): SecureContext {
  return createSecureContext({ ca: authority, minVersion: 'TLSv1.3', ciphers: CIPHER, ecdhCurve: 'X25519' })
}

/** Creates the user if the protocol needs one. Returns the address of the listener, to which `Pipe.open` can then
 *  connect. */
export async function prepareAccess(
  broker: SecuredBroker,
  protocol: keyof SecuredBroker['addresses']
): Promise<string> {
  const clientKey = protocol.startsWith('SASL') ? await createUser(broker) : null
  const address = broker.addresses[protocol]
  Pipe.access.set(address, {
    secureContext: protocol.endsWith('SSL') ? tlsOf(broker) : null,
    logIn: clientKey && (pipe => logIn(pipe, clientKey))
  })
  return address
}

/** Returns the user's client key. */
async function createUser(broker: SecuredBroker): Promise<Buffer> {
  const salt = Buffer.from(randomUUID())
  const saltedPassword = await saltPassword(MECHANISM, randomUUID(), salt, MIN_ITERATIONS)
  const admin = await Pipe.open(broker.addresses.PLAINTEXT)
  const upsertions = [{ name: USER, mechanism: SCRAM[MECHANISM].id, iterations: MIN_ITERATIONS, salt, saltedPassword }]
  const { results } = await ask(admin, alterUserScramCredentials, 0, { upsertions })
  if (results[0]?.errorCode !== 0) throw new Error(`the user was not created: error ${results[0]?.errorCode}`)
  await untilDone('the new user', async () => {
    const described = await ask(admin, describeUserScramCredentials, 0, { users: null })
    return described.results[0] ?? null
  })
  await pause(PUBLISH_MS)
  admin.close()
  return clientKeyOf(MECHANISM, saltedPassword)
}

/** Sends the four requests with which Kafka's clients log in (RFC 5802). */
async function logIn(pipe: Pipe, clientKey: Buffer): Promise<void> {
  await ask(pipe, apiVersions, 0, {})
  await ask(pipe, saslHandshake, 1, { mechanism: MECHANISM })
  const first = `n=${USER},r=${randomUUID()}`
  const challenge = await authenticate(pipe, `n,,${first}`)
  const final = `c=biws,${challenge.split(',')[0]}`
  const signature = scramHmac(MECHANISM, storedKeyOf(MECHANISM, clientKey), `${first},${challenge},${final}`)
  const proof = Buffer.from(clientKey.map((byte, index) => byte ^ signature[index]!))
  await authenticate(pipe, `${final},p=${proof.toString('base64')}`)
}

async function authenticate(pipe: Pipe, message: string): Promise<string> {
  const response = await ask(pipe, saslAuthenticate, 1, { authBytes: Buffer.from(message) })
  if (response.errorCode !== 0) throw new Error(`the login failed: ${response.errorMessage}`)
  return response.authBytes.toString()
}
