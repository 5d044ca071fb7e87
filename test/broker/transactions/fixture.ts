// A broker for the tests of transactions, with the topics `a` and `b`.
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { Connection } from '../../../clients/connection.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { TestProducer } from '../../harness/producer.ts'
import { committedRecords } from '../../storage/log/committed-records.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

export async function worldWithTopics(t: Test, ...set: string[]): Promise<TestBroker> {
  const world = await worldOf(t, 'transaction.state.log.num.partitions=1', 'offsets.topic.num.partitions=1', ...set)
  for (const name of ['a', 'b']) await world.create(name)
  return world
}

export async function producerOn(
  world: Pick<TestBroker, 'connect'>,
  id: string,
  version: 0 | 2,
  timeoutMs?: number
): Promise<TestProducer> {
  const producer = new TestProducer(await world.connect(), id, version)
  assert.equal(await producer.init(timeoutMs), 'NONE')
  return producer
}

/** The values that a consumer with read_committed gets from partition 0. */
export async function committedIn({ client }: { client: Connection }, topic: string, maxWaitMs = 0): Promise<string[]> {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
  const { responses } = await client.send(fetch, 12, { maxWaitMs, minBytes: 1, isolationLevel: 1, topics })
  const { errorCode, records, abortedTransactions } = responses[0]!.partitions[0]!
  assert.equal(errorCode, 0)
  return committedRecords(records ?? Buffer.alloc(0), abortedTransactions!).map(({ value }) => String(value))
}
