// The identity, the sequence numbers and the requests of a transactional producer. Each method is one request. A
// subclass decides how a request is sent and what is repeated: the simulator, the benchmark and the tests each have one.
import { ErrorCode } from '../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../protocol/messages/end-txn.ts'
import { initProducerId } from '../../protocol/messages/init-producer-id.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'
import { buildBatch, type RecordDraft } from '../../protocol/records/builder.ts'
import type { Api, RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { Offset } from '../../protocol/types.ts'

/** With protocol 2, brokers add the partitions, and each transaction has its own epoch (KIP-890). Protocols 0 and 1
 *  differ only in their request versions: those of 1 know the error TRANSACTION_ABORTABLE. */
export type Protocol = 0 | 1 | 2

const VERSIONS: Readonly<Record<string, readonly [number, number, number]>> = {
  InitProducerId: [4, 5, 5],
  AddPartitionsToTxn: [3, 3, 3],
  AddOffsetsToTxn: [3, 4, 4],
  Produce: [9, 11, 12],
  TxnOffsetCommit: [3, 4, 5],
  EndTxn: [3, 4, 5]
}

export interface ProducerIdentity {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

/** The receiver of a request: a coordinator, or the leader of a topic's partitions. */
export interface Target {
  readonly kind: 'group' | 'transaction' | 'topic'
  readonly key: string
}

export interface Call<A extends Api> {
  readonly target: Target
  readonly api: A
  readonly version: number
  readonly request: RequestDraft<A>
  /** Must be called with the response. Takes a new id and epoch from it, and returns its error codes. */
  readonly read: (response: ResponseOf<A>) => readonly ErrorCode[]
}

export interface CommittedOffset {
  readonly partitionIndex: number
  readonly committedOffset: Offset
  readonly committedMetadata?: string | null
}

export interface ProduceOptions {
  readonly timeoutMs: number
  /** The batch goes to this many partitions, beginning with partition 0. */
  readonly partitions?: number
  readonly version?: number | undefined
}

/** A response without any error code counts as a failure. */
export function firstError(codes: readonly ErrorCode[]): ErrorCode {
  return codes.find(each => each !== ErrorCode.NONE) ?? codes[0] ?? ErrorCode.UNKNOWN_SERVER_ERROR
}

export abstract class RawProducer<Result> {
  readonly protocol: Protocol
  identity: ProducerIdentity
  readonly #coordinator: Target
  /** The next sequence in partition 0 of each topic. */
  readonly #sequences = new Map<string, number>()

  constructor(transactionalId: string, protocol: Protocol) {
    this.protocol = protocol
    this.identity = { transactionalId, producerId: -1, producerEpoch: -1 }
    this.#coordinator = { kind: 'transaction', key: transactionalId }
  }

  protected abstract perform<A extends Api>(call: Call<A>): Promise<Result>

  /** As 'same', it asks for the next epoch of this producer (KIP-360). As 'successor', it fences any producer. */
  initProducerId(transactionTimeoutMs: number, as: 'same' | 'successor'): Promise<Result> {
    const { transactionalId } = this.identity
    const request = { ...(as === 'same' ? this.identity : { transactionalId }), transactionTimeoutMs }
    return this.#call(this.#coordinator, initProducerId, request, response => this.#readId(response))
  }

  addPartitionsToTxn(name: string, partitions = [0], version?: number): Promise<Result> {
    const request = {
      v3AndBelowTransactionalId: this.identity.transactionalId,
      v3AndBelowProducerId: this.identity.producerId,
      v3AndBelowProducerEpoch: this.identity.producerEpoch,
      v3AndBelowTopics: [{ name, partitions }]
    }
    const read = ({ resultsByTopicV3AndBelow }: ResponseOf<typeof addPartitionsToTxn>) =>
      resultsByTopicV3AndBelow[0]?.resultsByPartition.map(each => each.partitionErrorCode) ?? []
    return this.#call(this.#coordinator, addPartitionsToTxn, request, read, version)
  }

  /** Builds the next batch for a topic. */
  batchOf(topic: string, records: readonly RecordDraft[], baseSequence = this.#sequences.get(topic) ?? 0): Buffer {
    this.#sequences.set(topic, baseSequence + records.length)
    return buildBatch({ ...this.identity, baseSequence, transactional: true, records })
  }

  produceBatch(name: string, records: Buffer, { timeoutMs, partitions = 1, version }: ProduceOptions): Promise<Result> {
    const topicData = [{ name, partitionData: Array.from({ length: partitions }, (_, index) => ({ index, records })) }]
    const request = { transactionalId: this.identity.transactionalId, acks: -1, timeoutMs, topicData }
    const read = ({ responses }: ResponseOf<typeof produce>) =>
      responses[0]?.partitionResponses.map(each => each.errorCode) ?? []
    return this.#call({ kind: 'topic', key: name }, produce, request, read, version)
  }

  addOffsetsToTxn(groupId: string): Promise<Result> {
    return this.#call(this.#coordinator, addOffsetsToTxn, { ...this.identity, groupId }, each => [each.errorCode])
  }

  /** `member` has the fields of the request that name a member of the group. */
  txnOffsetCommit(groupId: string, name: string, offset: CommittedOffset, member: object = {}): Promise<Result> {
    const request = { ...this.identity, groupId, topics: [{ name, partitions: [offset] }], ...member }
    const read = ({ topics }: ResponseOf<typeof txnOffsetCommit>) =>
      topics[0]?.partitions.map(each => each.errorCode) ?? []
    return this.#call({ kind: 'group', key: groupId }, txnOffsetCommit, request, read)
  }

  endTxn(committed: boolean, version?: number): Promise<Result> {
    return this.#call(this.#coordinator, endTxn, { ...this.identity, committed }, each => this.#readId(each), version)
  }

  /** Takes the id and the epoch from a response, if the response contains them. */
  continueAs({ producerId, producerEpoch }: Omit<ProducerIdentity, 'transactionalId'>): void {
    if (producerId < 0) return
    this.identity = { ...this.identity, producerId, producerEpoch }
    this.#sequences.clear()
  }

  #readId(response: ResponseOf<typeof initProducerId | typeof endTxn>): ErrorCode[] {
    if (response.errorCode === ErrorCode.NONE) this.continueAs(response)
    return [response.errorCode]
  }

  #call<A extends Api>(
    target: Target,
    api: A,
    request: RequestDraft<A>,
    read: Call<A>['read'],
    version = VERSIONS[api.name]![this.protocol]
  ): Promise<Result> {
    return this.perform({ target, api, version, request, read })
  }
}
