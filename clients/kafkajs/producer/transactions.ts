// Runs the transactions of one producer by the rules of transaction-state.ts. A transaction ends only after all its calls.
import assert from 'node:assert'
import type { Transaction } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { flatten, keyOf } from '../../cluster/by-topic.ts'
import type { ProducerIdAndEpoch, ProducerIdSource } from '../../cluster/produce/producer-id.ts'
import { ignore, Shared } from '../../cluster/waiting.ts'
import type { Cluster } from '../cluster.ts'
import type { Failure } from '../errors.ts'
import { errorOf, kafkajsErrorOf, means } from '../errors.ts'
import { kafkajs } from '../hooks/stock.ts'
import { type Claim, oldestFirst } from '../siblings.ts'
import { Sender, type SenderOptions } from './sender.ts'
import { type RequestOptions, TransactionRequests } from './transaction-requests.ts'
import { type Event, INITIAL, isNothingToAbort, mayReplace, mayWrite, type State, step } from './transaction-state.ts'

/** A transaction under this producer's id that keeps a consumer waiting for this long is taken for that of a killed
 *  predecessor. */
const ABANDONED_MS = 2000

const refusal = (message: string): Error => new kafkajs.KafkaJSNonRetriableError(message)

export class Transactions implements ProducerIdSource {
  readonly transactionalId: string
  readonly isRequired = true
  readonly #sender: Sender
  readonly #cluster: Cluster
  readonly #requests: TransactionRequests
  readonly #afterCall: () => Promise<void>
  /** The calls that need a coordinator. */
  readonly #calls = new Set<Promise<unknown>>()
  readonly #preparing = new Shared<'epoch' | 'predecessor', void>()
  /** Without KIP-890, the partitions of the current transaction. */
  readonly #added = new Set<string>()
  #adding: { places: TopicPartition[]; done: Promise<void> } | undefined
  /** The end of the last request to a coordinator. They are sent one at a time, in the order of their calls. */
  #last: Promise<unknown> = Promise.resolve()
  #closing: Promise<unknown> | undefined
  /** Set if the current transaction has found its producer id expired. */
  #replacing: Promise<void> | undefined
  #current: Transaction | undefined
  /** The offsets of the current transaction. */
  #sent: (TopicPartition & { offset: string; claim: Claim | undefined })[] = []
  /** The open transaction of another instance, and when it was first seen. */
  #foreign: { startedAt: number; seenMs: number } | undefined
  #state: State = INITIAL

  constructor(options: SenderOptions & RequestOptions, afterCall: () => Promise<void>) {
    this.#afterCall = afterCall
    this.transactionalId = options.transactionalId
    this.#cluster = options.cluster
    this.#sender = new Sender(options, this)
    this.#requests = new TransactionRequests(options, () => this.#step({ kind: 'doubted' }))
  }

