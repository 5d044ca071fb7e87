// The SASL mechanism PLAIN (RFC 4616). The client sends its password, and the server compares the password with the
// options `user_NAME="PASSWORD"` in the server's JAAS configuration.
import {
  type Identity,
  isSameSecret,
  LoginFailure,
  type SaslClient,
  type SaslServer,
  wrongCredentials
} from './mechanism.ts'

/** Passwords by user name. */
export type PlainUsers = ReadonlyMap<string, string>

/** Kafka's exact text, because applications match on it. */
const REFUSAL = 'Authentication failed: Invalid username or password'

/** Null if the password is wrong. `users` returns the present users. */
export function plainIdentity(users: () => PlainUsers, name: string, password: string): Identity | null {
  const expected = users().get(name)
  if (!isSameSecret(expected ?? '', password) || password === '') return null
  return { principal: `User:${name}`, isRevoked: () => users().get(name) !== expected }
}

export function plainServer(users: () => PlainUsers): SaslServer {
  return message => {
    const [actingAs, name, password, ...more] = message.toString().split('\0', 4)
    if (!name || !password || more.length > 0) {
      throw new LoginFailure('Authentication failed: the PLAIN message must contain a user name and a password')
    }
    const identity = plainIdentity(users, name, password)
    if (identity === null) throw new LoginFailure(REFUSAL, wrongCredentials(users().has(name) ? name : null))
    if (actingAs !== '' && actingAs !== name) {
      throw new LoginFailure('Authentication failed: the authorization id differs from the user name')
    }
    return { response: Buffer.alloc(0), identity }
  }
}

export function plainClient(name: string, password: string): SaslClient {
  return async exchange => {
    await exchange(Buffer.from(`\0${name}\0${password}`))
  }
}
