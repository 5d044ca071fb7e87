// Compares moldau with Apache Kafka: records, offsets and markers of transactions, and what consumers see of them.
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import type { BatchDraft } from '../../../protocol/records/builder.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { coordinated, enter, leave } from './groups.ts'
import type { Scenario, Stage } from './stage.ts'
import { RECORD_TIME, startedProducer, type WireProducer } from './wire-producer.ts'

/** A marker's timestamp is years later than the records' timestamps, so the marker would normally roll the segment.
 *  This setting prevents the roll, because Kafka reads only one segment for a fetch. */
const ONE_SEGMENT = { 'segment.ms': String(Number.MAX_SAFE_INTEGER) }

/** Compares the batches and the producers of partition 0 of the topic `stage.tag`. */
async function comparePartition(stage: Stage, what: string): Promise<void> {
  const topics = [{ topic: stage.tag, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 }] }]
  await stage.call(what, fetch, 12, { isolationLevel: READ_COMMITTED, topics })
  const described = await stage.send(describeProducers, 0, { topics: [{ name: stage.tag, partitionIndexes: [0] }] })
  const producers = described.topics[0]?.partitions[0]?.activeProducers ?? []
  // Marker timestamps come from the broker's clock, so they differ between the brokers. Compare only whether
  // `lastTimestamp` equals the fixed timestamp of the records.
  stage.keep(
    `${what}: producers`,
    producers.map(each => ({ ...each, lastTimestamp: each.lastTimestamp === RECORD_TIME }))
  )
}

const producing: Scenario = {
  name: 'transactions',
  api: produce,
  fromVersion: 3,
  async play(stage, version) {
    const topicId = await stage.createTopic(stage.tag, 8, ONE_SEGMENT)
    const adds = version >= 12
    const producer = await startedProducer(stage, 'p', adds ? 2 : 1)
    type Changes = Partial<BatchDraft> & { transactionalId?: string | null }
    const write = (what: string, baseSequence: number, more: Changes = {}, index = 0): Promise<unknown> => {
      const { transactionalId } = { ...producer.identity, ...more }
      const partitionData = [{ index, records: producer.batch(what, { baseSequence, ...more }) }]
      const topicData = [{ name: stage.tag, topicId, partitionData }]
      return stage.call(`transactional, ${what}`, produce, version, {
        transactionalId,
        acks: -1,
        timeoutMs: 60_000,
        topicData
      })
    }
    // Kafka remembers the epoch and the sequence of a refused batch, so each invalid batch gets its own partition.
    for (const [i, [what, wrong]] of producer.wrongIdentities().entries()) await write(what, 0, wrong, 3 + i)
    await write('no transactional id', 0, { transactionalId: null })
    await write('unknown partition', 0, {}, 99)
    await producer.compareState('refused')
    await write('not added', 0, {}, 1)
    await write('not added, sequence 5', 5, {}, 2)
    if (!adds) await producer.addPartitionsToTxn(stage.tag)
    await write('first', 0)
    await write('second', 1)
    await write('duplicate of the second', 1)
    await write('gap', 5)
    await write('outside of the transaction', 2, { transactional: false })
    const first = producer.identity
    await write('open, older epoch', 2, { producerEpoch: first.producerEpoch - 1 })
    await producer.compareState('open')
    await comparePartition(stage, 'open')
    await producer.end('commit')
    await write('after the commit', 2, first)
    if (!adds) await producer.addPartitionsToTxn(stage.tag)
    await write('next transaction, gap', 7)
    await write('next transaction', adds ? 0 : 2)
    const second = producer.identity
    await producer.init()
    await write('fenced', adds ? 1 : 3, second)
    await comparePartition(stage, 'fenced')
    await producer.write(stage.tag, 'successor')
    const third = producer.identity
    await producer.end('commit')
    // This step is the last one, because Kafka then refuses every higher sequence of this epoch. moldau does not.
    await write('duplicate after the commit', 0, third)
  }
}

