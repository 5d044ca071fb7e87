// The requests of a transactional producer to its own coordinator and to those of groups.

import { ErrorCode } from '../../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { withBigint } from '../../cluster/bigints.ts'
import { byTopic } from '../../cluster/by-topic.ts'
import type { Connection } from '../../cluster/connection.ts'
import { Coordinator } from '../../cluster/coordinator.ts'
import { decisiveCode, isLost } from '../../cluster/errors.ts'
import type { ProducerIdAndEpoch } from '../../cluster/produce/producer-id.ts'
import { INIT_PRODUCER_ID, TRANSACTION_TIMEOUT_MS } from '../../cluster/produce/producer-id.ts'
import type { Cluster } from '../cluster.ts'
import { type CommittedOffset, codeOfCommit, committedTopics } from '../committed-offsets.ts'
import type { RetryPolicy } from '../retry-policy.ts'
import type { MemberIdentity } from '../siblings.ts'

const ADD_PARTITIONS = withBigint(addPartitionsToTxn, 'v3AndBelowProducerId')
const ADD_OFFSETS = withBigint(addOffsetsToTxn, 'producerId')
const COMMIT_OFFSETS = withBigint(withBigint(txnOffsetCommit, 'producerId'), 'committedOffset')
const DESCRIBE = withBigint(describeTransactions, 'producerId')
const END = withBigint(endTxn, 'producerId')
/** Brokers tell the two protocols apart by the versions of TxnOffsetCommit and EndTxn. */
const VERSIONS = { 1: { upTo: 3 }, 2: { from: 5, upTo: 5 } }

export interface RequestOptions {
  readonly cluster: Cluster
  readonly retryPolicy: RetryPolicy
  readonly transactionalId: string
  readonly transactionTimeout: number | undefined
}

export class TransactionRequests {
  readonly #options: RequestOptions
  readonly #onDoubt: () => void
  /** By group id. The transaction's own has the key null. */
  readonly #coordinators = new Map<string | null, Coordinator>()
  /** True once the coordinator has not known the producer id. Only KIP-360 then tells an expiry from a successor. */
  #wasUnknown = false

  /** `onDoubt` is called for each request that gets no response. */
  constructor(options: RequestOptions, onDoubt: () => void) {
    this.#options = options
    this.#onDoubt = onDoubt
  }

  /** Ends all retries. */
  close(): void {
    for (const each of this.#coordinators.values()) each.close()
    this.#coordinators.clear()
  }

  #ask<T extends { errorCode: number }>(
    groupId: string | null,
    request: (connection: Connection) => Promise<T>
  ): Promise<T> {
    const { cluster, retryPolicy, transactionalId } = this.#options
    const kind = groupId === null ? 'transactional id' : 'group'
    const coordinator =
      this.#coordinators.get(groupId) ?? new Coordinator(cluster, kind, groupId ?? transactionalId, retryPolicy.repeat)
    this.#coordinators.set(groupId, coordinator)
    return coordinator.ask(async connection => {
      const response = await request(connection).catch(error => {
        if (isLost(error)) this.#onDoubt()
        throw error
      })
      this.#wasUnknown ||= response.errorCode === ErrorCode.INVALID_PRODUCER_ID_MAPPING
      coordinator.check(response.errorCode)
      return response
    })
  }

  async init(previous: ProducerIdAndEpoch | undefined): Promise<ProducerIdAndEpoch> {
    const { transactionalId, transactionTimeout } = this.#options
    const request = {
      ...previous,
      transactionalId,
      transactionTimeoutMs: transactionTimeout ?? TRANSACTION_TIMEOUT_MS
    }
    let level = 0
    const { producerId, producerEpoch } = await this.#ask(null, connection => {
      level = connection.features.get('transaction.version') ?? 0
      return connection.send(INIT_PRODUCER_ID, request, { from: this.#wasUnknown ? 3 : 0, upTo: 4 })
    })
    return { producerId, producerEpoch, transactionVersion: level >= 2 ? 2 : 1 }
  }

  /** On the coordinator's clock. -1 if no transaction is open. */
  async startOfOpenTransaction(): Promise<number> {
    const request = { transactionalIds: [this.#options.transactionalId] }
    const found = await this.#ask(null, async each => (await each.send(DESCRIBE, request)).transactionStates[0]!)
    return found.transactionState === 'Ongoing' ? found.transactionStartTimeMs : -1
  }

  async addPartitions({ producerId, producerEpoch }: ProducerIdAndEpoch, places: TopicPartition[]): Promise<void> {
    const request = {
      v3AndBelowTransactionalId: this.#options.transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: byTopic(places).map(({ topic, partitions }) => ({
        name: topic,
        partitions: partitions.map(each => each.partition)
      }))
    }
    await this.#ask(null, async connection => {
      const { resultsByTopicV3AndBelow: topics } = await connection.send(ADD_PARTITIONS, request, VERSIONS[1])
      const results = topics.flatMap(each => each.resultsByPartition)
      return { errorCode: decisiveCode(results.map(each => each.partitionErrorCode)) }
    })
  }

  async addGroup(idAndEpoch: ProducerIdAndEpoch, groupId: string): Promise<void> {
    const request = { ...idAndEpoch, transactionalId: this.#options.transactionalId, groupId }
    await this.#ask(null, connection => connection.send(ADD_OFFSETS, request, VERSIONS[1]))
  }

  /** The group checks that `member` is in its current generation (KIP-447). */
  async commitOffsets(
    idAndEpoch: ProducerIdAndEpoch,
    groupId: string,
    member: MemberIdentity | undefined,
    offsets: CommittedOffset[]
  ): Promise<void> {
    const request = {
      ...idAndEpoch,
      transactionalId: this.#options.transactionalId,
      groupId,
      memberId: member?.memberId,
      generationIdOrMemberEpoch: member?.groupGenerationId,
      topics: committedTopics(offsets)
    }
    await this.#ask(groupId, async connection => ({
      errorCode: codeOfCommit(await connection.send(COMMIT_OFFSETS, request, VERSIONS[idAndEpoch.transactionVersion!]))
    }))
  }

  /** A commit with KIP-890 returns the next producer id. An abort always uses the older version, which requires the current
   *  epoch. The newer one takes the previous epoch for a retry, and would give a fenced producer that of its successor. */
  async end(idAndEpoch: ProducerIdAndEpoch, committed: boolean): Promise<ProducerIdAndEpoch | undefined> {
    const version = committed ? idAndEpoch.transactionVersion! : 1
    const request = { ...idAndEpoch, transactionalId: this.#options.transactionalId, committed }
    const { producerId, producerEpoch } = await this.#ask(null, each => each.send(END, request, VERSIONS[version]))
    return version === 2 ? { ...idAndEpoch, producerId, producerEpoch } : undefined
  }
}
