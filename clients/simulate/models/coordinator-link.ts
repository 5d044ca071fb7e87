// Sends the requests of a model client to the coordinator of its group, and finds the coordinator again after errors.

import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { Target } from '../raw-producer.ts'
import type { Courier } from '../world/courier.ts'
import { demand } from '../world/violation.ts'

const FIND_VERSION = 3
const RESPONSE_TIMEOUT_MS = 4000
const UNAVAILABLE: readonly ErrorCode[] = [
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
]

/** Sends one FindCoordinator request to a random broker. Returns null if the response names no coordinator. */
export async function coordinatorOf(
  courier: Courier,
  { kind, key }: Target,
  timeoutMs: number
): Promise<number | null> {
  const request = { key, keyType: kind === 'group' ? 0 : 1 }
  const { response } = await courier.askAny(findCoordinator, FIND_VERSION, request, timeoutMs)
  return response?.errorCode === ErrorCode.NONE ? response.nodeId : null
}

export class CoordinatorLink {
  readonly courier: Courier
  readonly groupId: string
  /** -1 while the coordinator is unknown. */
  nodeId = -1
  readonly #dropsResponse: () => boolean

  /** Members drop some responses on purpose, because faults seldom lose exactly the response that changes an
   *  assignment. */
  constructor(courier: Courier, groupId: string, dropsResponse = (): boolean => false) {
    this.#dropsResponse = dropsResponse
    this.courier = courier
    this.groupId = groupId
  }

  /** Returns null if no response came. `waitMs` is the time for which the coordinator may hold the request. */
  async ask<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    waitMs = 0
  ): Promise<ResponseOf<A> | null> {
    const { courier } = this
    if (this.nodeId < 0) {
      const nodeId = await coordinatorOf(courier, { kind: 'group', key: this.groupId }, RESPONSE_TIMEOUT_MS)
      if (nodeId === null) return null
      this.nodeId = nodeId
    }
    const answer = await courier.ask(this.nodeId, api, version, request, RESPONSE_TIMEOUT_MS + waitMs)
    if (answer.kind === 'answered' && !this.#dropsResponse()) return answer.response
    this.nodeId = -1
    return null
  }

  /** Returns true if there is no error. Throws for an error that is neither `expected` nor caused by a change of the
   *  coordinator, because any other error is fatal for real clients. */
  isSuccess(api: Api, errorCode: ErrorCode, expected: readonly ErrorCode[]): boolean {
    if (errorCode === ErrorCode.NONE) return true
    if (UNAVAILABLE.includes(errorCode)) this.nodeId = -1
    else {
      const message = (): string => `${this.courier.clientId}: ${api.name} has returned ${errorName(errorCode)}`
      demand(expected.includes(errorCode), 'member-errors', message)
    }
    return false
  }
}