/** Writes the offsets 0 to 11. Returns a producer whose transaction is open from offset 9. */
async function interleave(stage: Stage): Promise<WireProducer> {
  const one = await startedProducer(stage, 'one', 1)
  const two = await startedProducer(stage, 'two', 2)
  for (const producer of [one, two, one]) await producer.write(stage.tag, 'aborted')
  await two.end('abort')
  await two.write(stage.tag, 'committed')
  await one.end('abort')
  await one.write(stage.tag, 'aborted later')
  await two.end('commit')
  await one.write(stage.tag, 'aborted later')
  await two.write(stage.tag, 'open')
  await one.end('abort')
  await two.write(stage.tag, 'open')
  return two
}

const fetching: Scenario = {
  name: 'transactions',
  api: fetch,
  async play(stage, version) {
    const topicId = await stage.createTopic(stage.tag, 1, ONE_SEGMENT)
    const open = await interleave(stage)
    const get = (what: string, fetchOffset: number, isolationLevel: number): Promise<unknown> =>
      stage.call(`${what}, from ${fetchOffset}`, fetch, version, {
        isolationLevel,
        topics: [{ topic: stage.tag, topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 100_000 }] }]
      })
    for (let offset = 0; offset <= 12; offset++) await get('open', offset, READ_COMMITTED)
    await get('unknown offset', 13, READ_COMMITTED)
    await get('uncommitted', 0, 0)
    await open.end('commit')
    for (let offset = 0; offset <= 13; offset++) await get('ended', offset, READ_COMMITTED)
  }
}

const listingOffsets: Scenario = {
  name: 'transactions',
  api: listOffsets,
  fromVersion: 2,
  async play(stage, version) {
    await stage.createTopic(stage.tag, 1, ONE_SEGMENT)
    const producer = await startedProducer(stage, 'p')
    const list = async (what: string, timestamps: number[]): Promise<void> => {
      for (const isolationLevel of [0, READ_COMMITTED]) {
        for (const timestamp of timestamps) {
          const topics = [{ name: stage.tag, partitions: [{ partitionIndex: 0, timestamp }] }]
          const request = { replicaId: -1, isolationLevel, topics }
          await stage.call(`${what}, isolation ${isolationLevel}, time ${timestamp}`, listOffsets, version, request)
        }
      }
    }
    await producer.write(stage.tag, 'open')
    await list('open', [-1, -2, RECORD_TIME, ...(version >= 7 ? [-3] : [])])
    await producer.end('abort')
    await list('aborted', [-1, -2, RECORD_TIME])
  }
}

async function compareOffsets(stage: Stage, what: string, groupId: string): Promise<void> {
  for (const requireStable of [false, true]) {
    for (const topics of [[{ name: stage.tag, partitionIndexes: [0, 1] }], null]) {
      const step = `${what}, ${requireStable ? 'stable' : 'any'}, ${topics === null ? 'all' : 'named'}`
      await stage.call(step, offsetFetch, 7, { groupId, topics, requireStable })
    }
  }
}

