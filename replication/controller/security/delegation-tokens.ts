// Creates, renews and expires delegation tokens (KIP-48, KIP-373; DelegationTokenControlManager.java). The secret of a
// token is the HMAC of its id. The HMAC is not stored, because every node can compute it from
// delegation.token.secret.key.
import { createHmac, timingSafeEqual } from 'node:crypto'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { RecordOfType } from '../../metadata/records.ts'
import { type Decision, RECORDS_MAX, recordFor } from '../decision.ts'

export type DelegationToken = Readonly<RecordOfType<'DelegationTokenRecord'>>

export interface TokenFacts {
  readonly secret: string
  /** The principal that has sent the request. */
  readonly requester: string
  readonly nowMs: number
  /** delegation.token.max.lifetime.ms */
  readonly maxLifetimeMs: number
  /** delegation.token.expiry.time.ms */
  readonly renewalMs: number
}

export interface NewToken extends Pick<DelegationToken, 'tokenId' | 'owner' | 'renewers'> {
  /** Zero or less means the maximum. */
  readonly lifetimeMs: number
}

export type Expiry = Decision<{ errorCode: number; expiryTimestampMs: number }>

/** Every user may create tokens, and every node keeps all tokens in memory. The following limits bound what one user
 *  can add. */
export const TOKENS_OF_REQUESTER_MAX = 10_000
const NAME_CHARACTERS_MAX = 4096

const hmacs = new WeakMap<DelegationToken, Buffer>()

export function hmacOfToken(secret: string, tokenId: string): Buffer {
  return createHmac('sha512', secret).update(tokenId).digest()
}

/** The response is null if a limit is exceeded. */
export function decideCreateToken(
  image: MetadataImage,
  { lifetimeMs, ...names }: NewToken,
  facts: TokenFacts
): Decision<DelegationToken | null> {
  const { requester, nowMs, maxLifetimeMs, renewalMs } = facts
  const count = [...image.delegationTokens.values()].filter(each => each.requester === requester).length
  if (count >= TOKENS_OF_REQUESTER_MAX || names.renewers.join().length > NAME_CHARACTERS_MAX) {
    return { records: [], response: null }
  }
  const maxTimestamp = Math.min(nowMs + atMost(maxLifetimeMs, lifetimeMs), Number.MAX_SAFE_INTEGER)
  const expirationTimestamp = Math.min(maxTimestamp, nowMs + renewalMs)
  const token = { ...names, requester, issueTimestamp: nowMs, maxTimestamp, expirationTimestamp }
  return { records: [recordFor(image)('DelegationTokenRecord', token)], response: token }
}

export function decideRenewToken(image: MetadataImage, hmac: Buffer, periodMs: number, facts: TokenFacts): Expiry {
  return decideExpireToken(image, hmac, atMost(facts.renewalMs, periodMs), facts)
}

/** A negative period removes the token. */
export function decideExpireToken(
  image: MetadataImage,
  hmac: Buffer,
  periodMs: number,
  { secret, requester, nowMs }: TokenFacts
): Expiry {
  const refusal = (errorCode: number): Expiry => ({ records: [], response: { errorCode, expiryTimestampMs: 0 } })
  const token = tokenWith(image, secret, hmac)
  if (token === undefined) return refusal(ErrorCode.DELEGATION_TOKEN_NOT_FOUND)
  if (![token.owner, ...token.renewers].includes(requester)) return refusal(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
  if (periodMs < 0) {
    const records = [recordFor(image)('RemoveDelegationTokenRecord', token)]
    return { records, response: { errorCode: ErrorCode.NONE, expiryTimestampMs: nowMs } }
  }
  if (token.expirationTimestamp < nowMs) return refusal(ErrorCode.DELEGATION_TOKEN_EXPIRED)
  const expirationTimestamp = Math.min(token.maxTimestamp, nowMs + periodMs)
  const records = [recordFor(image)('DelegationTokenRecord', { ...token, expirationTimestamp })]
  return { records, response: { errorCode: ErrorCode.NONE, expiryTimestampMs: expirationTimestamp } }
}

export function decideRemoveExpiredTokens(image: MetadataImage, nowMs: number): Decision<null> {
  const expired = [...image.delegationTokens.values()].filter(each => each.expirationTimestamp < nowMs)
  const records = expired.slice(0, RECORDS_MAX).map(each => recordFor(image)('RemoveDelegationTokenRecord', each))
  return { records, response: null }
}

export function tokenWith(image: MetadataImage, secret: string, hmac: Buffer): DelegationToken | undefined {
  return [...image.delegationTokens.values()].find(each => hasHmac(each, secret, hmac))
}

function hasHmac(token: DelegationToken, secret: string, hmac: Buffer): boolean {
  const own = hmacs.get(token) ?? hmacOfToken(secret, token.tokenId)
  hmacs.set(token, own)
  return own.length === hmac.length && timingSafeEqual(own, hmac)
}

function atMost(limitMs: number, askedMs: number): number {
  return askedMs > 0 ? Math.min(limitMs, askedMs) : limitMs
}
