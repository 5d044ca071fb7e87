// The producer id for sends outside of transactions. Any broker gives a new one.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { Cluster } from '../cluster.ts'
import { type Connection, UnsupportedApi } from '../connection.ts'
import { mayPass, ResponseError } from '../errors.ts'
import { ignore, Shared } from '../waiting.ts'
import {
  INIT_PRODUCER_ID,
  type ProducerIdAndEpoch,
  type ProducerIdSource,
  TRANSACTION_TIMEOUT_MS
} from './producer-id.ts'

/** After a refusal, the next request for an id waits this long. The cluster may be upgraded, or an ACL added. */
const REFUSAL_MS = 60_000

/** The cluster in which an id was first used. Another cluster at the same address gives that id to another producer. */
const clusterIds = new WeakMap<ProducerIdAndEpoch, string | null>()

export interface IdempotenceOptions {
  readonly cluster: Cluster
  /** Ids that the earlier producers of this client have released. */
  readonly released?: ProducerIdAndEpoch[]
  ask<T>(question: (connection: Pick<Connection, 'send'>) => Promise<T>): Promise<T>
  /** If present, a send that can have no id is written without one, and this is called the first time. */
  readonly onRefusal?: ((error: Error) => void) | undefined
}

export class Idempotence implements ProducerIdSource {
  readonly isRequired: boolean
  readonly #o: IdempotenceOptions
  readonly #renewal = new Shared<null, ProducerIdAndEpoch | undefined>()
  #current: ProducerIdAndEpoch | undefined
  #refusedUntilMs = 0
  #hasWarned = false
  #hasRejected = false
  /** The error with which a broker has responded to the latest request for an id. Undefined if that has succeeded. */
  #lastResponse: ResponseError | undefined
  /** True from a refusal until a broker gives an id. */
  #isRefused = false

  constructor(options: IdempotenceOptions) {
    this.#o = options
    this.isRequired = options.onRefusal === undefined
  }

  appliesTo(acks: number): boolean {
    return acks === -1 && (this.#current !== undefined || performance.now() >= this.#refusedUntilMs)
  }

  prepare(): void {
    if (this.#current === undefined) this.writingTo().catch(ignore)
  }

  async writingTo(): Promise<ProducerIdAndEpoch | undefined> {
    const idAndEpoch = this.#current ?? (await this.#renewal.run(null, () => this.#renew()))
    const clusterId = this.#o.cluster.latest?.clusterId
    if (idAndEpoch === undefined || clusterId === undefined) return idAndEpoch
    if (!clusterIds.has(idAndEpoch)) clusterIds.set(idAndEpoch, clusterId)
    if (clusterIds.get(idAndEpoch) === clusterId) return idAndEpoch
    this.retire(idAndEpoch)
    return await this.writingTo()
  }

  retire(idAndEpoch: ProducerIdAndEpoch): void {
    if (idAndEpoch === this.#current) this.#current = undefined
  }

  /** A topic with a message format before version 2 cannot store a producer id. */
  mayReplace(_idAndEpoch: ProducerIdAndEpoch, errorCode: unknown): boolean {
    return !this.isRequired && errorCode === ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT
  }

  replace(idAndEpoch: ProducerIdAndEpoch, error: Error): void {
    this.retire(idAndEpoch)
    this.#noteRefusal(error)
  }

  noteRejected(): void {
    this.#hasRejected = true
    // Some services respond with a retriable error for ever. Once a send has used up its retries, that is a refusal too.
    if (!this.isRequired && !this.#isRefused && this.#lastResponse !== undefined) this.#noteRefusal(this.#lastResponse)
    // A user who may write to no topic gets no id either. The ACL that repairs one repairs both.
    this.#refusedUntilMs = 0
  }

  /** Leaves the id to the next producer of this client, because a broker keeps each id for a day. Only when no send is
   *  open. The batch of a rejected send may still be on its way, so its sequence numbers are not known. */
  release(): void {
    if (this.#current !== undefined && !this.#hasRejected) this.#o.released?.push(this.#current)
    this.#current = undefined
    this.#hasRejected = false
  }

  async #renew(): Promise<ProducerIdAndEpoch | undefined> {
    try {
      this.#current = this.#o.released?.pop() ?? (await this.#ask())
      this.#lastResponse = undefined
      this.#isRefused = false
    } catch (error) {
      this.#lastResponse = error instanceof ResponseError ? error : undefined
      const isRefusal =
        error instanceof UnsupportedApi || (error instanceof ResponseError && (this.#isRefused || !mayPass(error)))
      if (this.isRequired || !isRefusal) throw error
      this.#noteRefusal(error)
    }
    return this.#current
  }

  #ask(): Promise<ProducerIdAndEpoch> {
    return this.#o.ask(async connection => {
      const request = { transactionalId: null, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS }
      const { errorCode, producerId, producerEpoch } = await connection.send(INIT_PRODUCER_ID, request, { upTo: 4 })
      if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, 'producer id')
      return { producerId, producerEpoch }
    })
  }

  #noteRefusal(error: Error): void {
    this.#isRefused = true
    this.#refusedUntilMs = performance.now() + REFUSAL_MS
    if (!this.#hasWarned) this.#o.onRefusal?.(error)
    this.#hasWarned = true
  }
}
