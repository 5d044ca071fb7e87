// Asks brokers for the id of an idempotent producer, until one of them returns an id.
import { ErrorCode } from '../../../protocol/errors.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { pause } from '../../../storage/files/pause.ts'
import { checkProducerId } from '../checkers/answers.ts'
import type { History } from '../checkers/replicas/history.ts'
import type { Courier } from '../world/courier.ts'

export interface ProducerId {
  readonly producerId: number
  readonly producerEpoch: number
}

const INIT_VERSION = 4
const RESPONSE_TIMEOUT_MS = 5000

/** Returns null if the producer was stopped before it got an id. */
export async function requestProducerId(
  courier: Courier,
  history: History,
  isStopping: () => boolean
): Promise<ProducerId | null> {
  const { clock, random } = courier.room
  while (!isStopping()) {
    const request = { transactionalId: null, transactionTimeoutMs: 60_000 }
    const answer = await courier.askAny(initProducerId, INIT_VERSION, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind === 'answered' && answer.response.errorCode === ErrorCode.NONE) {
      checkProducerId(history, courier.clientId, answer.response)
      return answer.response
    }
    await pause(clock, 50 + random.below(200))
  }
  return null
}
