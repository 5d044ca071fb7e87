// The private calls by which brokers change the state of features (STEPS in protocol/calls/calls.ts). Like the
// AlterPartition request that carries them, they need ClusterAction, and are not in the audit log.

import { STEPS } from '../../protocol/calls/calls.ts'
import { jsonBytes, parseObject } from '../../protocol/calls/json.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { alterPartition } from '../../protocol/messages/alter-partition.ts'
import type { RequestDraft, RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { brokerEpochRefusal, type Decision, type Rules, refused } from '../../replication/controller/decision.ts'
import { decideMirrorStep, type MirrorStep } from '../../replication/controller/mirrors/mirrors.ts'
import { decideStoreChanges } from '../../replication/controller/object-store/store-state.ts'
import { decideQueueDefaults, type QueueDefaultsStep } from '../../replication/controller/queue-defaults.ts'
import { decideRestoreStep, type RestoreStep } from '../../replication/controller/restore.ts'
import {
  decideUndeleteStep,
  parseUndeleteStep,
  type UndeleteStep
} from '../../replication/controller/undelete/steps.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { type QueueStep, queueTopicsTable } from '../../replication/metadata/queue-topics.ts'
import type { Controller } from './controller.ts'

type Request = RequestOf<typeof alterPartition>
type Response = ResponseDraft<typeof alterPartition>

/** The steps that travel as JSON. Only brokers send them, so most of their fields are not checked. */
interface JsonSteps {
  readonly restoreStep: RestoreStep
  readonly mirrorStep: MirrorStep
  readonly undeleteStep: UndeleteStep
  readonly queueStep: QueueStep
  readonly queueDefaultsStep: QueueDefaultsStep
}

export function stepRequest<Key extends keyof JsonSteps>(
  sender: { readonly nodeId: BrokerId; brokerEpoch(): number },
  field: Key,
  step: JsonSteps[Key]
): RequestDraft<typeof alterPartition> {
  return { brokerId: sender.nodeId, brokerEpoch: sender.brokerEpoch(), [field]: jsonBytes(step) }
}

export function hasStep(request: RequestDraft<typeof alterPartition>): boolean {
  return Object.keys(STEPS).some(field => field in request)
}

/** Each returns null if the request lacks its step. */
const HANDLERS: Record<keyof typeof STEPS, (controller: Controller, request: Request) => Promise<Response> | null> = {
  restoreStep: (controller, request) =>
    request.restoreStep && takeRestoreStep(controller, request, request.restoreStep),
  mirrorStep: (controller, request) => request.mirrorStep && takeMirrorStep(controller, request, request.mirrorStep),
  undeleteStep: (controller, request) =>
    request.undeleteStep && takeUndeleteStep(controller, request, request.undeleteStep),
  queueStep: (controller, request) => request.queueStep && takeQueueStep(controller, request, request.queueStep),
  queueDefaultsStep: (controller, request) =>
    request.queueDefaultsStep && takeQueueDefaultsStep(controller, request, request.queueDefaultsStep),
  storeChanges: (controller, request) =>
    request.storeChanges.length > 0 ? changeStoreState(controller, request) : null
}

/** Null if the request has no step. */
export function answerStep(controller: Controller, request: Request): Promise<Response> | null {
  for (const handle of Object.values(HANDLERS)) {
    const response = handle(controller, request)
    if (response !== null) return response
  }
  return null
}

async function takeRestoreStep(controller: Controller, request: Request, step: Buffer): Promise<Response> {
  const restoreRefusals = await takeStep(controller, request, (image, rules) =>
    decideRestoreStep(image, parseObject(step, 'the step of the restore is not JSON'), rules)
  )
  return { restoreRefusals }
}

async function takeMirrorStep(controller: Controller, request: Request, step: Buffer): Promise<Response> {
  const refusals = await takeStep(controller, request, (image, rules) =>
    decideMirrorStep(image, parseObject(step, 'the step of the mirror is not JSON'), rules)
  )
  const metadataEnd = controller.metadataLog.highWatermark
  await controller.whenKnown()
  return { mirrorOutcome: [{ refusals, metadataEnd }] }
}

async function takeUndeleteStep(controller: Controller, request: Request, step: Buffer): Promise<Response> {
  let notes: readonly string[] = []
  let createsTopic = false
  const [refusal = null] = await takeStep(controller, request, (image, rules) => {
    const { records, response } = decideUndeleteStep(image, parseUndeleteStep(step), rules)
    notes = response.notes
    createsTopic = records.some(each => each.type === 'TopicRecord')
    return { records, response: response.refusal === null ? [] : [response.refusal] }
  })
  const metadataEnd = controller.metadataLog.highWatermark
  if (createsTopic) await controller.whenKnown()
  return { undeleteOutcome: [{ refusal, notes, metadataEnd }] }
}

/** The memory limit does not apply: the settings of groups bound the entries, and a subscription waits for its own. */
async function takeQueueStep(controller: Controller, request: Request, step: Buffer): Promise<Response> {
  const { entries } = parseObject<QueueStep>(step, 'the step of the queues is not JSON')
  const isTaken = await controller.decideUnlimited(image =>
    brokerEpochRefusal(image, request.brokerId, request.brokerEpoch)
      ? { records: [], response: false }
      : { records: entries.map(([groupId, ids]) => queueTopicsTable.entry(groupId).record(image, ids)), response: true }
  )
  return { queueOutcome: isTaken ? [{ metadataEnd: controller.metadataLog.highWatermark }] : [] }
}

async function takeQueueDefaultsStep(controller: Controller, request: Request, json: Buffer): Promise<Response> {
  const step = parseObject<QueueDefaultsStep>(json, 'the step of the queue is not JSON')
  const notRegistered = refused(ErrorCode.REQUEST_TIMED_OUT, `broker ${request.brokerId} is not registered yet`)
  const outcome = await controller
    .decideAndShow((image, rules) =>
      brokerEpochRefusal(image, request.brokerId, request.brokerEpoch)
        ? { records: [], response: notRegistered }
        : decideQueueDefaults(image, step, rules)
    )
    .catch(error => {
      if (!isFailure(error, 'ERR_LIMIT')) throw error
      return refused(ErrorCode.POLICY_VIOLATION, error.message)
    })
  return { queueDefaultsOutcome: [{ ...outcome, metadataEnd: controller.metadataLog.highWatermark }] }
}

/** Returns the refusals. */
async function takeStep(
  controller: Controller,
  { brokerId, brokerEpoch }: Request,
  decide: (image: MetadataImage, rules: Rules) => Decision<string[]>
): Promise<string[]> {
  try {
    return await controller.decide((image, rules) =>
      brokerEpochRefusal(image, brokerId, brokerEpoch)
        ? { records: [], response: [`broker ${brokerId} is not registered`] }
        : decide(image, rules)
    )
  } catch (error) {
    if (!isFailure(error, 'ERR_LIMIT') && !isFailure(error, 'ERR_MALFORMED')) throw error
    return [error.message]
  }
}

/** The memory limit does not apply: the entries are bounded, and without them the disks would fill. */
async function changeStoreState(controller: Controller, request: Request): Promise<Response> {
  const errorCodes = await controller.decideUnlimited((image, { voters }) => decideStoreChanges(image, request, voters))
  const metadataEnd = controller.metadataLog.highWatermark
  return { storeOutcomes: errorCodes.map(errorCode => ({ errorCode, metadataEnd })) }
}
