// The assignment of a classic group, for random members and topics.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import plain from 'kafkajs'
import { test } from 'tap'
import {
  assignRanges,
  assignRoundRobin,
  type Owners,
  type Subscriber
} from '../../../clients/kafkajs/consumer/protocols/assignment.ts'

const TOPICS = ['a', 'b', 'c', 'd']
const memberOf = (topics = TOPICS): Subscriber => ({ topics: new Set(topics) })
const sizesOf = (sizes: number[]) => new Map(sizes.map((size, at) => [TOPICS[at]!, size]))
const spreadOf = (counts: number[]): number => Math.max(...counts) - Math.min(...counts)
const indexesOf = (owners: Owners, members: Subscriber[]) =>
  [...owners.values()].map(list => list.map(each => members.indexOf(each)))

const partitionCounts = fc.array(fc.nat(15), { maxLength: 4 })

test('each partition gets a subscriber, and each topic is spread evenly', async t => {
  const strategies = fc.constantFrom(assignRoundRobin, assignRanges)
  const groups = fc.array(fc.subarray(TOPICS).map(memberOf))
  const property = fc.property(strategies, groups, partitionCounts, (strategy, members, counts) => {
    const sizes = sizesOf(counts)
    const owners = strategy(members, sizes)
    for (const [topic, size] of sizes) {
      const subscribers = members.filter(each => each.topics.has(topic))
      const shares = subscribers.map(each => owners.get(topic)!.filter(owner => owner === each).length)
      assert.equal(
        shares.reduce((sum, each) => sum + each, 0),
        subscribers.length === 0 ? 0 : size
      )
      assert.ok(spreadOf(shares) <= 1)
    }
  })
  await t.resolves(fc.assert(property, { seed: 1, numRuns: 500 }))
})

test('with equal subscriptions, the round robin is that of kafkajs', async t => {
  const property = fc.property(fc.integer({ min: 1, max: 9 }), partitionCounts, async (count, counts) => {
    const sizes = sizesOf(counts)
    const findTopicPartitionMetadata = (topic: string) =>
      Array.from({ length: sizes.get(topic)! }, (_, partitionId) => ({ partitionId }))
    const assigner = plain.PartitionAssigners.roundRobin({ cluster: { findTopicPartitionMetadata } } as never)
    const ids = Array.from({ length: count }, (_, index) => ({ memberId: `${index}`, memberMetadata: Buffer.alloc(0) }))
    const expected = counts.map((): number[] => [])
    for (const { memberId, memberAssignment } of await assigner.assign({ members: ids, topics: [...sizes.keys()] })) {
      const { assignment } = plain.AssignerProtocol.MemberAssignment.decode(memberAssignment)!
      for (const [topic, partitions] of Object.entries(assignment))
        for (const partition of partitions) expected[TOPICS.indexOf(topic)]![partition] = Number(memberId)
    }
    const members = ids.map(() => memberOf())
    assert.deepEqual(indexesOf(assignRoundRobin(members, sizes), members), expected)
  })
  await t.resolves(fc.assert(property, { seed: 1 }))
})

test('the round robin skips the members without the topic', async t => {
  const members = [memberOf(['a', 'c']), memberOf(), memberOf()]
  t.strictSame(indexesOf(assignRoundRobin(members, sizesOf([2, 2, 2])), members), [
    [0, 1],
    [2, 1],
    [2, 0]
  ])
})

test('ranges are those of Kafka', async t => {
  const members = [memberOf(), memberOf()]
  t.strictSame(indexesOf(assignRanges(members, sizesOf([3, 3])), members), Array(2).fill([0, 0, 1]))
})
