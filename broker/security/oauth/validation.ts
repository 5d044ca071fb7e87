// Checks the JSON Web Tokens of OAUTHBEARER logins (KIP-768): signature, times, issuer and audience.
import type { JWTPayload, JWTVerifyOptions } from 'jose'
import { isFailure } from '../../../protocol/failure.ts'
import { checkBuiltIn, failSetting, type Properties, valueIn } from '../../config/security-properties.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { LoginModule } from '../sasl/jaas.ts'
import { LoginFailure } from '../sasl/mechanism.ts'
import type { ValidateToken } from '../sasl/oauthbearer.ts'
import { KeySet, type KeySetParts } from './key-set.ts'

export interface TokenValidator {
  readonly validate: ValidateToken
  close(): void
}

/**
 * Kafka uses this class by default. The class lets any client claim to be any user, so in moldau it must be configured
 * explicitly.
 */
export const UNSECURED_VALIDATOR =
  'org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler'

const HANDLER = 'sasl.server.callback.handler.class'
const JWKS = 'sasl.oauthbearer.jwks.endpoint.url'

/** Throws ERR_CONFIG. */
export async function openValidator(
  properties: Properties,
  jaas: LoginModule['options'],
  parts: KeySetParts
): Promise<TokenValidator> {
  checkBuiltIn(properties, 'sasl.oauthbearer.jwt.validator.class')
  if (properties.get(HANDLER) === UNSECURED_VALIDATOR) {
    parts.logger.warn({ warning: `${HANDLER}: tokens need no signature, so every client can be any user` }, 'settings')
    return { validate: refusing(unsigned(jaas, parts.clock)), close: () => {} }
  }
  if (!properties.get(JWKS)) {
    failSetting(`OAUTHBEARER needs ${JWKS}; to accept unsigned tokens in tests, set ${HANDLER}=${UNSECURED_VALIDATOR}`)
  }
  for (const claim of ['audience', 'issuer'] as const) {
    const expected = `sasl.oauthbearer.expected.${claim}` as const
    const waiver = `sasl.oauthbearer.allow.unverified.${claim}` as const
    if (!properties.get(expected) && !valueIn(properties, waiver))
      failSetting(`OAUTHBEARER needs ${expected}, or ${waiver}=true`)
  }
  const keys = new KeySet(properties, jaas, parts)
  await keys.open()
  return { validate: refusing(signed(properties, keys, parts.clock)), close: () => keys.close() }
}

/** jose's key sets contain only public keys, so the algorithms `none` and HMAC are refused. */
function signed(properties: Properties, keys: KeySet, clock: Clock): ValidateToken {
  const audience = [...valueIn(properties, 'sasl.oauthbearer.expected.audience')]
  const issuer = valueIn(properties, 'sasl.oauthbearer.expected.issuer')
  const rules = {
    clockTolerance: valueIn(properties, 'sasl.oauthbearer.clock.skew.seconds'),
    ...(audience.length > 0 && { audience }),
    ...(issuer && { issuer })
  }
  return async token => {
    const payload = await verified(token, keys, { ...rules, currentDate: new Date(clock.nowMs()) })
    const claim = valueIn(properties, 'sasl.oauthbearer.sub.claim.name')
    return identityIn(payload, claim, rules.clockTolerance, clock.nowMs())
  }
}

/** Several keys fit a token if they share an id, or if the token names none. jose leaves these to its caller. */
async function verified(token: string, keys: KeySet, rules: JWTVerifyOptions): Promise<JWTPayload> {
  const { errors, jwtVerify } = await import('jose')
  try {
    return (await jwtVerify(token, keys.keyOf, rules)).payload
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, rules)).payload
      } catch (failure) {
        // A TypeError means a key that is too short.
        if (!(failure instanceof errors.JWSSignatureVerificationFailed || failure instanceof TypeError)) throw failure
      }
    }
    throw new errors.JWSSignatureVerificationFailed()
  }
}

function unsigned(jaas: LoginModule['options'], clock: Clock): ValidateToken {
  const option = (name: string): string | undefined => jaas.get(`unsecuredValidator${name}`) || undefined
  const clockTolerance = (Number(option('AllowableClockSkewMs')) || 0) / 1000
  return async token => {
    const { UnsecuredJWT } = await import('jose')
    const { payload } = UnsecuredJWT.decode(token, { clockTolerance, currentDate: new Date(clock.nowMs()) })
    const scopes = [payload[option('ScopeClaimName') ?? 'scope']].flat().join(' ').split(' ')
    const missing = option('RequiredScope')
      ?.split(' ')
      .find(each => !scopes.includes(each))
    if (missing) throw new LoginFailure(`the scope ${missing} is missing`)
    return identityIn(payload, option('PrincipalClaimName') ?? 'sub', clockTolerance, clock.nowMs())
  }
}

function identityIn(
  payload: JWTPayload,
  claim: string,
  skewS: number,
  nowMs: number
): Awaited<ReturnType<ValidateToken>> {
  const subject = payload[claim]
  if (typeof subject !== 'string' || subject.trim() === '') throw new LoginFailure(`the claim ${claim} is missing`)
  if (payload.exp === undefined) throw new LoginFailure('the claim exp is missing')
  // A token that is accepted only because of the clock skew gets the rest of the skew, or its session would end at once.
  const expiresS = payload.exp * 1000 > nowMs ? payload.exp : payload.exp + skewS
  return { principal: `User:${subject}`, expiresMs: expiresS * 1000 }
}

/** Keeps only the message of jose's errors, because the other properties of these errors contain the token's claims. */
function refusing(validate: ValidateToken): ValidateToken {
  return token =>
    validate(token).catch((error: Error) => {
      throw isFailure(error) ? error : new LoginFailure(error.message.slice(0, 200))
    })
}
