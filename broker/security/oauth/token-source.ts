// Gets the token with which a broker or a command logs in. The token is fetched from an identity provider with the
// grant `client_credentials` (RFC 6749, section 4.4), read from a file, or, for tests, created without a signature.

import { isFailure } from '../../../protocol/failure.ts'
import { type FileReader, failSetting, type Properties, valueIn } from '../../config/security-properties.ts'
import type { Clock } from '../../runtime/clock.ts'
import { type LoginModule, optionsAfter } from '../sasl/jaas.ts'
import { ProviderEndpoint, type ProviderRequest } from './provider.ts'
import { ProviderOutage } from './provider-outage.ts'

const ENDPOINT = 'sasl.oauthbearer.token.endpoint.url'
const URLENCODE = 'sasl.oauthbearer.header.urlencode'
const DEFAULT_LIFETIME_S = 3600
/** How long a failed token request, or a token without a stated lifetime, is cached. */
const SHORT_MS = 1000

/** Throws ERR_CONFIG. */
export function tokenSource(
  properties: Properties,
  jaas: LoginModule['options'],
  files: FileReader,
  clock: Clock
): () => Promise<string> {
  if (!properties.get(ENDPOINT)) return unsignedTokens(jaas, clock)
  const endpoint = new ProviderEndpoint(properties, ENDPOINT, jaas, files)
  if (endpoint.isFile) return async () => (await endpoint.read()).trim()
  const requests = tokenRequests(properties, jaas)
  const usedPart = valueIn(properties, 'sasl.login.refresh.window.factor')
  let token: Promise<string>
  let renewMs = Number.NEGATIVE_INFINITY
  let last: { readonly text: string; readonly expiresMs: number } | null = null
  const renew = async (): Promise<string> => {
    renewMs = Number.POSITIVE_INFINITY
    try {
      const { access_token: text, expires_in: seconds } = endpoint.parse(await readAny(endpoint, requests))
      if (typeof text !== 'string') throw endpoint.failure('the response contains no access_token')
      const lifetimeMs = Number(seconds) * 1000 || SHORT_MS
      last = { text, expiresMs: clock.monotonicMs() + lifetimeMs }
      renewMs = clock.monotonicMs() + lifetimeMs * usedPart
    } catch (error) {
      renewMs = clock.monotonicMs() + SHORT_MS
      if (last === null || last.expiresMs <= renewMs) throw error
    }
    return last.text
  }
  return () => {
    if (clock.monotonicMs() >= renewMs) token = renew()
    return token
  }
}

/** After a refusal, tries the other request. That one comes first from then on if it succeeds. */
async function readAny(endpoint: ProviderEndpoint, requests: ProviderRequest[]): Promise<string> {
  try {
    return await endpoint.read(requests[0])
  } catch (error) {
    if (requests.length === 1 || !isFailure(error) || error instanceof ProviderOutage) throw error
    const text = await endpoint.read(requests[1])
    requests.reverse()
    return text
  }
}

/** RFC 6749, section 2.3.1, asks for form-encoded credentials, but some providers do not decode them. Unless the
 *  setting decides, there is a request for each form. */
function tokenRequests(properties: Properties, jaas: LoginModule['options']): ProviderRequest[] {
  const id = properties.get('sasl.oauthbearer.client.credentials.client.id') ?? jaas.get('clientId')
  const secret = properties.get('sasl.oauthbearer.client.credentials.client.secret') ?? jaas.get('clientSecret')
  const scope = properties.get('sasl.oauthbearer.scope') ?? jaas.get('scope')
  if (!id || !secret) failSetting(`${ENDPOINT} needs clientId and clientSecret in sasl.jaas.config`)
  const choice = properties.get(URLENCODE)?.trim().toLowerCase()
  if (choice && choice !== 'true' && choice !== 'false') failSetting(`${URLENCODE} must be true or false`)
  const forms = new Set<string>()
  if (choice !== 'true') forms.add(`${id}:${secret}`)
  if (choice !== 'false') forms.add(`${formEncoded(id)}:${formEncoded(secret)}`)
  return [...forms].map(credentials => ({
    method: 'POST',
    headers: {
      'content-type': 'application/x-www-form-urlencoded',
      authorization: `Basic ${Buffer.from(credentials).toString('base64')}`
    },
    body: new URLSearchParams({ grant_type: 'client_credentials', ...(scope && { scope }) }).toString()
  }))
}

const formEncoded = (text: string): string => new URLSearchParams([['', text]]).toString().slice('='.length)

/** The options are those of Kafka's OAuthBearerUnsecuredLoginCallbackHandler. */
function unsignedTokens(jaas: LoginModule['options'], clock: Clock): () => Promise<string> {
  const claims: Record<string, unknown> = Object.fromEntries(optionsAfter(jaas, 'unsecuredLoginStringClaim_'))
  if (Object.keys(claims).length === 0) failSetting(`authentication with OAUTHBEARER needs ${ENDPOINT}`)
  for (const [name, text] of optionsAfter(jaas, 'unsecuredLoginNumberClaim_')) claims[name] = Number(text)
  // The first character of a list is its separator.
  for (const [name, text] of optionsAfter(jaas, 'unsecuredLoginListClaim_'))
    claims[name] = text.slice(1).split(text.charAt(0))
  const lifetimeS = Number(jaas.get('unsecuredLoginLifetimeSeconds')) || DEFAULT_LIFETIME_S
  return async () => {
    const { UnsecuredJWT } = await import('jose')
    const iat = Math.floor(clock.nowMs() / 1000)
    return new UnsecuredJWT({ ...claims, iat, exp: iat + lifetimeS }).encode()
  }
}
