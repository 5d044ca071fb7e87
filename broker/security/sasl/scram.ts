// The SASL mechanisms SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802), without channel binding. Client and server each prove
// that they know the password, without sending it. With the extension `tokenauth=true`, the user name is the id of a
// delegation token (KIP-48).
import { randomBytes } from 'node:crypto'
import {
  clientKeyOf,
  credentialOf,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  type ScramCredential,
  type ScramMechanism,
  saltPassword,
  scramHmac,
  storedKeyOf
} from '../../../protocol/scram.ts'
import {
  type Identity,
  isSameSecret,
  LoginFailure,
  type SaslClient,
  type SaslServer,
  type ServerStep,
  wrongCredentials
} from './mechanism.ts'

export interface ScramAccount {
  readonly credential: ScramCredential
  /** Null if the user does not exist. The credential is then a fake one, and the login fails only at its last step. */
  readonly identity: Identity | null
}

export type FindAccount = (name: string, isToken: boolean) => Promise<ScramAccount>

export interface ScramUser {
  readonly name: string
  readonly password: string
  readonly isToken: boolean
}

const CLIENT_FIRST =
  /^(?<header>[ny],(?:a=(?<actingAs>[^,]+))?,)(?<bare>n=(?<name>[^,]+),r=(?<nonce>[!-+\--~]+)(?<extensions>,.*)?)$/s
const SERVER_FIRST = /^r=(?<nonce>[^,]+),s=(?<salt>[^,]*),i=(?<iterations>\d+)(?:,|$)/
const CLIENT_FINAL = /^c=(?<binding>[^,]+),r=(?<nonce>[^,]+)(?:,|$)/
const TOKEN_EXTENSION = /,tokenauth=true(?:,|$)/i
const PROOF = ',p='

const newNonce = (): string => randomBytes(24).toString('base64url')
const base64 = (text: string): string => Buffer.from(text).toString('base64')

export function scramServer(mechanism: ScramMechanism, find: FindAccount): SaslServer {
  let finish: ((text: string) => ServerStep) | null = null
  return async message => {
    if (finish !== null) return finish(message.toString())
    const first = fieldsOf(CLIENT_FIRST, message.toString(), mechanism)
    const { header = '', actingAs, bare, name = '', extensions = '' } = first
    if (actingAs !== undefined && actingAs !== name) {
      throw new LoginFailure('Authentication failed: the authorization id differs from the user name')
    }
    if (/=(?!2C|3D)|\0/.test(name)) throw malformed(mechanism)
    const account = await find(unescapeName(name), TOKEN_EXTENSION.test(extensions))
    const { salt, iterations } = account.credential
    const nonce = first.nonce + newNonce()
    const serverFirst = `r=${nonce},s=${salt.toString('base64')},i=${iterations}`
    finish = text => {
      const withoutProof = text.slice(0, Math.max(0, text.lastIndexOf(PROOF)))
      const final = fieldsOf(CLIENT_FINAL, withoutProof, mechanism)
      // Compare only the end of the nonce, because librdkafka before 2.6.1 repeats the client nonce in front of the
      // combined nonce. The proof still covers this server's nonce.
      if (final.binding !== base64(header) || !final.nonce?.endsWith(nonce)) throw malformed(mechanism)
      const proof = Buffer.from(text.slice(withoutProof.length + PROOF.length), 'base64')
      return verify(mechanism, account, `${bare},${serverFirst},${withoutProof}`, proof)
    }
    return { response: Buffer.from(serverFirst) }
  }
}

function verify(
  mechanism: ScramMechanism,
  { credential, identity }: ScramAccount,
  transcript: string,
  proof: Buffer
): ServerStep {
  const clientKey = xor(proof, scramHmac(mechanism, credential.storedKey, transcript))
  if (!isSameSecret(storedKeyOf(mechanism, clientKey), credential.storedKey) || identity === null) {
    // Kafka's exact text, because applications match on it.
    const refusal = `Authentication failed during authentication due to invalid credentials with SASL mechanism ${mechanism}`
    throw new LoginFailure(refusal, wrongCredentials(identity?.principal ?? null))
  }
  return { response: Buffer.from(serverFinal(mechanism, credential, transcript)), identity }
}

export function scramClient(mechanism: ScramMechanism, { name, password, isToken }: ScramUser): SaslClient {
  // All brokers send the same salt, so the slow derivation is needed only for the first connection.
  let salted: { readonly of: string; readonly password: Promise<Buffer> } | null = null
  return async exchange => {
    const ownNonce = newNonce()
    const bare = `n=${escapeName(name)},r=${ownNonce}${isToken ? ',tokenauth=true' : ''}`
    const serverFirst = (await exchange(Buffer.from(`n,,${bare}`))).toString()
    const first = fieldsOf(SERVER_FIRST, serverFirst, mechanism)
    const salt = Buffer.from(first.salt ?? '', 'base64')
    const iterations = Number(first.iterations)
    if (!first.nonce?.startsWith(ownNonce) || iterations < MIN_ITERATIONS || iterations > MAX_ITERATIONS) {
      throw malformed(mechanism)
    }
    const of = `${iterations} ${first.salt}`
    if (salted?.of !== of) salted = { of, password: saltPassword(mechanism, password, salt, iterations) }
    const saltedPassword = await salted.password
    const credential = credentialOf(mechanism, saltedPassword, salt, iterations)
    const withoutProof = `c=${base64('n,,')},r=${first.nonce}`
    const transcript = `${bare},${serverFirst},${withoutProof}`
    const proof = xor(clientKeyOf(mechanism, saltedPassword), scramHmac(mechanism, credential.storedKey, transcript))
    const final = await exchange(Buffer.from(withoutProof + PROOF + proof.toString('base64')))
    if (!isSameSecret(final.toString().split(',')[0] ?? '', serverFinal(mechanism, credential, transcript))) {
      throw new LoginFailure('the broker could not prove that it knows the password')
    }
  }
}

function serverFinal(mechanism: ScramMechanism, { serverKey }: ScramCredential, transcript: string): string {
  return `v=${scramHmac(mechanism, serverKey, transcript).toString('base64')}`
}

function fieldsOf(form: RegExp, text: string, mechanism: ScramMechanism): Record<string, string | undefined> {
  const fields = form.exec(text)?.groups
  if (fields === undefined) throw malformed(mechanism)
  return fields
}

function malformed(mechanism: ScramMechanism): LoginFailure {
  return new LoginFailure(`Authentication failed: invalid ${mechanism} message`)
}

function escapeName(name: string): string {
  return name.replace(/[,=]/g, char => (char === ',' ? '=2C' : '=3D'))
}

function unescapeName(name: string): string {
  return name.replace(/=2C|=3D/g, code => (code === '=2C' ? ',' : '='))
}

function xor(bytes: Buffer, mask: Buffer): Buffer {
  return Buffer.from(bytes.map((byte, index) => byte ^ (mask[index] ?? 0)))
}
