// What the SASL mechanisms have in common (RFC 4422): client and server exchange messages until the server knows the
// user or refuses the login.
import { createHash, timingSafeEqual } from 'node:crypto'
import { MoldauError } from '../../../protocol/failure.ts'
import { SCRAM_MECHANISMS } from '../../../protocol/scram.ts'

export const MECHANISMS: readonly string[] = ['PLAIN', ...SCRAM_MECHANISMS, 'OAUTHBEARER']

export interface Identity {
  readonly principal: string
  /** The wall-clock time at which the token of the login expires. Passwords do not expire. */
  readonly expiresMs?: number
  readonly isDelegated?: boolean
  /** True once the password or the delegation token of the login has been changed or removed. */
  readonly isRevoked?: () => boolean
}

export interface ServerStep {
  readonly response: Buffer
  /** Set when the login is complete. */
  readonly identity?: Identity
  /** Set if `response` tells the client that the login has failed. The next step throws this failure, but some clients
   *  disconnect before that step. */
  readonly refusal?: LoginFailure
}

/** The server side of one login. Takes the next message of the client. Throws LoginFailure. */
export type SaslServer = (message: Buffer) => ServerStep | Promise<ServerStep>

/** The client side of a login. `exchange` sends a message and returns the response of the server. */
export type SaslClient = (exchange: (message: Buffer) => Promise<Buffer>) => Promise<void>

/** A refused login. Neither the message nor `forClient` may contain a password or a token. */
export class LoginFailure extends MoldauError {
  /** The error text for the client. The text never reveals whether the user exists. */
  readonly forClient: string

  constructor(forClient: string, forLog = forClient) {
    super('ERR_AUTHENTICATION', forLog)
    this.forClient = forClient
  }
}

/** Compares two secrets in constant time. */
export function isSameSecret(one: Buffer | string, other: Buffer | string): boolean {
  const digest = (secret: Buffer | string): Buffer => createHash('sha256').update(secret).digest()
  return timingSafeEqual(digest(one), digest(other))
}

/** Returns the text to log for a failed login. An unknown user name is left out, because it may be a password that was
 *  typed into the wrong field. */
export function wrongCredentials(knownUser: string | null): string {
  return knownUser === null ? 'unknown user' : `wrong password for ${knownUser}`
}

export function unsupportedMechanism(setting: string, mechanism: string): MoldauError {
  const what = mechanism === 'GSSAPI' ? "Kerberos (GSSAPI, Kafka's default)" : `'${mechanism}'`
  return new MoldauError('ERR_CONFIG', `${setting}: ${what} is not supported; use one of ${MECHANISMS.join(', ')}`)
}
