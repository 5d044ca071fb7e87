// The call with which a command or the console claims a seek, a redrive or a replay.
import { hash } from 'node:crypto'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { CallHandler } from './call.ts'

const RUN_ID_LENGTH_MAX = 64

export const onClaim: CallHandler<'claimRequest'> = {
  // Only those who may execute an action can keep others from it.
  permissions: ({ step, isOfGroup, resource }) => {
    if (step === 'read') return [{ key: isOfGroup ? 'group' : 'topic', name: resource }]
    return [{ key: isOfGroup ? 'readGroup' : 'writeTopic', name: resource }]
  },
  audit: null,
  handle: ({ step, isOfGroup, resource, identity, runId, expected }, { services: { claims, clock } }) => {
    if (runId.length > RUN_ID_LENGTH_MAX) return { errorCode: ErrorCode.INVALID_REQUEST }
    const action = hash('sha256', JSON.stringify([isOfGroup, resource, identity]), 'base64')
    const nowMs = clock.monotonicMs()
    if (step === 'hold') claims.hold(action, runId, expected, nowMs)
    else if (step === 'end') claims.end(action, runId, nowMs)
    else if (step !== 'read') return { errorCode: ErrorCode.INVALID_REQUEST }
    return { claimResponse: [{ lastRun: claims.lastRun(action) }] }
  }
}
