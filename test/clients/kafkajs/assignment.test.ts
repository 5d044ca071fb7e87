// The assignment of a classic group, for random members and topics.
import assert from 'node:assert/strict'
import fc from 'fast-check'
import { test } from 'tap'
import {
  assignRanges,
  assignSticky,
  type Owners,
  type Subscriber
} from '../../../clients/kafkajs/consumer/protocols/assignment.ts'

const TOPICS = ['a', 'b', 'c', 'd']
const memberOf = (topics = TOPICS): Subscriber => ({ topics: new Set(topics), previous: new Map() })
const sizesOf = (sizes: number[]) => new Map(sizes.map((size, at) => [TOPICS[at]!, size]))
const spreadOf = (counts: number[]): number => Math.max(...counts) - Math.min(...counts)
const indexesOf = (owners: Owners, members: Subscriber[]) =>
  [...owners.values()].map(list => list.map(each => members.indexOf(each)))

function remembering(members: Subscriber[], owners: Owners): Subscriber[] {
  const previousOf = (member: Subscriber) =>
    new Map(Array.from(owners, ([topic, list]) => [topic, list.flatMap((each, at) => (each === member ? at : []))]))
  return members.map(each => ({ ...each, previous: previousOf(each) }))
}

test('each partition gets a subscriber, each topic is spread evenly, and a second round moves nothing', async t => {
  const claims = fc.array(fc.tuple(fc.constantFrom(...TOPICS), fc.array(fc.integer({ min: -1, max: 20 }))))
  const member = fc
    .tuple(fc.subarray(TOPICS), claims)
    .map(([topics, list]) => ({ ...memberOf(topics), previous: new Map(list) }))
  const property = fc.property(fc.array(member), fc.array(fc.nat(15), { maxLength: 4 }), (members, counts) => {
    const sizes = sizesOf(counts)
    const owners = assignSticky(members, sizes)
    for (const [topic, size] of sizes) {
      const subscribers = members.filter(each => each.topics.has(topic))
      const shares = subscribers.map(each => owners.get(topic)!.filter(owner => owner === each).length)
      assert.equal(
        shares.reduce((sum, each) => sum + each, 0),
        subscribers.length === 0 ? 0 : size
      )
      assert.ok(spreadOf(shares) <= 1)
    }
    const again = remembering(members, owners)
    assert.deepEqual(indexesOf(assignSticky(again, sizes), again), indexesOf(owners, members))
  })
  t.doesNotThrow(() => fc.assert(property, { seed: 1, numRuns: 500 }))
})

test('a new member gets its share of small topics, and equal topics keep the same owners', async t => {
  const grown = (count: number, counts: number[]): number[][] => {
    const before = Array.from({ length: count }, () => memberOf())
    const members = [...remembering(before, assignSticky(before, sizesOf(counts))), memberOf()]
    return indexesOf(assignSticky(members, sizesOf(counts)), members)
  }
  t.strictSame(grown(1, [1, 1, 1, 1]).flat(), [1, 1, 0, 0])
  t.strictSame(grown(2, [6, 6]), Array(2).fill([0, 1, 0, 1, 2, 2]))
})

test('ranges are those of Kafka', async t => {
  const members = [memberOf(), memberOf()]
  t.strictSame(indexesOf(assignRanges(members, sizesOf([3, 3])), members), Array(2).fill([0, 0, 1]))
})
