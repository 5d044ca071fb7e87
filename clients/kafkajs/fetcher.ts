// The fetcher of clients/cluster, with the events, log entries and errors of kafkajs.
import type { Logger } from 'kafkajs'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchObserver } from '../cluster/fetch/broker-loop.ts'
import { Fetcher as BaseFetcher, type FetcherOptions } from '../cluster/fetch/fetcher.ts'
import { LONGEST_WAIT_MS } from '../cluster/fetch/plan.ts'
import type { Cluster } from './cluster.ts'
import { type Failure, kafkajsErrorOf } from './errors.ts'
import type { Emitter } from './hooks/internals.ts'
import { logRetry } from './quiet-logger.ts'

interface Options extends FetcherOptions, Pick<FetchObserver, 'onFetched'> {
  readonly cluster: Cluster
  readonly logger: Logger
  readonly emitter: Emitter
  onFailure(error: Failure): void
}

const UNREADABLE: unknown[] = [ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.UNKNOWN_SERVER_ERROR]

export class Fetcher extends BaseFetcher {
  readonly #options: Options
  #reportedMs = performance.now()

  constructor(options: Options) {
    super(options, observerOf(options))
    this.#options = options
  }

  /** kafkajs emits fetch events also without an active partition, and applications use them to see that it is alive. */
  reportIfIdle(): void {
    const { cluster, maxWaitMs } = this.#options
    if (performance.now() < this.#reportedMs + Math.min(maxWaitMs, LONGEST_WAIT_MS)) return
    this.#reportedMs = performance.now()
    if (this.isRunning) return
    for (const nodeId of cluster.brokers.listed.keys()) {
      this.observer.onRequest?.(nodeId)
      this.observer.onResponse?.(nodeId, 0)
    }
  }
}

function observerOf({ logger, emitter, onFetched, onFailure }: Options): FetchObserver {
  return {
    onFetched,
    onFailure: error => onFailure(kafkajsErrorOf(error)),
    onRequest: nodeId => emitter.emit('consumer.fetch_start', { nodeId: String(nodeId) }),
    // kafkajs always reports 0 batches.
    onResponse: (nodeId, duration) =>
      emitter.emit('consumer.fetch', { numberOfBatches: 0, duration, nodeId: String(nodeId) }),
    onRetry({ error: cause, nodeId, buffers, failures, response }) {
      const error = kafkajsErrorOf(cause)
      const { topic, partition, fetchOffset } = buffers[0]!
      if (UNREADABLE.includes(response?.errorCode))
        logger.warn(`A partition cannot be read: ${error.message}`, { topic, partition, offset: String(fetchOffset) })
      else logRetry(logger, failures, error, response ? { topic, partition } : { nodeId, topic })
    }
  }
}
