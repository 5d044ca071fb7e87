// dd-trace adds a second listener to the promise of a handler, which ends the asynchronous stack trace before the marker
// of awaiters.ts. So the marker is repeated between the tracer and the application's handler.
import type { Consumer } from 'kafkajs'
import { markerByHeartbeat } from '../../cluster/awaiters.ts'

export function markHandlers(consumer: Consumer): void {
  const { run } = consumer
  consumer.run = (config = {}) => {
    const { eachMessage, eachBatch } = config
    return run.call(consumer, {
      ...config,
      ...(eachMessage && { eachMessage: marked(eachMessage) }),
      ...(eachBatch && { eachBatch: marked(eachBatch) })
    })
  }
}

function marked<P extends { heartbeat: object }>(handler: (payload: P) => Promise<void>): typeof handler {
  return payload => markerByHeartbeat.get(payload.heartbeat)?.(() => handler(payload)) ?? handler(payload)
}
