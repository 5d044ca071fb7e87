// A coordinator is cut off from the other brokers and replaced, but clients can still reach the old coordinator. That
// coordinator must not give a transactional program a response from its old state. Whole brokers run in simulated time.

import assert from 'node:assert/strict'
import { test } from 'tap'
import { coordinatorOf } from '../../../clients/simulate/models/coordinator-link.ts'
import { createOwnTopic } from '../../../clients/simulate/models/delivery.ts'
import { TransactionalProducer } from '../../../clients/simulate/models/transactional-producer.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { pause } from '../../../storage/files/pause.ts'
import { LIMIT_MS, play } from './stories.ts'

const TOPIC = 'orders'
const KEYS = { group: 'billing', transaction: 'biller' }
const SETTINGS = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }

type Ask = (producer: TransactionalProducer, formerId: number) => Promise<void>

/** Commits one transaction, and calls `ask` when a coordinator of that transaction has been replaced. */
function afterReplacement(kind: keyof typeof KEYS, ask: Ask): Promise<void> {
  return play({ brokers: 3, settings: SETTINGS }, async (world, courier) => {
    const { clock } = courier.room
    const producer = new TransactionalProducer(courier, KEYS.transaction, 0)
    await createOwnTopic(courier, TOPIC, {})
    await coordinatorOf(courier, { kind: 'group', key: KEYS.group }, 3000)
    const offset = { partitionIndex: 0, committedOffset: 1, committedMetadata: null }
    assert((await producer.init(LIMIT_MS)) && (await producer.addOffsets(KEYS.group)))
    assert((await producer.txnOffsetCommit(KEYS.group, TOPIC, offset)) && (await producer.endTxn(true)))
    await pause(clock, 1000)
    const former = world.node((await coordinatorOf(courier, { kind, key: KEYS[kind] }, 3000)) ?? -1)
    for (const { host } of world.nodes.filter(each => each !== former)) {
      world.network.cut(former.host, host)
      world.network.cut(host, former.host)
    }
    while (((await coordinatorOf(courier, { kind, key: KEYS[kind] }, 3000)) ?? former.id) === former.id)
      await pause(clock, 500)
    await ask(producer, former.id)
  })
}

test('a group coordinator that was replaced while isolated refuses to return stable offsets', t =>
  afterReplacement('group', async ({ courier }, formerId) => {
    const request = { groupId: KEYS.group, requireStable: true, topics: [{ name: TOPIC, partitionIndexes: [0] }] }
    const answer = await courier.ask(formerId, offsetFetch, 7, request, LIMIT_MS)
    t.equal(answer.kind === 'answered' && answer.response.errorCode, ErrorCode.NOT_COORDINATOR)
  }))

// In the old transaction protocol, EndTxn for a later transaction looks the same as a retry of EndTxn for this
// transaction. So the former coordinator must not confirm the request as a retry.
test('a transaction coordinator that was replaced while isolated does not confirm a commit', t =>
  afterReplacement('transaction', async ({ courier, identity }, formerId) => {
    const answer = await courier.ask(formerId, endTxn, 3, { ...identity, committed: true }, LIMIT_MS)
    t.equal(answer.kind === 'answered' && answer.response.errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }))
