// The SASL mechanism PLAIN (RFC 4616). The client sends its password, and the server compares the password with the
// options `user_NAME="PASSWORD"` in the server's JAAS configuration.
import { isSameSecret, LoginFailure, type SaslClient, type SaslServer, wrongCredentials } from './mechanism.ts'

/** Passwords by user name. */
export type PlainUsers = ReadonlyMap<string, string>

/** Kafka's exact text, because applications match on it. */
const REFUSAL = 'Authentication failed: Invalid username or password'

export function hasPlainPassword(users: PlainUsers, name: string, password: string): boolean {
  return isSameSecret(users.get(name) ?? '', password) && password !== ''
}

export function plainServer(users: PlainUsers): SaslServer {
  return message => {
    const [actingAs, name, password, ...more] = message.toString().split('\0', 4)
    if (!name || !password || more.length > 0) {
      throw new LoginFailure('Authentication failed: the PLAIN message must contain a user name and a password')
    }
    if (!hasPlainPassword(users, name, password)) {
      throw new LoginFailure(REFUSAL, wrongCredentials(users.has(name) ? name : null))
    }
    if (actingAs !== '' && actingAs !== name) {
      throw new LoginFailure('Authentication failed: the authorization id differs from the user name')
    }
    return { response: Buffer.alloc(0), identity: { principal: `User:${name}` } }
  }
}

export function plainClient(name: string, password: string): SaslClient {
  return async exchange => {
    await exchange(Buffer.from(`\0${name}\0${password}`))
  }
}
