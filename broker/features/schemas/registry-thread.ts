// The broker's way to its schema registry, which runs in a thread so that no schema delays a produce request. The first
// request starts the thread, and nothing of the registry is loaded before.

import { isFailure } from '../../../protocol/failure.ts'
import type { Replication } from '../../../replication/controller/topics/auto-create.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { AuditLog, Change, Sender } from '../../audit/audit-log.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { httpAddress } from '../../config/endpoints.ts'
import { threadHeapMb } from '../../config/process-memory.ts'
import { type Address, isLoopback } from '../../net/network.ts'
import type { Logger } from '../../runtime/logger.ts'
import { Thread, threadProgram } from '../../runtime/thread.ts'
import type { Authorizer } from '../../security/acls/authorizer.ts'
import type { Security } from '../../security/security.ts'
import { resultOfWrite } from './logged-changes.ts'
import type { RegistryRequest, RegistryResponse } from './registry/calls.ts'
import type { Level } from './registry/config.ts'
import { CANNOT_LOG_IN, RegistryError, storeFailed, tooLarge } from './registry/errors.ts'
import type { Skipped } from './registry/reading.ts'
import type { FromRegistry, ToRegistry, WorkerSettings } from './registry-worker.ts'

export interface RegistryThreadOptions {
  readonly config: BrokerConfig
  readonly logger: Logger
  readonly audit: AuditLog
  readonly metadata: MetadataCache
  readonly authorizer: Authorizer
  readonly security: Pick<Security, 'interBrokerProperties'>
  /** Where a client on this machine reaches the inter-broker listener. */
  readonly address: () => Address
  readonly clusterId: () => string
  readonly replication: () => Replication
  /** How far the clock of this machine is ahead of the cluster's. */
  readonly clockOffsetMs?: () => number
}

const PROGRAM = threadProgram('registry-worker', import.meta.url)
export const REQUEST_BYTES_MAX = 4 * 1024 * 1024
const WAITING_MAX = 4096
const WAITING_CHARACTERS_MAX = 8 * REQUEST_BYTES_MAX
/** The share of the heap's size that the stored schemas may take. */
const STATE_SHARE = 0.25
/** How often the thread is told of renewed certificates and passwords, of the size of the cluster, and of its time. */
const REFRESH_MS = 1000
const SKIPPED_LINES_MAX = 1000

/** With `auto`, the registry is served if it has a listener of its own, or if only this machine can reach it. */
export function isRegistryOn(config: BrokerConfig): boolean {
  const choice = config.get('moldau.schema.registry')
  if (!config.isBroker || choice !== 'auto') return config.isBroker && choice === 'on'
  const http = config.get('moldau.http.listener')
  const isLocal = http !== 'off' && isLoopback(httpAddress(http).host)
  return (isLocal && config.get('moldau.console') !== 'off') || config.get('moldau.schema.registry.listener') !== 'off'
}

interface Waiting {
  readonly caller: Sender | null
  changes: readonly Change[]
  readonly characters: number
  readonly resolve: (response: RegistryResponse) => void
}

export class RegistryThread {
  readonly #o: RegistryThreadOptions
  readonly #waiting = new Map<number, Waiting>()
  readonly #listeners = new Set<(mayHaveRemoved: boolean) => void>()
  readonly #thread: Thread<ToRegistry, FromRegistry>
  #waitingCharacters = 0
  #lastId = 0
  #isClosed = false
  #hasCurrentAcls = false
  #hasCurrentTopics = false
  #toldMs = 0
  #skippedLines = 0

