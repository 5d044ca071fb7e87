// The SASL mechanism OAUTHBEARER (RFC 7628). The client sends a token. If the token is refused, the server responds with
// a JSON error, the client confirms the error, and only then does the login fail.
import { isFailure } from '../../../protocol/failure.ts'
import { type Identity, LoginFailure, type SaslClient, type SaslServer } from './mechanism.ts'

/** Rejects with ERR_AUTHENTICATION, and a reason to be logged, if the token is invalid. Rejects with another error if
 *  the token cannot be checked. */
export type ValidateToken = (token: string) => Promise<Required<Pick<Identity, 'principal' | 'expiresMs'>>>

const SEPARATOR = '\x01'
const REFUSAL = '{"status":"invalid_token"}'

export function oauthServer(validate: ValidateToken): SaslServer {
  let refusal: LoginFailure | null = null
  return async message => {
    if (refusal !== null) throw refusal
    const { actingAs, token } = parseFirstMessage(message.toString())
    try {
      const identity = await validate(token)
      if (actingAs !== '' && `User:${actingAs}` !== identity.principal) {
        throw new LoginFailure("the authorization id differs from the token's subject")
      }
      return { response: Buffer.alloc(0), identity }
    } catch (error) {
      if (!isFailure(error, 'ERR_AUTHENTICATION')) throw error
      refusal = new LoginFailure(REFUSAL, `invalid token: ${error.message}`)
      return { response: Buffer.from(REFUSAL), refusal }
    }
  }
}

/** Pairs other than `auth` are extensions (KIP-342). Only Java plug-ins use extensions, so these pairs are ignored. */
function parseFirstMessage(text: string): { actingAs: string; token: string } {
  const [first = '', ...pairs] = text.split(SEPARATOR)
  const header = /^[ny],(?:a=([^,]*))?,$/.exec(first)
  const token = /^auth=bearer +([\w.~+/=-]+)$/i.exec(pairs.find(each => each.startsWith('auth=')) ?? '')?.[1]
  if (header === null || token === undefined || !text.endsWith(SEPARATOR + SEPARATOR)) {
    throw new LoginFailure('Authentication failed: invalid OAUTHBEARER message')
  }
  return { actingAs: header[1] ?? '', token }
}

export function oauthClient(tokenOf: () => Promise<string>, extensions: ReadonlyMap<string, string>): SaslClient {
  return async exchange => {
    const pairs = [['auth', `Bearer ${await tokenOf()}`], ...extensions].map(pair => pair.join('='))
    const error = await exchange(Buffer.from(['n,,', ...pairs, '', ''].join(SEPARATOR)))
    if (error.length === 0) return
    await exchange(Buffer.from(SEPARATOR))
    throw new LoginFailure(error.toString())
  }
}
