// Reports requests and failed connections as the events and log messages of kafkajs.
import type { Logger } from 'kafkajs'
import {
  type Address,
  ConnectionFailure,
  messageOf,
  nameOf,
  type Observer,
  type SentRequest
} from '../../cluster/transport.ts'
import { apiNameOf, type Failure, kafkajsErrorOf, timesOf, titleOf } from '../errors.ts'
import type { Emitter } from '../hooks/internals.ts'

/** A broker closes the connection of a client with the wrong security protocol, and gives no reason. */
const SECURITY_ADVICE = 'If the broker is running, check that the options ssl and sasl match its listener'

export function observerOf(clientId: string | null, logger: Logger, emitter: Emitter | undefined): Observer {
  const emit = (eventName: `network.${string}`, payload: object): void => {
    try {
      emitter?.emit(eventName, payload)
    } catch (error) {
      logger.error(`A listener has failed: ${messageOf(error)}`, { eventName })
    }
  }
  const payloadOf = (address: Address, request: SentRequest) => {
    const { api, version: apiVersion } = request
    const broker = nameOf(address)
    return Object.assign(timesOf(request), { broker, clientId, apiName: apiNameOf(api), apiKey: api.key, apiVersion })
  }
  return {
    onResponse(address, request, size) {
      const payload = Object.assign(payloadOf(address, request), { size, duration: Date.now() - request.sentMs })
      logger.debug(`Response ${titleOf(request)}`, payload)
      emit('network.request', payload)
    },
    onQueue: (address, queueSize) =>
      emit('network.request_queue_size', { broker: nameOf(address), clientId, queueSize }),
    onFailure(address, failure, { isIdle, hasServed }) {
      const { message, stack } = kafkajsErrorOf(failure)
      const lost = failure instanceof ConnectionFailure ? failure : undefined
      const details = { broker: nameOf(address), clientId, stack }
      const isClosed = lost?.stage === 'closed'
      const isRejected = !hasServed && (isClosed || (lost?.cause as Failure | undefined)?.code === 'ECONNRESET')
      // Brokers close idle connections routinely, and all others when they stop.
      if (isClosed && (isIdle || hasServed)) logger[isIdle ? 'debug' : 'warn'](message, details)
      else logger.error(isRejected && !isIdle ? `${message}. ${SECURITY_ADVICE}` : message, details)
      if (lost?.request) emit('network.request_timeout', payloadOf(address, lost.request))
    }
  }
}
