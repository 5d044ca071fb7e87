// Watches the running handlers: reports slow ones, and limits how long the member waits for them.

import type { Failure } from '../../errors.ts'
import { kafkajs } from '../../hooks/stock.ts'
import type { Runner } from './runner.ts'

/** The member must have rejoined before the coordinator's timer expires. */
const REBALANCE_SHARE = 0.9

/** Since when the member waits for its handlers, and why. */
export interface Wait {
  readonly sinceMs: number
  readonly reason: 'rebalance' | 'stop'
}

/** Returns an error if a handler has exceeded `handlerTimeout`. */
export function checkHandlers({ running, settings, logger }: Runner, ofAll: Wait | undefined): Failure | undefined {
  const { groupId, handlerTimeout, sessionTimeout, rebalanceTimeout, heartbeatInterval } = settings
  const nowMs = performance.now()
  let timeout: Failure | undefined
  for (const each of running.values()) {
    const { progressMs } = each.task
    const { topic, partition, position, revokedMs } = each.task.partition
    const wait: Wait | undefined = revokedMs === undefined ? ofAll : { sinceMs: revokedMs, reason: 'rebalance' }
    each.task.stampProgress()
    // A wait for the coordinator, or for the write of a dead letter, has deadlines of its own, and is not the handler's.
    const isInHandler = each.task.hasCalledHandler && !each.task.isWaiting
    const silentMs = isInHandler ? Math.round(nowMs - progressMs) : 0
    const handler = `The handler for offset ${position} of topic ${topic}, partition ${partition}`
    const details = { groupId, topic, partition, offset: String(position) }
    if (silentMs >= handlerTimeout) {
      each.released.open()
      const message = `${handler} has exceeded the handlerTimeout of ${handlerTimeout} ms. The consumer leaves its group until the handler returns`
      timeout ??= Object.assign(new kafkajs.KafkaJSError(message), details)
    } else if (silentMs >= sessionTimeout && each.reportedMs !== progressMs) {
      each.reportedMs = progressMs
      logger.warn(`${handler} has been running for ${silentMs} ms`, details)
    }
    if (wait === undefined || each.released.isOpen) continue
    // A member that is removed for joining late starts another rebalance, which in turn removes the record's next owner.
    const untilMs =
      wait.reason === 'rebalance'
        ? wait.sinceMs + Math.max(REBALANCE_SHARE * rebalanceTimeout - heartbeatInterval, rebalanceTimeout / 2)
        : Math.max(wait.sinceMs, progressMs) + Math.max(rebalanceTimeout, sessionTimeout)
    if (nowMs < untilMs) continue
    each.released.open()
    logger.warn(`${handler} is still running, and the ${wait.reason} continues without it`, details)
  }
  return timeout
}
