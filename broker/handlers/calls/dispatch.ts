// Finds the private calls in a DescribeCluster request, and applies their handlers. Only this file reads those fields,
// and it gives each handler nothing but its own argument.

import { BROKER_CALLS, type CallField, COMMANDS } from '../../../protocol/calls/calls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { Attempt } from '../base/attempt.ts'
import type { Services } from '../base/services.ts'
import { type CallCheck, type CallHandler, type Part, permissionsOf, type Situation } from './call.ts'
import { onClaim } from './claim.ts'
import { onMirror } from './mirror.ts'
import { onQuarantine } from './quarantine.ts'
import { onQueueDefaults } from './queue-defaults.ts'
import { onRebuild } from './rebuild.ts'
import { onDetails, onLagHistory, onMeasures, onPlacement, onPrograms, onStatus, onTrafficHistory } from './reports.ts'
import { onRetry } from './retry.ts'
import { onRollback } from './rollback.ts'
import { onSchemas } from './schemas.ts'
import { onStore } from './store.ts'
import { onUndelete } from './undelete.ts'

type Request = RequestOf<typeof describeCluster>

export const CALL_HANDLERS: { readonly [Key in CallField]: CallHandler<Key> } = {
  storeRequest: onStore,
  mirrorRequest: onMirror,
  undeleteRequest: onUndelete,
  rebuildRequest: onRebuild,
  quarantineRequest: onQuarantine,
  retryRequest: onRetry,
  queueDefaultsRequest: onQueueDefaults,
  claimRequest: onClaim,
  rollbackTo: onRollback,
  schemaRequest: onSchemas,
  includeStatus: onStatus,
  includeDetails: onDetails,
  includeTrafficHistory: onTrafficHistory,
  lagHistoryOf: onLagHistory,
  includeMeasures: onMeasures,
  includePrograms: onPrograms,
  includePlacement: onPlacement
}

interface Asked {
  readonly field: CallField
  readonly handler: CallHandler<CallField, unknown>
  readonly argument: unknown
}

/** A field asks for its call unless it is false, null or an empty list. Of a list, only the first element counts. */
function askedIn(request: Request): Asked[] {
  return (Object.keys(BROKER_CALLS) as CallField[]).flatMap(field => {
    const value = request[field]
    const argument = Array.isArray(value) ? (value[0] ?? null) : value
    if (argument === null || argument === false) return []
    return { field, handler: CALL_HANDLERS[field] as Asked['handler'], argument }
  })
}

const isCommand = ({ field }: Asked): boolean => field in COMMANDS

/** The error code for the first permission that the caller lacks for a command, or NONE. */
export function commandRefusal(request: Request, check: CallCheck): number {
  const commands = askedIn(request).filter(isCommand)
  for (const { key, name } of commands.flatMap(each => permissionsOf(each.handler, each.argument, check))) {
    const errorCode = check.refusal(key, name)
    if (errorCode !== ErrorCode.NONE) return errorCode
  }
  return ErrorCode.NONE
}

export function withAllowedCalls(request: Request, check: CallCheck): Request {
  const denied = askedIn(request).filter(
    each => !permissionsOf(each.handler, each.argument, check).every(({ key, name }) => check.has(key, name))
  )
  const defaults = denied.map(({ field }) => [field, BROKER_CALLS[field].argument.shape.fallback])
  return { ...request, ...Object.fromEntries(defaults) }
}

export function visiblePartOf(response: Part, check: CallCheck): Part {
  return Object.assign({}, response, ...Object.values(CALL_HANDLERS).map(each => each.visible?.(response, check)))
}

/** Null if the request has no command. Of several, only the first is carried out. */
export function answerCommand(request: Request, situation: Situation): Promise<Part> | null {
  const command = askedIn(request).find(isCommand)
  return command ? answer(command, situation) : null
}

export async function answerReports(request: Request, situation: Situation): Promise<Part> {
  const response: Part = {}
  for (const asked of askedIn(request)) {
    if (!isCommand(asked)) Object.assign(response, await answer(asked, situation))
  }
  return response
}

async function answer(asked: Asked, situation: Situation): Promise<Part> {
  const { clock, measures } = situation.services
  const beganMs = clock.monotonicMs()
  try {
    return await asked.handler.handle(asked.argument, situation)
  } finally {
    measures.timesOfCall(BROKER_CALLS[asked.field].name).add(clock.monotonicMs() - beganMs)
  }
}

export function attemptsIn(request: Request, response: Part, services: Services): Attempt[] {
  return askedIn(request).flatMap(({ handler, argument }) => handler.audit?.(argument, response, services) ?? [])
}
