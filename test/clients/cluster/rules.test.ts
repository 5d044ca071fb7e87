// The pure parts of clients/cluster.
import * as fc from 'fast-check'
import { test } from 'tap'
import { withBigint } from '../../../clients/cluster/bigints.ts'
import { decisiveCode, isTransient } from '../../../clients/cluster/errors.ts'
import { Frames, withSize } from '../../../clients/cluster/frames.ts'
import { OLDER_EPOCH_MS, Topics } from '../../../clients/cluster/topics.ts'
import { ErrorCode, isRetriable } from '../../../protocol/errors.ts'
import { completed } from '../../../protocol/frame.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'

const PLACE = { topic: 'orders', partition: 0 }

function responseOf(
  leaderId: number,
  leaderEpoch: number,
  { replicaNodes = [1, 2], topicId = 'first', isIsolated = false } = {}
) {
  const partitions = [{ leaderId, leaderEpoch, replicaNodes }]
  const { topics } = completed(metadata.response, 12, { topics: [{ name: PLACE.topic, partitions }] })
  return { isIsolated, topics: topics.map(each => ({ ...each, topicId: topicId as typeof each.topicId })) }
}

test('what Kafka retries is retried, and so are unknown errors', async t => {
  t.strictSame(
    Object.values(ErrorCode).filter(each => isRetriable(each) && !isTransient(each)),
    []
  )
  t.strictSame([ErrorCode.UNKNOWN_SERVER_ERROR, 9999, ErrorCode.INVALID_RECORD].map(isTransient), [true, true, false])
  const { NONE, OPERATION_NOT_ATTEMPTED, NOT_COORDINATOR, TOPIC_AUTHORIZATION_FAILED } = ErrorCode
  t.equal(decisiveCode([NONE, OPERATION_NOT_ATTEMPTED, NOT_COORDINATOR]), NOT_COORDINATOR)
  t.equal(decisiveCode([NOT_COORDINATOR, TOPIC_AUTHORIZATION_FAILED]), TOPIC_AUTHORIZATION_FAILED)
})

test('an older leader epoch is ignored, unless it lasts or belongs to another topic', async t => {
  const topics = new Topics()
  const leaderAfter = (response: ReturnType<typeof responseOf>, nowMs: number) => {
    topics.update(response, nowMs)
    return topics.partition(PLACE)?.leaderId
  }
  t.equal(leaderAfter(responseOf(2, 5), 0), 2)
  t.equal(leaderAfter(responseOf(1, 4), 0), 2)
  t.equal(leaderAfter(responseOf(1, 4, { isIsolated: true }), OLDER_EPOCH_MS), 2)
  t.equal(leaderAfter(responseOf(1, 4), OLDER_EPOCH_MS), 1)
  t.equal(leaderAfter(responseOf(2, 0, { topicId: 'second' }), OLDER_EPOCH_MS), 2)
})

test('only an election among replicas replaces a leader', async t => {
  const isReplacedBy = (response: ReturnType<typeof responseOf>): boolean => {
    const topics = new Topics()
    for (const each of [responseOf(1, 0), response, response]) topics.update(each, 0)
    return topics.hasReplaced(1, PLACE)
  }
  const responses = [responseOf(2, 1), responseOf(1, 1), responseOf(2, 0), responseOf(2, 1, { replicaNodes: [2] })]
  t.strictSame(responses.map(isReplacedBy), [true, false, false, false])
})

test('frames are whole however the bytes arrive', async t => {
  const samples = await fc.sample(fc.tuple(fc.array(fc.uint8Array()), fc.integer({ min: 1, max: 20 })), { seed: 1 })
  const sent = samples.map(([list]) => list.map(each => Buffer.from(each)))
  const received = samples.map(([, chunkBytes], index) => {
    const frames = new Frames()
    const bytes = Buffer.concat(sent[index]!.map(withSize))
    const found: Buffer[] = []
    for (let at = 0; at < bytes.length; at += chunkBytes)
      found.push(...frames.push(bytes.subarray(at, at + chunkBytes)))
    return found
  })
  t.strictSame(received, sent)
})

test('a nested field can have all 64 bits', async t => {
  const timestamp = 2n ** 63n - 1n
  const { topics } = completed(withBigint(listOffsets, 'timestamp').response, 5, {
    topics: [{ partitions: [{ timestamp }, {}] }]
  })
  t.strictSame(
    topics[0]?.partitions.map(each => each.timestamp),
    [timestamp, -1n]
  )
})