  constructor(options: RegistryThreadOptions) {
    this.#o = options
    const { heapBytes } = options.config.memory
    const bytesMax = Math.floor(heapBytes * STATE_SHARE)
    this.#thread = new Thread({
      program: PROGRAM,
      inheritsFlags: false,
      heapMb: threadHeapMb(heapBytes) + (2 * bytesMax) / 2 ** 20,
      data: () => this.#settings(bytesMax),
      onMessage: message => this.#received(message),
      onError: error => options.logger.error({ err: error }, 'schema-registry-failed'),
      onExit: () => this.#ended()
    })
    options.metadata.onChange((image, { partitions }) => {
      const topic = image.topicsByName.get(options.config.get('moldau.schema.registry.topic') as string)
      if (this.#thread.isRunning && topic && partitions.has(topic.topicId))
        this.#thread.post({ kind: 'partition-changed' })
    })
    if (!options.authorizer.isEnabled) return
    options.metadata.onChange((_image, { acls, createdTopics, deletedTopics }) => {
      if (createdTopics.size + deletedTopics.size > 0) this.#hasCurrentTopics = false
      if (acls.size > 0) this.#hasCurrentAcls = false
    })
  }

  /** Never rejects. Without a caller, the request has all permissions. */
  readonly call = (request: RegistryRequest, caller: Sender | null = null): Promise<RegistryResponse> => {
    const characters = request.url.length + request.body.length
    const refusal = this.#refusalOf(characters) ?? this.#prepareThread()
    if (refusal !== null) return Promise.resolve(refusal.response)
    const checked = caller !== null && this.#o.authorizer.isEnabled
    const known = checked ? { principal: caller.principal, clientHost: caller.clientHost } : null
    return new Promise(resolve => {
      const id = ++this.#lastId
      this.#waiting.set(id, { caller, changes: [], characters, resolve })
      this.#waitingCharacters += characters
      const failoverMs = this.#o.config.get('moldau.schema.registry.failover.ms')
      this.#thread.post({ kind: 'request', id, request, caller: known, failoverMs })
      if (this.#waiting.size === 1) this.#thread.keepProcessAlive(true)
    })
  }

  /** From the first request on, `listener` is called soon after any version was added or deleted on any node. */
  onChange(listener: (mayHaveRemoved: boolean) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#thread.end()
  }

  #refusalOf(characters: number): RegistryError | null {
    const { authorizer } = this.#o
    if (this.#isClosed) return new RegistryError(503, 'The broker is stopping')
    if (authorizer.isEnabled && !authorizer.isLoaded) return new RegistryError(503, 'The broker is starting')
    if (characters > REQUEST_BYTES_MAX) return tooLarge(`A request may have ${REQUEST_BYTES_MAX} bytes`)
    const isFull = this.#waiting.size >= WAITING_MAX || this.#waitingCharacters + characters > WAITING_CHARACTERS_MAX
    return isFull ? new RegistryError(429, 'Too many requests are waiting for the registry; try again') : null
  }

  #prepareThread(): RegistryError | null {
    try {
      this.#tellWhatHasChanged()
      return null
    } catch (error) {
      if (isFailure(error, 'ERR_CONFIG')) return storeFailed(`${CANNOT_LOG_IN}: ${error.message}`)
      this.#o.logger.error({ err: error }, 'schema-registry-failed')
      return storeFailed("The registry's thread cannot start; the broker's log has the reason")
    }
  }

  #tellWhatHasChanged(): void {
    const { config, metadata, authorizer, security, replication } = this.#o
    if (!this.#thread.isRunning || performance.now() - this.#toldMs > REFRESH_MS) {
      const properties = [...security.interBrokerProperties()]
      const clockOffsetMs = this.#o.clockOffsetMs?.() ?? 0
      this.#thread.post({ kind: 'cluster', properties, replication: replication(), clockOffsetMs })
      this.#toldMs = performance.now()
    }
    if (!authorizer.isEnabled) return
    if (!this.#hasCurrentTopics) this.#thread.post({ kind: 'topics', names: [...metadata.image.topicsByName.keys()] })
    this.#hasCurrentTopics = true
    if (this.#hasCurrentAcls) return
    this.#hasCurrentAcls = true
    this.#thread.post({
      kind: 'acls',
      acls: [...metadata.image.acls.values()],
      superUsers: config.get('super.users'),
      allowsIfNoAcl: config.get('allow.everyone.if.no.acl.found')
    })
  }

  #settings(bytesMax: number): WorkerSettings {
    const { config, address, clusterId } = this.#o
    return {
      nodeId: config.nodeId,
      address: address(),
      clusterId: clusterId(),
      topic: config.get('moldau.schema.registry.topic') as string,
      defaultLevel: config.get('moldau.schema.registry.compatibility').toUpperCase() as Level,
      ignoredGroups: config.get('moldau.schema.registry.ignored.groups'),
      comparisonHeapMb: threadHeapMb(config.memory.heapBytes),
      bytesMax
    }
  }

  #received(message: FromRegistry): void {
    const { logger, authorizer } = this.#o
    if (message.kind === 'changed') for (const listener of this.#listeners) listener(message.mayHaveRemoved)
    else if (message.kind === 'bug') logger.error({ err: message.error }, 'schema-registry-failed')
    else if (message.kind === 'writing') {
      const waiting = this.#waiting.get(message.id)
      if (waiting) waiting.changes = message.changes
    } else if (message.kind === 'skipped') this.#logSkipped(message.records)
    else {
      const { id, response, denied } = message
      const caller = this.#waiting.get(id)?.caller
      // Logs and counts the denial as any other.
      if (denied && caller) authorizer.allows(caller, denied.operation, denied.kind, denied.name, 'SchemaRegistry')
      this.#answer(id, response)
    }
  }

  /** A topic of something else than schemas must not fill the log, so later records get one line for each fetch. */
  #logSkipped(records: readonly Skipped[]): void {
    for (const [index, each] of records.entries()) {
      const further = ++this.#skippedLines > SKIPPED_LINES_MAX ? records.length - index - 1 : undefined
      this.#o.logger.warn({ ...each, further }, 'schema-record-skipped')
      if (further !== undefined) return
    }
  }

  #answer(id: number, response: RegistryResponse): void {
    const waiting = this.#waiting.get(id)
    this.#waiting.delete(id)
    this.#waitingCharacters -= waiting?.characters ?? 0
    if (this.#waiting.size === 0 && !this.#isClosed) this.#thread.keepProcessAlive(false)
    const result = resultOfWrite(response)
    if (waiting?.caller && result) {
      for (const each of waiting.changes) this.#o.audit.write(waiting.caller, 'SchemaRegistry', each, result)
    }
    waiting?.resolve(response)
  }

  #ended(): void {
    this.#hasCurrentTopics = false
    this.#hasCurrentAcls = false
    const { response } = this.#isClosed
      ? new RegistryError(503, 'The broker is stopping')
      : storeFailed("The registry's thread has failed; the broker's log has the reason")
    for (const id of [...this.#waiting.keys()]) this.#answer(id, response)
    for (const listener of this.#listeners) listener(true)
  }
}
