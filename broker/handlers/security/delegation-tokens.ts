// CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken and DescribeDelegationToken (KIP-48, KIP-373). A
// token lets a job log in as the token's owner without the owner's password.
import { ErrorCode } from '../../../protocol/errors.ts'
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { describeDelegationToken } from '../../../protocol/messages/describe-delegation-token.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import { LEVEL_WITH_TOKENS } from '../../../replication/controller/features/features.ts'
import {
  type DelegationToken,
  decideCreateToken,
  decideExpireToken,
  decideRenewToken,
  type Expiry,
  hmacOfToken,
  type TokenFacts
} from '../../../replication/controller/security/delegation-tokens.ts'
import { ANONYMOUS, type RequestContext, splitPrincipal } from '../../net/request-context.ts'
import { on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'config' | 'clock' | 'controller' | 'authorizer' | 'metadata'>

const NO_TIME = -1
const NO_TIMES = { issueTimestampMs: NO_TIME, expiryTimestampMs: NO_TIME, maxTimestampMs: NO_TIME }

export const onCreateDelegationToken = handler({
  api: createDelegationToken,
  forwards: 'whole',
  permissions: { owner: on('USER', 'CREATE_TOKENS', 'if the owner is another user') },
  // `handle` checks these permissions itself, because the owner and the renewers of a token need no permissions.
  guard: null,
  handle: async (request, context, services: Needs) => {
    const { ownerPrincipalType, ownerPrincipalName, maxLifetimeMs: lifetimeMs } = request
    const requester = context.principal
    const owner = ownerPrincipalName ? `${ownerPrincipalType}:${ownerPrincipalName}` : requester
    const renewers = request.renewers.map(joinPrincipal)
    const names = namesOf({ owner, requester })
    const refusal = (errorCode: number) => ({ ...names, ...NO_TIMES, errorCode })
    const facts = factsOf(context, services)
    if (typeof facts === 'number') return refusal(facts)
    if (services.metadata.image.metadataVersion < LEVEL_WITH_TOKENS) return refusal(ErrorCode.UNSUPPORTED_VERSION)
    if (owner !== requester && !services.authorizer.allows(context, 'CREATE_TOKENS', 'USER', owner)) {
      return refusal(ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED)
    }
    if (![owner, ...renewers].every(each => each.startsWith('User:'))) return refusal(ErrorCode.INVALID_PRINCIPAL_TYPE)
    const token = await services.controller.decideAndShow((image, { random }) =>
      decideCreateToken(image, { tokenId: random.uuid(), owner, renewers, lifetimeMs }, facts)
    )
    if (token === null) return refusal(ErrorCode.POLICY_VIOLATION)
    return {
      ...names,
      issueTimestampMs: token.issueTimestamp,
      expiryTimestampMs: token.expirationTimestamp,
      maxTimestampMs: token.maxTimestamp,
      tokenId: token.tokenId,
      hmac: hmacOfToken(facts.secret, token.tokenId)
    }
  }
})

export const onRenewDelegationToken = handler({
  api: renewDelegationToken,
  forwards: 'whole',
  permissions: {},
  guard: null,
  handle: ({ hmac, renewPeriodMs }, context, services) =>
    changeExpiry(decideRenewToken, hmac, renewPeriodMs, context, services)
})

export const onExpireDelegationToken = handler({
  api: expireDelegationToken,
  forwards: 'whole',
  permissions: {},
  guard: null,
  handle: ({ hmac, expiryTimePeriodMs }, context, services) =>
    changeExpiry(decideExpireToken, hmac, expiryTimePeriodMs, context, services)
})

export const onDescribeDelegationToken = handler({
  api: describeDelegationToken,
  permissions: {
    token: on('DELEGATION_TOKEN', 'DESCRIBE', 'to see a token of another user'),
    owner: on('USER', 'DESCRIBE_TOKENS', 'to see all tokens of that user')
  },
  // `handle` checks these permissions itself, because the owner and the renewers of a token need no permissions.
  guard: null,
  handle: ({ owners }, context, services: Needs) => {
    const facts = factsOf(context, services)
    if (typeof facts === 'number') return { errorCode: facts }
    const { authorizer, metadata } = services
    const asked = owners && new Set(owners.map(joinPrincipal))
    const isShown = ({ tokenId, owner, requester, renewers }: DelegationToken): boolean => {
      const involved = [owner, requester, ...renewers]
      if (asked !== null && !involved.some(each => asked.has(each))) return false
      return (
        involved.includes(context.principal) ||
        authorizer.wouldAllow(context, 'DESCRIBE', 'DELEGATION_TOKEN', tokenId) ||
        authorizer.wouldAllow(context, 'DESCRIBE_TOKENS', 'USER', owner)
      )
    }
    const tokens = [...metadata.image.delegationTokens.values()].filter(isShown).map(token => ({
      ...token,
      ...namesOf(token),
      expiryTimestamp: token.expirationTimestamp,
      hmac: hmacOfToken(facts.secret, token.tokenId),
      renewers: token.renewers.map(splitPrincipal)
    }))
    return { errorCode: ErrorCode.NONE, tokens }
  }
})

async function changeExpiry(
  decide: typeof decideExpireToken,
  hmac: Buffer,
  periodMs: number,
  context: RequestContext,
  services: Needs
): Promise<Expiry['response']> {
  const facts = factsOf(context, services)
  if (typeof facts === 'number') return { errorCode: facts, expiryTimestampMs: NO_TIME }
  return await services.controller.decideAndShow(image => decide(image, hmac, periodMs, facts))
}

/**
 * Returns an error code if the caller cannot use tokens. A client that has logged in with a token must not create more
 * tokens, because the client could otherwise extend its access forever (KafkaApis.allowTokenRequests).
 */
function factsOf(context: RequestContext, { config, clock }: Needs): TokenFacts | number {
  const secret = config.get('delegation.token.secret.key')
  const isAllowed = context.principal !== ANONYMOUS && context.isDelegated !== true
  const isAtController = context.listener === 'controller' && !context.isForwarded
  if (!secret && (isAllowed || isAtController)) return ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED
  if (!secret || !isAllowed) return ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
  return {
    secret,
    requester: context.principal,
    nowMs: Math.floor(clock.nowMs()),
    maxLifetimeMs: config.get('delegation.token.max.lifetime.ms'),
    renewalMs: config.get('delegation.token.expiry.time.ms')
  }
}

function namesOf({ owner, requester }: Pick<DelegationToken, 'owner' | 'requester'>) {
  const { principalType, principalName } = splitPrincipal(requester)
  return {
    ...splitPrincipal(owner),
    tokenRequesterPrincipalType: principalType,
    tokenRequesterPrincipalName: principalName
  }
}

function joinPrincipal({ principalType, principalName }: ReturnType<typeof splitPrincipal>): string {
  return `${principalType}:${principalName}`
}
