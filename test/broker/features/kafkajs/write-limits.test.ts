// For how long a broker tries a refused batch, in simulated time and with a leader that the test plays.

import { test } from 'tap'
import type { Client } from '../../../../broker/features/kafkajs/clients/client.ts'
import { ForwardedWrites } from '../../../../broker/features/kafkajs/forwarding/writes.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { offsetForLeaderEpoch } from '../../../../protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import type { Api } from '../../../../protocol/schema.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { SimulatedClock } from '../../../harness/clock.ts'

const NO_OFFSETS = { baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 }
const REFUSED = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, ...NO_OFFSETS }
const OFFSETS = { baseOffset: 4, logAppendTimeMs: -1, logStartOffset: 0 }
const COPY = { leaderEpoch: 0, endOffset: 5, ...OFFSETS }

/** The leader refuses each batch after `waitMs`. Its log has COPY, and has committed it. */
async function forward(waitMs: number, copies: readonly object[], deadlineMs = 30_000) {
  const clock = new SimulatedClock()
  const topicsByName = new Map([
    ['orders', { partitions: [{ leader: 2, leaderEpoch: 1, isr: [1, 2], replicas: [1, 2] }] }]
  ])
  const ask = async (_brokerId: number, api: Api) => {
    if (api === produce) {
      await pause(clock, waitMs)
      return { responses: [{ name: 'orders', partitionResponses: [{ index: 0, ...REFUSED, copies }] }] }
    }
    const found = api === offsetForLeaderEpoch ? { leaderEpoch: 0, endOffset: 5 } : { offset: 5 }
    return { topics: [{ partitions: [{ errorCode: ErrorCode.NONE, ...found }] }] }
  }
  const broker = { nodeId: 1, clock, metadata: { image: { topicsByName } } }
  const stamps = { recentStamperFor: () => null, stamperFor: async () => (stamp: object) => stamp }
  const client = { broker, ask, canReach: () => true, stamps } as unknown as Client
  const records = buildBatch({ records: [{ timestamp: 0, key: null, value: null }] })
  const request = { transactionalId: null, acks: -1, timeoutMs: 30_000 }
  const write = {
    topic: 'orders',
    partition: 0,
    request,
    records,
    copies: [],
    sentMs: 0,
    deadlineMs,
    isPlain: true,
    isAnswered: false
  }
  const result = new ForwardedWrites().forward(client, write, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  const timed = result?.then(each => ({ ...each, seconds: Math.floor(clock.monotonicMs() / 1000) }))
  await clock.advance(30_000)
  return await timed
}

test('a batch that no leader accepts is refused after 10 s', async t => {
  t.strictSame(await forward(1000, []), { ...REFUSED, seconds: 10 })
})

test('the copy of a leader that has waited for more than 10 s is still looked for', async t => {
  t.strictSame(await forward(20_000, [COPY]), { errorCode: ErrorCode.NONE, ...OFFSETS, seconds: 20 })
})

test('a batch is not tried again after its request has timed out', async t => {
  t.strictSame(await forward(1000, [], 3000), { ...REFUSED, seconds: 3 })
})
