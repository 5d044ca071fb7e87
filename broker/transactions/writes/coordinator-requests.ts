// Asks the coordinator of a transaction to verify or add a partition (AddPartitionsToTxnManager.java). All partitions to
// which a producer writes in one turn of the event loop go into one request, so the coordinator writes one record.
import { TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { NO_LEADER } from '../../../replication/metadata/partition.ts'
import { BrokerCalls, type CallOptions } from '../../coordination/broker-calls.ts'
import { coordinatorOf } from '../../coordination/while-leader.ts'
import { type Addition, type AdditionParts, type AdditionResult, addPartitions } from './add-partitions.ts'
import type { Verdict, Writer } from './verification.ts'

const VERSION = 5

interface Collected {
  readonly writer: Writer
  readonly byTopic: Map<string, { readonly partition: number; readonly done: Verdict }[]>
}

export class CoordinatorRequests {
  readonly #o: AdditionParts & CallOptions
  readonly #calls: BrokerCalls<Addition, AdditionResult>
  #collected = new Map<string, Collected>()

  constructor(options: AdditionParts & CallOptions) {
    this.#o = options
    this.#calls = new BrokerCalls(options, {
      keyOf: addition => addition.transactionalId,
      async send(link, transactions) {
        const { errorCode, resultsByTransaction } = await link.send(addPartitionsToTxn, VERSION, { transactions })
        options.denials.note(addPartitionsToTxn.name, errorCode)
        return addition =>
          resultsByTransaction.find(each => each.transactionalId === addition.transactionalId)?.topicResults
      }
    })
  }

  /** Calls `done` later with the coordinator's error code, or with NETWORK_EXCEPTION if there is no response. */
  ask(writer: Writer, { topic, partition }: TopicPartition, done: Verdict): void {
    if (this.#collected.size === 0) this.#o.clock.endOfTurn(() => this.#flush())
    const key = `${writer.producerId} ${writer.producerEpoch} ${writer.verifyOnly} ${writer.transactionalId}`
    const collected: Collected = this.#collected.get(key) ?? { writer, byTopic: new Map() }
    this.#collected.set(key, collected)
    const asked = collected.byTopic.get(topic)
    if (asked) asked.push({ partition, done })
    else collected.byTopic.set(topic, [{ partition, done }])
  }

  close(): void {
    this.#calls.close()
  }

  #flush(): void {
    const collected = this.#collected
    this.#collected = new Map()
    for (const each of collected.values()) void this.#request(each)
  }

  async #request({ writer, byTopic }: Collected): Promise<void> {
    const { transactionalId, producerId, producerEpoch, verifyOnly } = writer
    const topics = Array.from(byTopic, ([name, asked]) => ({ name, partitions: asked.map(each => each.partition) }))
    const result = await this.#send({ transactionalId, producerId, producerEpoch, verifyOnly, topics })
    const results = new Map(result?.map(each => [each.name, each.resultsByPartition]))
    for (const [name, asked] of byTopic) {
      const codes = new Map(results.get(name)?.map(each => [each.partitionIndex, each.partitionErrorCode]))
      for (const { partition, done } of asked) done(codes.get(partition) ?? ErrorCode.NETWORK_EXCEPTION)
    }
  }

  #send(addition: Addition): Promise<AdditionResult | null> | null {
    const role = coordinatorOf(this.#o, TRANSACTION_STATE, addition.transactionalId)
    if (role.leader === this.#o.config.nodeId) return addPartitions(addition, 'leader', this.#o)
    return role.leader === NO_LEADER ? null : this.#calls.call(role, addition)
  }
}
