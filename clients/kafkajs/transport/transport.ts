// The options of `new Kafka()` as a transport of clients/cluster.
import type tls from 'node:tls'
import type { KafkaConfig, Logger } from 'kafkajs'
import { VERSION } from '../../../broker/version.ts'
import { KAFKAJS_SOFTWARE } from '../../../protocol/constants.ts'
import type { Transport } from '../../cluster/transport.ts'
import type { Emitter } from '../hooks/internals.ts'
import { invalidOption } from '../option-checks.ts'
import { withoutRepeats } from '../quiet-logger.ts'
import { SaslLogin } from './login.ts'
import { observerOf } from './observer.ts'
import { openSocket } from './socket.ts'

export interface TransportOptions extends KafkaConfig {
  readonly logger: Logger
  readonly instrumentationEmitter?: Emitter | undefined
  readonly maxInFlightRequests?: number | undefined
}

export type CompleteOptions = TransportOptions &
  Required<Pick<KafkaConfig, 'connectionTimeout' | 'requestTimeout' | 'socketFactory'>>

/** As in Kafka's Java client. It includes the TLS handshake. */
const CONNECTION_TIMEOUT_MS = 10_000
/** The defaults of kafkajs. */
const REQUEST_TIMEOUT_MS = 30_000
const AUTHENTICATION_TIMEOUT_MS = 10_000
const REAUTHENTICATION_MS = 10_000

export function withDefaults<T extends TransportOptions>(given: T): T & CompleteOptions {
  return {
    ...given,
    connectionTimeout: given.connectionTimeout ?? CONNECTION_TIMEOUT_MS,
    requestTimeout: given.requestTimeout ?? REQUEST_TIMEOUT_MS,
    socketFactory: given.socketFactory ?? openSocket
  }
}

export function transportOf(options: CompleteOptions): Transport {
  const {
    clientId = 'kafkajs',
    ssl = null,
    enforceRequestTimeout = true,
    sasl,
    socketFactory,
    requestTimeout
  } = options
  // The encoder would refuse it in each connection's first request, which looks like a failure that can pass.
  if (typeof (clientId ?? '') !== 'string') throw invalidOption('clientId', 'a string', clientId)
  const logger = withoutRepeats(options.logger).namespace('Connection')
  const thresholdMs = options.reauthenticationThreshold ?? REAUTHENTICATION_MS
  return {
    clientId,
    software: { name: KAFKAJS_SOFTWARE, version: VERSION },
    connectTimeoutMs: options.connectionTimeout,
    requestTimeoutMs: enforceRequestTimeout ? requestTimeout : Number.POSITIVE_INFINITY,
    loginTimeoutMs: Math.max(requestTimeout, options.authenticationTimeout ?? AUTHENTICATION_TIMEOUT_MS),
    maxInFlight: options.maxInFlightRequests || undefined,
    observer: observerOf(clientId, logger, options.instrumentationEmitter),
    connect({ host, port }, onConnect) {
      const socket = socketFactory({ host, port, ssl: ssl as tls.ConnectionOptions, onConnect })
      // A socket factory may set an idle timeout.
      socket.on('timeout', () => socket.emit('error', new Error('the socket has timed out')))
      return socket
    },
    loginAt: address => (sasl ? new SaslLogin(sasl, address, logger, thresholdMs) : undefined)
  }
}