const committingOffsets: Scenario = {
  name: 'transactions',
  api: txnOffsetCommit,
  async play(stage, version) {
    const topicId = await stage.createTopic(stage.tag, 2)
    const groupId = await coordinated(stage)
    const producer = await startedProducer(stage, 'p', version >= 5 ? 2 : 1)
    let committedOffset = 0
    const topic = (more: object = {}) => ({
      name: stage.tag,
      topicId,
      partitions: [{ partitionIndex: 0, committedOffset: ++committedOffset, committedMetadata: 'note', ...more }]
    })
    const commit = (what: string, more: RequestDraft<typeof txnOffsetCommit> = {}): Promise<unknown> =>
      stage.call(what, txnOffsetCommit, version, { ...producer.identity, groupId, topics: [topic()], ...more })
    const begin = async (what: string): Promise<void> => {
      if (version < 5) await stage.send(addOffsetsToTxn, 4, { ...producer.identity, groupId })
      await commit(what)
      await compareOffsets(stage, `${what}, pending`, groupId)
    }
    for (const [what, wrong] of producer.wrongIdentities()) await commit(what, wrong)
    await commit('not added')
    await begin('first')
    await commit('unknown partition', { topics: [topic({ partitionIndex: 9 })] })
    await commit('unknown topic', { topics: [{ ...topic(), name: 'missing', topicId: 'EREREREREREREREREREREQ' }] })
    await commit('long metadata', { topics: [topic({ committedMetadata: 'x'.repeat(5000) })] })
    await commit('no topics', { topics: [] })
    await commit('no group id', { groupId: '' })
    const first = producer.identity
    await producer.end('commit')
    await commit('after the commit', first)
    await begin('second')
    await producer.end('abort')
    await compareOffsets(stage, 'aborted', groupId)
    await begin('third')
    await stage.call('plain commit', offsetCommit, 8, { groupId, topics: [topic()] })
    await producer.end('commit')
    await compareOffsets(stage, 'the later record counts', groupId)
    const groupInstanceId = 'instance'
    const { memberId, generationId } = await enter(stage, groupId, { groupInstanceId, sessionTimeoutMs: 120_000 })
    await begin('group with a member')
    if (version >= 3) {
      const member = { memberId, generationIdOrMemberEpoch: generationId }
      await commit('member', { ...member, groupInstanceId })
      await commit('other generation', { ...member, generationIdOrMemberEpoch: generationId + 1 })
      await commit('no generation', { memberId })
      await commit('no member id', { ...member, memberId: '' })
      await commit('unknown member', { ...member, memberId: 'stranger' })
      await commit('fenced instance', { ...member, memberId: 'stranger', groupInstanceId })
      await commit('unknown instance', { ...member, groupInstanceId: 'stranger' })
      await commit('unknown group', { ...member, groupId: `${groupId}-missing` })
    }
    await producer.end('commit')
    await compareOffsets(stage, 'at the end', groupId)
    await leave(stage, groupId, memberId)
  }
}

const marking: Scenario = {
  name: 'transactions',
  api: writeTxnMarkers,
  async play(stage, version) {
    await stage.createTopic(stage.tag, 1, ONE_SEGMENT)
    for (const transactionVersion of version >= 2 ? ([1, 2] as const) : ([1] as const)) {
      const producer = await startedProducer(stage, `p${transactionVersion}`, transactionVersion)
      const { producerId, producerEpoch } = producer.identity
      const mark = async (what: string, more: object = {}): Promise<void> => {
        const topics = [{ name: stage.tag, partitionIndexes: [0] }]
        const markers = [{ producerId, producerEpoch, topics, coordinatorEpoch: 3, transactionVersion, ...more }]
        await stage.call(`protocol ${transactionVersion}, ${what}`, writeTxnMarkers, version, { markers })
        await comparePartition(stage, `protocol ${transactionVersion}, ${what}`)
      }
      await producer.write(stage.tag, 'open')
      await mark('unknown partition', { topics: [{ name: stage.tag, partitionIndexes: [9] }] })
      await mark('unknown topic', { topics: [{ name: `${stage.tag}-missing`, partitionIndexes: [0] }] })
      await mark('older epoch', { producerEpoch: producerEpoch - 1 })
      await mark('same epoch')
      const next = { producerEpoch: producerEpoch + 1, transactionResult: true }
      await mark('next epoch', next)
      await mark('repeated', next)
      await mark('older coordinator', { ...next, coordinatorEpoch: 2 })
      await mark('other producer', { producerId: producerId + 1_000_000 })
    }
    await stage.call('no markers', writeTxnMarkers, version, { markers: [] })
  }
}

export const transactionWriteScenarios: Scenario[] = [producing, fetching, listingOffsets, committingOffsets, marking]
