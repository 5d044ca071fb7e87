// Keeps the buffers of a set of partitions filled, through leader changes. It knows nothing of groups or handlers.
import { BrokerLoop, type FetchObserver, type FetchOptions, type LoopOwner } from './broker-loop.ts'
import type { PartitionBuffer } from './partition-buffer.ts'
import { ReadReplicas } from './read-replicas.ts'

/** The reader counts as idle after this time without records. */
const IDLE_AFTER_MS = 2000

export interface FetcherOptions extends FetchOptions {
  readonly maxBufferedBytes: number
  readonly rackId: string
  /** By name, for buffers without an id. */
  readonly topicIds?: ReadonlyMap<string, string> | undefined
}

export class Fetcher implements LoopOwner {
  readonly observer: FetchObserver
  readonly replicas: ReadReplicas
  shareBytes = 0
  activeMs = Number.NEGATIVE_INFINITY
  readonly #options: FetcherOptions
  readonly #loops = new Map<number, BrokerLoop>()
  #routes = new Map<PartitionBuffer, BrokerLoop | undefined>()

  constructor(options: FetcherOptions, observer: FetchObserver) {
    this.observer = observer
    this.#options = options
    this.replicas = new ReadReplicas(options.cluster, options.rackId)
    options.cluster.onMetadata.add(this.route)
  }

  get isIdle(): boolean {
    return performance.now() > this.activeMs + IDLE_AFTER_MS
  }

  /** Replaces the set of partitions. */
  assign(buffers: PartitionBuffer[]): void {
    for (const each of buffers) each.topicId ??= this.#options.topicIds?.get(each.topic)
    const routes = new Map(buffers.map(each => [each, this.#routes.get(each)]))
    for (const [buffer, loop] of this.#routes) if (!routes.has(buffer)) loop?.remove(buffer)
    this.#routes = routes
    this.route()
  }

  remove(buffer: PartitionBuffer): void {
    this.#routes.get(buffer)?.remove(buffer)
    this.#routes.delete(buffer)
  }

  /** Must be called after the reader has changed a buffer. */
  wake(buffer: PartitionBuffer): void {
    this.#routes.get(buffer)?.wakeFor(buffer)
  }

  readonly route = (): void => {
    const used = new Set<BrokerLoop>()
    for (const [buffer, previous] of this.#routes) {
      const nodeId = this.replicas.nodeOf(buffer)
      const loop = this.#loops.get(nodeId) ?? new BrokerLoop(nodeId, this.#options, this)
      this.#loops.set(nodeId, loop)
      used.add(loop)
      if (loop === previous) continue
      previous?.remove(buffer)
      loop.add(buffer)
      this.#routes.set(buffer, loop)
    }
    this.shareBytes = this.#options.maxBufferedBytes / used.size
    for (const loop of used) loop.wake()
  }

  get isRunning(): boolean {
    return [...this.#loops.values()].some(each => each.isRunning)
  }

  /** True while the bytes of a response are arriving. */
  get isReceiving(): boolean {
    return [...this.#loops.values()].some(each => each.isReceiving)
  }

  /** True while a fetch waits for the end of a quota's pause. */
  get isThrottled(): boolean {
    return [...this.#loops.values()].some(each => each.isThrottled)
  }

  close(): void {
    this.#options.cluster.onMetadata.delete(this.route)
    this.assign([])
    if (!this.#options.sharesConnections) for (const loop of this.#loops.values()) loop.abort()
  }
}
