// Asks brokers about mirrors. Each broker knows only its own share of a mirror's work, so a survey asks all of them.

import {
  type BrokerMirrors,
  type MirrorReports,
  type MirrorRequest,
  mirrorFields
} from '../../../protocol/calls/mirror.ts'
import { servedOutcome, unpackOutcome } from '../../../protocol/calls/outcome.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { FAILURES, type FailureCode, isFailure, MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { isAllowedOnCluster } from '../requests/cluster-permissions.ts'
import { type Requests, ResponseError, throwIfError } from '../requests/remote.ts'
import type { Survey } from './status.ts'

type AnswerTo<R extends MirrorRequest> = MirrorReports[R['action']]

/** The requests to which a broker responds with its mirrors. */
type SurveyRequest = Exclude<MirrorRequest, { action: 'create' | 'update' | 'verify' }>

/** All that a promotion needs of the world, so that the simulator can run it. */
export interface MirrorCluster {
  liveBrokers(): Promise<readonly BrokerId[]>
  ask(nodeId: BrokerId, request: SurveyRequest): Promise<BrokerMirrors>
  sleep(ms: number): Promise<void>
  /** Never goes back. */
  nowMs(): number
}

type Time = Pick<MirrorCluster, 'sleep' | 'nowMs'>

const REAL_TIME: Time = { sleep: ms => pause(ms), nowMs: () => performance.now() }

export function mirrorCluster(remote: Pick<Requests, 'to' | 'metadata'>, time: Time = REAL_TIME): MirrorCluster {
  return {
    ...time,
    liveBrokers: async () => (await remote.metadata([])).brokers.map(each => each.nodeId).sort((a, b) => a - b),
    ask: (nodeId, request) => askBroker(remote, nodeId, request)
  }
}

export async function askBroker<R extends MirrorRequest>(
  remote: Pick<Requests, 'to'>,
  nodeId: BrokerId,
  request: R
): Promise<AnswerTo<R>> {
  return answerIn(await remote.to(nodeId, describeCluster, mirrorFields(request)), request)
}

/** Asks any broker. A change is answered when that broker has applied it. */
export async function askAny<R extends MirrorRequest>(remote: Pick<Requests, 'any'>, request: R): Promise<AnswerTo<R>> {
  return answerIn(await remote.any(describeCluster, mirrorFields(request)), request)
}

/** The mirror of each read-only topic. Empty if this user or this broker cannot tell. */
export async function mirrorsOfTopics(remote: Pick<Requests, 'any'>): Promise<ReadonlyMap<string, string>> {
  try {
    if (!(await isAllowedOnCluster(remote, 'DESCRIBE'))) return new Map()
    const { mirrors } = await askAny(remote, { action: 'status', name: null })
    const running = mirrors.filter(each => each.mirror.promotedMs < 0)
    return new Map(
      running.flatMap(({ mirror, topics }) =>
        topics.filter(each => !each.isPromoted).map(each => [each.name, mirror.name])
      )
    )
  } catch (error) {
    if (isFailure(error)) return new Map()
    throw error
  }
}

/** Asks all live brokers. Throws only if none of them answers. */
export async function surveyMirrors(
  cluster: Pick<MirrorCluster, 'liveBrokers' | 'ask'>,
  request: SurveyRequest = { action: 'status', name: null }
): Promise<Survey> {
  const nodeIds = await cluster.liveBrokers()
  const results = await Promise.all(
    nodeIds.map(nodeId =>
      cluster.ask(nodeId, request).catch(error => {
        if (!isFailure(error)) throw error
        return { nodeId, error }
      })
    )
  )
  const answers = results.filter(each => 'mirrors' in each)
  const failed = results.filter(each => 'error' in each)
  if (answers.length === 0) throw failed[0]?.error ?? new MoldauError('ERR_DISCONNECTED', 'no broker is running')
  return { answers, silent: failed.map(({ nodeId, error }) => ({ nodeId, reason: error.message })) }
}

function answerIn<R extends MirrorRequest>(response: ResponseOf<typeof describeCluster>, request: R): AnswerTo<R> {
  const action: R['action'] = request.action
  const { errorCode, errorMessage } = response
  if (errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) {
    const permissions =
      action === 'status' ? 'the permission DESCRIBE' : 'one of the permissions ALTER, ALTER_CONFIGS and CREATE'
    const denial = new ResponseError(errorCode, 'mirrors')
    denial.message = `this user lacks ${permissions} on the cluster; see 'moldau acl allow'`
    throw denial
  }
  throwIfError(errorCode, 'mirrors', errorMessage)
  const { failure, message, report } = servedOutcome(unpackOutcome(response, 'mirrorResponse', action), 'mirrors')
  if (report !== undefined) return report
  const code = failure ?? ''
  const isAboutSource = ['create', 'update', 'verify'].includes(action) && !code.match(/USAGE|CONFIG|NAME/)
  const isKnown = Object.hasOwn(FAILURES, code) && !isAboutSource
  throw new MoldauError(isKnown ? (code as FailureCode) : 'ERR_REQUEST_FAILED', message)
}
