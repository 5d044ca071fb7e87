// Tests incremental fetch sessions (KIP-227): their epochs, which partitions a response contains and in which order,
// how partitions are removed from a session, and how old sessions are replaced.
import { test } from 'tap'
import { FetchSessions, type FetchTarget, newTarget, type SessionRequest } from '../../../broker/fetch/sessions.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'

const target = (partition: number, topic = 'orders'): FetchTarget =>
  newTarget(topic, ZERO_UUID, {
    partition,
    fetchOffset: 0,
    partitionMaxBytes: 1000,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    logStartOffset: -1
  })

const result = (highWatermark: number, sizeInBytes = 0, errorCode: number = ErrorCode.NONE) => ({
  errorCode,
  highWatermark,
  lastStableOffset: highWatermark,
  logStartOffset: 0,
  sizeInBytes
})

const ask = (
  sessionId: number,
  sessionEpoch: number,
  targets: FetchTarget[] = [],
  more: Partial<SessionRequest> = {}
) => ({
  sessionId,
  sessionEpoch,
  usesTopicIds: false,
  isFollower: false,
  principal: 'User:alice',
  targets,
  forgotten: [],
  ...more
})

function sessions(slots = 10) {
  let id = 0
  return new FetchSessions(
    () => slots,
    () => ++id
  )
}

function opened(cache: FetchSessions, request: SessionRequest, nowMs = 0) {
  const context = cache.open(request, nowMs)
  if ('errorCode' in context) throw new Error(`refused with ${context.errorCode}`)
  return context
}

test('a fetch session returns only changed partitions, and moves partitions with records to the end', async t => {
  const cache = sessions()
  const first = opened(cache, ask(0, 0, [target(0), target(1), target(2)]))
  const { sessionId, include } = first.finish([result(5), result(0), result(0)])
  t.strictSame(include, [true, true, true], 'the first response of a session contains all partitions')
  t.not(sessionId, 0)

  const second = opened(cache, ask(sessionId, 1))
  t.strictSame(
    second.targets.map(each => each.partition),
    [0, 1, 2]
  )
  t.strictSame(second.finish([result(5, 100), result(1), result(0)]).include, [true, true, false])

  const third = opened(cache, ask(sessionId, 2, [{ ...target(0), fetchOffset: 5 }]))
  t.strictSame(
    third.targets.map(each => [each.partition, each.fetchOffset]),
    [
      [1, 0],
      [2, 0],
      [0, 5]
    ]
  )
  t.strictSame(third.finish([result(1), result(0), result(5)]).include, [false, false, false])

  const forgotten = [{ topic: 'orders', topicId: ZERO_UUID, partition: 1 }]
  const fourth = opened(cache, ask(sessionId, 3, [], { forgotten }))
  t.strictSame(
    fourth.targets.map(each => each.partition),
    [2, 0]
  )
  t.strictSame(fourth.finish([result(0, 0, ErrorCode.NOT_LEADER_OR_FOLLOWER), result(5)]).include, [true, false])
  const fifth = opened(cache, ask(sessionId, 4))
  t.strictSame(
    fifth.finish([result(0), result(5)]).include,
    [true, false],
    'a partition with an error is in the next response too'
  )
})

test('a fetch session reports a diverging epoch even if nothing else has changed', async t => {
  const cache = sessions()
  const { sessionId } = opened(cache, ask(0, 0, [target(0), target(1)])).finish([result(5), result(5)])
  const second = opened(cache, ask(sessionId, 1))
  const diverging = { ...result(5), divergingEpoch: { epoch: 2, endOffset: 3 } }
  t.strictSame(second.finish([result(5), diverging]).include, [false, true])
})

test('a fetch is refused for a wrong session epoch or id, or a switch between topic names and ids', async t => {
  const cache = sessions()
  const { sessionId } = opened(cache, ask(0, 0, [target(0)])).finish([result(0)])
  t.strictSame(cache.open(ask(sessionId, 7), 0), { errorCode: ErrorCode.INVALID_FETCH_SESSION_EPOCH })
  t.strictSame(cache.open(ask(999, 1), 0), { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND })
  t.strictSame(cache.open(ask(sessionId, 1, [], { usesTopicIds: true }), 0), {
    errorCode: ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR
  })
  t.equal(opened(cache, ask(sessionId, -1, [target(0)])).finish([result(0)]).sessionId, 0)
  t.equal(cache.size, 0, 'the final epoch closes the session')
})

test('in a full session cache, followers can evict any consumer session, and consumers only idle sessions', async t => {
  const cache = sessions(2)
  const open = (nowMs: number, more: Partial<SessionRequest> = {}) =>
    opened(cache, ask(0, 0, [target(0)], more), nowMs).finish([result(0)]).sessionId
  const a = open(0)
  const b = open(0)
  t.equal(open(1000), 0, 'a full cache: the fetch works without a session')
  const follower = open(1000, { isFollower: true })
  t.not(follower, 0)
  t.strictSame(cache.open(ask(a, 1), 1000), { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND })
  opened(cache, ask(follower, 1), 120_500).finish([result(0)])
  t.not(open(121_000), 0, 'the session of b was idle for two minutes and is replaced')
  t.strictSame(cache.open(ask(b, 1), 121_000), { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND })
  t.equal(cache.size, 2)
})
