// The transactions of one producer. kafkajs keeps their state; their requests follow the coordinators, and a transaction
// ends only after its sends.
import type { Transaction } from 'kafkajs'
import { byTopic, flatten, type Place } from '../by-topic.ts'
import { Coordinator } from '../cluster/coordinator.ts'
import {
  type CoordinatorKey,
  createIdentity,
  type Identity,
  kafkajs,
  type TransactionalIdentity
} from '../internals.ts'
import { Shared } from '../waiting.ts'
import type { Identities } from './delivery.ts'
import { Sender, type SenderOptions } from './sender.ts'

type Options = SenderOptions & { transactionalId: string; transactionTimeout: number | undefined }

const refusal = (message: string): Error => new kafkajs.KafkaJSNonRetriableError(message)

export class Transactions implements Identities {
  readonly transactionalId: string
  readonly sender: Sender
  readonly #options: Options
  readonly #coordinators = new Map<string, Coordinator>()
  readonly #starting = new Shared<null, TransactionalIdentity>()
  #identity: TransactionalIdentity | undefined
  /** Why it is not known what the open transaction contains. */
  #doubt: Error | undefined
  #adding: { places: Place[]; done: Promise<void> } | undefined

  constructor(options: Options) {
    this.transactionalId = options.transactionalId
    this.#options = options
    this.sender = new Sender(options, this)
  }

  /** The partitions of all leaders are added in one request, because a coordinator refuses a second one meanwhile. */
  async writingTo(places: Place[]): Promise<Identity> {
    this.#refuseInDoubt()
    const identity = this.#identity
    if (identity === undefined) throw refusal('The transaction was aborted')
    const add = (): Promise<void> => {
      const topics = byTopic(this.#adding!.places)
      this.#adding = undefined
      return identity.addPartitionsToTransaction(topics)
    }
    this.#adding ??= { places: [], done: Promise.resolve().then(add) }
    this.#adding.places.push(...places)
    await this.#adding.done
    return identity
  }

  retire(identity: Identity, cause: Error): void {
    if (identity === this.#identity) this.noteIncomplete(cause)
  }

  noteIncomplete(cause: Error): void {
    this.#doubt ??= cause
  }

  #refuseInDoubt(): void {
    if (this.#doubt) throw refusal(`The transaction must be aborted, because a send failed: ${this.#doubt.message}`)
  }

  #coordinatorOf(key: CoordinatorKey): object {
    const name = `${key.coordinatorType} ${key.groupId}`
    const { cluster, patience } = this.#options
    const coordinator = this.#coordinators.get(name) ?? new Coordinator(cluster, key, patience)
    this.#coordinators.set(name, coordinator)
    return coordinator.methods('initProducerId', 'addPartitionsToTxn', 'addOffsetsToTxn', 'txnOffsetCommit', 'endTxn')
  }

  /** Ends the retries for sends that have missed their deadlines. */
  closeCoordinators(): void {
    for (const each of this.#coordinators.values()) each.close()
    this.#coordinators.clear()
  }

  async #newIdentity(): Promise<TransactionalIdentity> {
    const cluster = {
      refreshMetadataIfNecessary: () => this.#options.cluster.refreshMetadataIfNecessary(),
      findGroupCoordinator: (key: CoordinatorKey) => this.#coordinatorOf(key)
    }
    const identity = createIdentity({ ...this.#options, cluster, transactional: true })
    await identity.initProducerId()
    return identity
  }

  async begin(): Promise<Transaction> {
    this.#identity ??= await this.#starting.run(null, () => this.#newIdentity())
    const identity = this.#identity
    // Applications compare the texts of these refusals, so they are kafkajs's.
    if (identity.isInTransaction()) {
      throw refusal(
        'There is already an ongoing transaction for this producer. Please end the transaction before beginning another.'
      )
    }
    identity.beginTransaction()
    let isOpen = true
    const whileOpen =
      <A extends unknown[], R>(action: (...values: A) => Promise<R>) =>
      (...values: A): Promise<R> =>
        isOpen ? action(...values) : Promise.reject(refusal('Cannot continue to use transaction once ended'))
    return {
      isActive: () => isOpen,
      send: whileOpen(this.sender.send),
      sendBatch: whileOpen(this.sender.sendBatch),
      sendOffsets: whileOpen(async offsets => {
        await identity.sendOffsets(offsets)
        const groupId = offsets.consumerGroupId
        for (const each of flatten(offsets.topics)) this.#options.cluster.markOffsetAsCommitted({ groupId, ...each })
      }),
      commit: whileOpen(async () => {
        isOpen = false
        for (const each of await this.sender.idle()) if (each.status === 'rejected') this.#doubt ??= each.reason
        isOpen = this.#doubt !== undefined
        this.#refuseInDoubt()
        await identity.commit()
      }),
      abort: whileOpen(async () => {
        isOpen = false
        await this.sender.idle()
        await identity.abort()
        // A new epoch starts all sequences again, and shuts out a batch that is still on its way.
        if (this.#doubt !== undefined) this.#identity = undefined
        this.#doubt = undefined
      })
    }
  }
}