  #step(event: Event): void {
    this.#state = step(this.#state, event)
  }

  /** Resolves when the calls have ended. */
  async idle(): Promise<void> {
    await this.#sender.idle()
    while (this.hasCalls) await Promise.allSettled(this.#calls)
  }

  get hasCalls(): boolean {
    return this.#calls.size > 0
  }

  async #track<T>(call: Promise<T>): Promise<T> {
    this.#calls.add(call)
    try {
      return await call
    } finally {
      this.#calls.delete(call)
      await this.#afterCall()
    }
  }

  /** Ends the retries for sends that have missed their deadlines. */
  close(): void {
    this.#requests.close()
  }

  /** Aborts a transaction that a killed instance has left open. One that a live instance runs ends sooner, and this
   *  producer may be its standby. */
  replacePredecessor(): Promise<void> {
    return this.#preparing.run('predecessor', async () => {
      if (this.#state.idAndEpoch !== undefined) return
      const startedAt = await this.#requests.startOfOpenTransaction()
      if (startedAt !== this.#foreign?.startedAt) this.#foreign = { startedAt, seenMs: performance.now() }
      else if (startedAt >= 0 && performance.now() > this.#foreign.seenMs + ABANDONED_MS) await this.#initialize()
    })
  }

  async #initialize(): Promise<void> {
    if (this.#state.phase === 'idle') await this.#preparing.run('epoch', () => this.#prepare())
  }

  async #prepare(): Promise<void> {
    this.#failIfFenced()
    if (this.#state.due === 'abort') await this.#end(false)
    if (this.#state.due !== 'init') return
    const idAndEpoch = await this.#requests.init(this.#state.idAndEpoch).catch(error => {
      this.#step({ kind: 'init-failed' })
      return this.#noteFencing(error)
    })
    this.#step({ kind: 'initialized', idAndEpoch })
  }

  begin(): Promise<Transaction> {
    return this.#track(this.#begin())
  }

  async #begin(): Promise<Transaction> {
    const { releases } = this.#cluster.siblings
    await this.#closing
    await this.#initialize()
    // Applications compare the texts of these refusals, so they are kafkajs's.
    if (this.#state.phase !== 'idle') {
      throw refusal(
        'There is already an ongoing transaction for this producer. Please end the transaction before beginning another.'
      )
    }
    this.#step({ kind: 'begun' })
    this.#added.clear()
    this.#sent = []
    this.#replacing = undefined
    const isActive = (): boolean => this.#current === transaction && this.#state.phase === 'open'
    const whileOpen =
      <A extends unknown[], R>(action: (...values: A) => Promise<R>) =>
      (...values: A): Promise<R> =>
        isActive() ? action(...values) : Promise.reject(refusal('Cannot continue to use transaction once ended'))
    const closing = (committed: boolean) => async (): Promise<void> => {
      const closed = this.#close(committed)
      this.#closing = closed.catch(ignore)
      await this.#track(closed)
    }
    const transaction: Transaction = {
      isActive,
      send: whileOpen(this.#sender.send),
      sendBatch: whileOpen(this.#sender.sendBatch),
      sendOffsets: whileOpen(given => this.#track(this.#sendOffsets(given, releases))),
      commit: whileOpen(closing(true)),
      abort: whileOpen(closing(false))
    }
    this.#current = transaction
    return transaction
  }

  appliesTo(): boolean {
    return true
  }

  /** The partitions of all leaders are added in one request, because a coordinator refuses a second one meanwhile. */
  async writingTo(places: TopicPartition[]): Promise<ProducerIdAndEpoch> {
    if (this.#replacing !== undefined) await this.#replacing
    const idAndEpoch = this.#write()
    const missing = idAndEpoch.transactionVersion === 2 ? [] : places.filter(each => !this.#added.has(keyOf(each)))
    if (missing.length === 0) return idAndEpoch
    const add = async (): Promise<void> => {
      const all = this.#adding!.places
      this.#adding = undefined
      await this.#store(async current => {
        if (current.transactionVersion === 1) await this.#requests.addPartitions(current, all).catch(this.#noteFencing)
      })
      for (const each of all) this.#added.add(keyOf(each))
    }
    this.#adding ??= { places: [], done: this.#inOrder(add) }
    this.#adding.places.push(...missing)
    await this.#adding.done
    return this.#state.idAndEpoch!
  }

  /** For the writes to coordinators. */
  async #store(request: (idAndEpoch: ProducerIdAndEpoch) => Promise<void>): Promise<void> {
    if (this.#replacing !== undefined) await this.#replacing
    const idAndEpoch = this.#write()
    try {
      await request(idAndEpoch)
    } catch (error) {
      if (!this.mayReplace(idAndEpoch, (error as Failure).code)) throw error
      this.replace(idAndEpoch)
      return await this.#store(request)
    }
    this.noteStored(idAndEpoch)
  }

  noteStored(idAndEpoch: ProducerIdAndEpoch): void {
    this.#step({ kind: 'stored', idAndEpoch })
  }

  mayReplace(idAndEpoch: ProducerIdAndEpoch, errorCode: unknown): boolean {
    return errorCode === ErrorCode.INVALID_PRODUCER_ID_MAPPING && mayReplace(this.#state, idAndEpoch)
  }

  replace(idAndEpoch: ProducerIdAndEpoch): void {
    this.#step({ kind: 'expired', idAndEpoch })
    this.#replacing ??= this.#replace(idAndEpoch)
    this.#replacing.catch(ignore)
  }

  async #replace(expired: ProducerIdAndEpoch): Promise<void> {
    await this.#requestEnd(false)
    this.#step({ kind: 'replaced', idAndEpoch: await this.#requests.init(expired).catch(this.#noteFencing) })
  }

  retire(idAndEpoch: ProducerIdAndEpoch, cause: Error): void {
    if (idAndEpoch === this.#state.idAndEpoch) this.noteRejected(kafkajsErrorOf(cause))
  }

  /** With KIP-890, a late write would open a transaction. Otherwise the leader rejects it. */
  noteLost(idAndEpoch: ProducerIdAndEpoch): void {
    if (idAndEpoch === this.#state.idAndEpoch && idAndEpoch.transactionVersion === 2) this.#step({ kind: 'doubted' })
  }

  noteRejected(error: Error): void {
    this.#step({ kind: 'failed', error })
  }

  async #sendOffsets(given: Parameters<Transaction['sendOffsets']>[0], begunAt: number): Promise<void> {
    const send = this.#offsetSenderOf(given, begunAt)
    await this.#inOrder(() =>
      send().catch(error => {
        this.noteRejected(error)
        throw error
      })
    )
  }

  /** The arguments and the member are taken at the call, because both can change while the request waits. */
  #offsetSenderOf(given: Parameters<Transaction['sendOffsets']>[0], begunAt: number): () => Promise<void> {
    try {
      const { consumerGroupId: groupId, topics } = given
      assert(groupId && topics, 'sendOffsets() needs consumerGroupId and topics')
      const offsets = flatten(topics).map(each => {
        const claim = this.#cluster.siblings.claimOf(groupId, each, begunAt)
        return { ...each, claim, leaderEpoch: claim?.epochBefore(Number(each.offset)) ?? -1 }
      })
      const claims = oldestFirst(offsets.flatMap(each => each.claim ?? []))
      const send = async (idAndEpoch: ProducerIdAndEpoch): Promise<void> => {
        if (idAndEpoch.transactionVersion === 1)
          await this.#requests.addGroup(idAndEpoch, groupId).catch(this.#noteFencing)
        const commit = async (): Promise<void> => {
          failIfReleased(claims)
          await this.#requests.commitOffsets(idAndEpoch, groupId, claims[0]?.member, offsets)
        }
        await (claims[0]?.withCurrentEpoch(commit, this.#cluster) ?? commit())
        // A member that has got the partition again meanwhile may have fetched the old offset, and is not fenced (KIP-1251).
        failIfReleased(claims)
        this.#sent.push(...offsets)
        for (const { topic, partition, offset } of offsets)
          this.#cluster.markOffsetAsCommitted({ groupId, topic, partition, offset })
      }
      return offsets.length === 0 ? async () => {} : () => this.#store(send)
    } catch (error) {
      return () => Promise.reject(error)
    }
  }

  async #close(committed: boolean): Promise<void> {
    this.#step({ kind: 'closing' })
    await this.#sender.idle()
    await this.#last
    await this.#replacing?.catch(ignore)
    if (committed && this.#state.failure !== undefined) {
      this.#step({ kind: 'commit-refused' })
      throw this.#whyNotWritable()
    }
    try {
      this.#failIfFenced()
      if (this.#state.hasWritten) await this.#end(committed)
      if (committed) for (const each of this.#sent) each.claim?.noteCommitted?.(each, each.offset)
    } finally {
      this.#step({ kind: 'closed' })
    }
    // A transaction that a late write opens would time out, and so fence this producer. A failure is left to `begin`.
    if (this.#state.idAndEpoch!.transactionVersion === 2) await this.#initialize().catch(ignore)
  }

  async #end(committed: boolean): Promise<void> {
    this.#step({ kind: 'ended', next: await this.#requestEnd(committed) })
  }

  #requestEnd(committed: boolean): Promise<ProducerIdAndEpoch | undefined> {
    return this.#requests.end(this.#state.idAndEpoch!, committed).catch((error: Failure) => {
      this.#step({ kind: 'doubted' })
      return !committed && isNothingToAbort(error.code) ? undefined : this.#noteFencing(error)
    })
  }

  #inOrder(work: () => Promise<void>): Promise<void> {
    const done = this.#last.then(work)
    this.#last = done.catch(ignore)
    return done
  }

  #write(): ProducerIdAndEpoch {
    this.#failIfFenced()
    if (!mayWrite(this.#state)) throw this.#whyNotWritable()
    this.#step({ kind: 'writing' })
    return this.#state.idAndEpoch!
  }

  #whyNotWritable(): Error {
    const { failure: cause } = this.#state
    if (cause === undefined) return refusal('The transaction was aborted')
    // Applications recognise a successor by this error, whichever call reports it.
    if (means(cause, 'fenced')) return cause
    return Object.assign(refusal(`The transaction must be aborted, because a send failed: ${cause.message}`), { cause })
  }

  #failIfFenced(): void {
    if (this.#state.isFenced) throw errorOf(ErrorCode.PRODUCER_FENCED)
  }

  /** Only for the errors of the transaction's coordinator. An outdated leader can be wrong. */
  readonly #noteFencing = (error: Failure): never => {
    if (means(error, 'fenced') && this.#state.idAndEpoch !== undefined) this.#step({ kind: 'fenced' })
    throw error
  }
}

function failIfReleased(claims: readonly Claim[]): void {
  if (claims.some(each => each.isReleased)) throw errorOf(ErrorCode.ILLEGAL_GENERATION)
}
