// The producer id for sends outside of transactions. Any broker gives a new one.
import type { Logger } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Cluster } from '../../kafkajs/cluster.ts'
import type { Failure } from '../../kafkajs/errors.ts'
import { UnsupportedApi } from '../connection.ts'
import { mayPass, ResponseError } from '../errors.ts'
import { ignore, Shared } from '../waiting.ts'
import { type Identities, type Identity, INIT_PRODUCER_ID, TRANSACTION_TIMEOUT_MS } from './producer-id.ts'

/** After a refusal, the next request for an id waits this long. The cluster may be upgraded, or an ACL added. */
const REFUSAL_MS = 60_000

/** The cluster in which an id was first used. Another cluster at the same address gives that id to another producer. */
const clusterIds = new WeakMap<Identity, string | null>()

export class ProducerIds implements Identities {
  /** True with `idempotent: true`. By default, a send that can have no id is written without one. */
  readonly isRequired: boolean
  readonly #cluster: Cluster
  readonly #logger: Logger
  readonly #renewal = new Shared<null, Identity | undefined>()
  #current: Identity | undefined
  #refusedUntilMs = 0
  #hasWarned = false
  #hasRejected = false

  constructor(cluster: Cluster, logger: Logger, isRequired: boolean) {
    this.#cluster = cluster
    this.#logger = logger
    this.isRequired = isRequired
  }

  appliesTo(acks: number): boolean {
    return acks === -1 && (this.#current !== undefined || performance.now() >= this.#refusedUntilMs)
  }

  prepare(): void {
    if (this.#current === undefined) this.writingTo().catch(ignore)
  }

  async writingTo(): Promise<Identity | undefined> {
    const identity = this.#current ?? (await this.#renewal.run(null, () => this.#renew()))
    const clusterId = this.#cluster.latest?.clusterId
    if (identity === undefined || clusterId === undefined) return identity
    if (!clusterIds.has(identity)) clusterIds.set(identity, clusterId)
    if (clusterIds.get(identity) === clusterId) return identity
    this.retire(identity)
    return await this.writingTo()
  }

  retire(identity: Identity): void {
    if (identity === this.#current) this.#current = undefined
  }

  /** A topic with a message format before version 2 cannot store a producer id. */
  replaceIfExpired(identity: Identity, error: Failure): boolean {
    if (this.isRequired || error.code !== ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT) return false
    this.retire(identity)
    this.#noteRefusal(error)
    return true
  }

  noteRejected(): void {
    this.#hasRejected = true
    // A user who may write to no topic gets no id either. The ACL that repairs one repairs both.
    this.#refusedUntilMs = 0
  }

  /** Leaves the id to the next producer of this client, because a broker keeps each id for a day. Only when no send is
   *  open. The batch of a rejected send may still be on its way, so its sequence numbers are not known. */
  release(): void {
    if (this.#current !== undefined && !this.#hasRejected) this.#cluster.siblings.idleIdentities.push(this.#current)
    this.#current = undefined
    this.#hasRejected = false
  }

  async #renew(): Promise<Identity | undefined> {
    try {
      this.#current = this.#cluster.siblings.idleIdentities.pop() ?? (await this.#ask())
    } catch (error) {
      const isRefusal = error instanceof UnsupportedApi || (error instanceof ResponseError && !mayPass(error))
      if (this.isRequired || !isRefusal) throw error
      this.#noteRefusal(error)
    }
    return this.#current
  }

  #ask(): Promise<Identity> {
    return this.#cluster.brokers.askAny(async connection => {
      const request = { transactionalId: null, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS }
      const { errorCode, producerId, producerEpoch } = await connection.send(INIT_PRODUCER_ID, request, { upTo: 4 })
      if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, 'producer id')
      return { producerId, producerEpoch }
    })
  }

  #noteRefusal({ message }: Error): void {
    this.#refusedUntilMs = performance.now() + REFUSAL_MS
    if (!this.#hasWarned)
      this.#logger.warn(`The broker refuses idempotence, so a retry can duplicate or reorder records: ${message}`)
    this.#hasWarned = true
  }
}
