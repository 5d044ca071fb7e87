// Apache Kafka answers the entries of a request in any order, and merges those with equal keys.
import { test } from 'tap'
import type { Link } from '../../../broker/coordination/broker-calls.ts'
import { Routing } from '../../../broker/features/shares/state/routing.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { PeerDenials } from '../../../broker/security/acls/peer-denials.ts'
import { CoordinatorRequests } from '../../../broker/transactions/writes/coordinator-requests.ts'
import { MarkerSender } from '../../../broker/transactions/writes/marker-sender.ts'
import { SHARE_GROUP_STATE, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import type { readShareGroupState } from '../../../protocol/messages/read-share-group-state.ts'
import type { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import type { Api, RequestOf } from '../../../protocol/schema.ts'
import { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { TestClock } from '../../harness/clock.ts'

const LEVEL = 30
const { NONE, CONCURRENT_TRANSACTIONS, INVALID_PRODUCER_EPOCH, NOT_LEADER_OR_FOLLOWER, TRANSACTION_ABORTABLE } =
  ErrorCode

/** The options of broker 1. Broker 2 leads all partitions, and responds with `respond`. */
function beside<A extends Api>(respond: (request: RequestOf<A>) => object) {
  const clock = new TestClock()
  const metadata = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
  const records = ['a', 'b', TRANSACTION_STATE, SHARE_GROUP_STATE].flatMap((name, index) => {
    const topicId = `${index}`.padEnd(22, 'A')
    const partition = { topicId, replicas: [2], isr: [2], leader: 2 }
    const partitions = [0, 1].map(partitionId => recordAt(LEVEL, 'PartitionRecord', { ...partition, partitionId }))
    return [recordAt(LEVEL, 'TopicRecord', { name, topicId }), ...partitions]
  })
  metadata.commit(records, records.length)
  const link = { send: async (_api: A, _version: number, request: RequestOf<A>) => respond(request), close() {} }
  const denials = new PeerDenials({ clock, logger: createLogger({ level: 'silent' }) })
  return { nodeId: 1, clock, metadata, denials, openLink: () => link as Link }
}

type Write = readonly [transactionalId: string, producerEpoch: number, topic: string, partition: number]

function verify(writes: Write[], codeOf: (...write: Write) => number): Promise<number[]> {
  const options = beside<typeof addPartitionsToTxn>(({ transactions }) => ({
    errorCode: NONE,
    resultsByTransaction: transactions.toReversed().map(({ transactionalId, producerEpoch, topics }) => ({
      transactionalId,
      topicResults: topics.toReversed().map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.toReversed().map(partitionIndex => ({
          partitionIndex,
          partitionErrorCode: codeOf(transactionalId, producerEpoch, name, partitionIndex)
        }))
      }))
    }))
  }))
  const requests = new CoordinatorRequests({
    ...options,
    config: { nodeId: 1 } as never,
    transactions: null as never
  })
  const codes = writes.map(([transactionalId, producerEpoch, topic, partition]) => {
    const writer = { transactionalId, producerId: 1, producerEpoch, verifyOnly: false }
    return new Promise<number>(resolve => requests.ask(writer, { topic, partition }, resolve))
  })
  options.clock.endTurn()
  options.clock.endTurn()
  return Promise.all(codes)
}

test('a write is not allowed by the result of another transaction', async t => {
  const writes: Write[] = [
    ['open', 0, 'a', 0],
    ['ending', 0, 'a', 0]
  ]
  t.strictSame(await verify(writes, id => (id === 'open' ? NONE : CONCURRENT_TRANSACTIONS)), [
    NONE,
    CONCURRENT_TRANSACTIONS
  ])
})

test('a write is not allowed by the result of another epoch', async t => {
  const writes: Write[] = [
    ['id', 0, 'a', 0],
    ['id', 1, 'a', 0]
  ]
  t.strictSame(await verify(writes, (_id, epoch) => (epoch === 1 ? NONE : INVALID_PRODUCER_EPOCH)), [
    INVALID_PRODUCER_EPOCH,
    NONE
  ])
})

test('a write is not allowed by the result of another partition', async t => {
  const writes: Write[] = [
    ['id', 0, 'a', 0],
    ['id', 0, 'a', 1],
    ['id', 0, 'b', 0]
  ]
  const codes = await verify(writes, (_id, _epoch, topic, index) =>
    topic === 'a' && index === 0 ? NONE : TRANSACTION_ABORTABLE
  )
  t.strictSame(codes, [NONE, TRANSACTION_ABORTABLE, TRANSACTION_ABORTABLE])
})

test('a marker is sent again to the partition that refused it', async t => {
  const options = beside<typeof writeTxnMarkers>(({ markers }) => ({
    markers: markers.toReversed().map(({ producerId, topics }) => ({
      producerId,
      topics: topics.toReversed().map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.toReversed().map(partitionIndex => ({
          partitionIndex,
          errorCode: producerId === 1 && name === 'a' && partitionIndex === 0 ? NOT_LEADER_OR_FOLLOWER : NONE
        }))
      }))
    }))
  }))
  const sender = new MarkerSender({ ...options, writer: null as never })
  const partitions = new Map(['a', 'b'].map(name => [name, new Set([0, 1])]))
  const marker = { producerEpoch: 1, commits: true, coordinatorEpoch: 0, transactionVersion: 2 }
  const missing = [1, 2].map(producerId => sender.send({ ...marker, producerId }, partitions))
  options.clock.endTurn()
  t.strictSame(await Promise.all(missing), [new Map([['a', new Set([0])]]), new Map()])
})

test('each share partition gets its own state', async t => {
  const options = beside<typeof readShareGroupState>(({ topics }) => ({
    results: Array.from(
      groupedBy(topics.toReversed(), each => each.topicId),
      ([topicId, entries]) => ({
        topicId,
        partitions: entries
          .flatMap(each => each.partitions.toReversed())
          .map(({ partition }) => ({ partition, errorCode: NONE, startOffset: Number(topicId) + partition }))
      })
    )
  }))
  const routing = new Routing({ ...options, channel: null as never, coordinator: null as never })
  const results = ['10', '20'].flatMap(topicId =>
    [0, 1].map(partition =>
      routing.attempt({ groupId: 'g', topicId, partition }, { kind: 'read', fields: { leaderEpoch: 0 } })
    )
  )
  options.clock.endTurn()
  t.strictSame(
    (await Promise.all(results)).map(each => each?.startOffset),
    [10, 11, 20, 21]
  )
})
