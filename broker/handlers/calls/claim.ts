// The call with which a command or the console claims a seek, a redrive, a replay or a change of administrators.
import { hash } from 'node:crypto'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { CallHandler } from './call.ts'

const RUN_ID_LENGTH_MAX = 64

export const onClaim: CallHandler<'claimRequest'> = {
  // Only those who may execute an action can keep others from it.
  permissions: ({ step, isOfGroup, resource }) => {
    // A run may have removed its own permission. Only administrators can know the id with which it ends.
    if (!isOfGroup && resource === '') return step === 'end' ? [] : ['alter']
    if (step === 'read') return [{ key: isOfGroup ? 'group' : 'topic', name: resource }]
    return [{ key: isOfGroup ? 'readGroup' : 'writeTopic', name: resource }]
  },
  audit: null,
  handle: ({ step, isOfGroup, resource, identity, runId, expected }, { context, services: { claims, clock } }) => {
    if (runId.length > RUN_ID_LENGTH_MAX) return { errorCode: ErrorCode.INVALID_REQUEST }
    const action = hash('sha256', JSON.stringify([isOfGroup, resource, identity]), 'base64')
    const nowMs = clock.monotonicMs()
    if (step === 'hold') claims.hold(action, runId, expected, nowMs)
    else if (step === 'end') claims.end(action, runId, nowMs)
    else if (step !== 'read') return { errorCode: ErrorCode.INVALID_REQUEST }
    const { principal, clientHost } = context
    return { claimResponse: [{ lastRun: claims.lastRun(action), principal, clientHost }] }
  }
}
