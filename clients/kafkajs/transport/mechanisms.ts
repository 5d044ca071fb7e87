// The SASL mechanisms that the option `sasl` can name, and the plug-ins of applications.
import type { AuthenticationProviderArgs, Logger, Mechanism, OauthbearerProviderResponse } from 'kafkajs'
import type { SaslClient } from '../../../broker/security/sasl/mechanism.ts'
import { oauthClient } from '../../../broker/security/sasl/oauthbearer.ts'
import { scramClient } from '../../../broker/security/sasl/scram.ts'
import { isScram } from '../../../protocol/scram.ts'
import { SIZE_BYTES, withSize } from '../../cluster/frames.ts'
import type { Address } from '../../cluster/transport.ts'

export interface Sasl {
  readonly mechanism: string
  readonly authenticationProvider?: Mechanism['authenticationProvider']
  readonly authorizationIdentity?: string
  readonly username?: string
  readonly password?: string
  readonly accessKeyId?: string
  readonly secretAccessKey?: string
  readonly sessionToken?: string
  readonly oauthBearerProvider?: () => Promise<OauthbearerProviderResponse & { extensions?: Record<string, string> }>
}

/** The options are read at each login, because applications rotate passwords by changing the object. `Refusal`
 *  is thrown for a missing one. */
export function saslClientOf(
  sasl: Sasl,
  mechanism: string,
  address: Address,
  logger: Logger,
  Refusal: new (message: string) => Error
): SaslClient {
  const required = <K extends keyof Sasl>(name: K): NonNullable<Sasl[K]> => {
    const value = sasl[name]
    if (value == null) throw new Refusal(`SASL ${mechanism}: the option sasl.${name} is missing`)
    return value
  }
  if (!sasl.authenticationProvider) {
    if (isScram(mechanism))
      return scramClient(mechanism, { name: required('username'), password: required('password'), isToken: false })
    if (mechanism === 'PLAIN') return sending(sasl.authorizationIdentity, required('username'), required('password'))
    if (mechanism === 'OAUTHBEARER') return bearing(required('oauthBearerProvider'))
    if (mechanism === 'AWS') {
      const keys = [required('accessKeyId'), required('secretAccessKey'), sasl.sessionToken]
      return sending(required('authorizationIdentity'), ...keys)
    }
  }
  const provider = required('authenticationProvider').bind(sasl)
  return plugIn(provider, { ...address, logger: logger.namespace(`SaslAuthenticator-${mechanism}`) })
}

function sending(...fields: (string | undefined)[]): SaslClient {
  return async exchange => {
    await exchange(Buffer.from(fields.join('\0')))
  }
}

function bearing(provider: NonNullable<Sasl['oauthBearerProvider']>): SaslClient {
  return async exchange => {
    const token = await provider()
    // A provider that reads the token from an error response returns none.
    if (token?.value == null) throw new Error('oauthBearerProvider has returned no token')
    await oauthClient(async () => token.value, new Map(Object.entries(token.extensions ?? {})))(exchange)
  }
}

/** A plug-in writes and reads its tokens with their sizes. */
function plugIn(
  provider: Mechanism['authenticationProvider'],
  context: Omit<AuthenticationProviderArgs, 'saslAuthenticate'>
): SaslClient {
  return async exchange => {
    const saslAuthenticate: AuthenticationProviderArgs['saslAuthenticate'] = async ({ request, response }) => {
      const reply = await exchange((await request.encode()).subarray(SIZE_BYTES))
      return response ? response.parse(await response.decode(withSize(reply))) : undefined
    }
    await provider({ ...context, saslAuthenticate }).authenticate()
  }
}
