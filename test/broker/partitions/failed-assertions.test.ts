// After a failed assertion in replication or in an append, nothing uses the state that has failed it.
import assert from 'node:assert/strict'
import { test } from 'tap'
import type { FetchedPartition } from '../../../broker/partitions/partition/following.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { clusterOf } from './replication-story.ts'

const FAILED = { code: 'ERR_ASSERTION' }
const planted = (): never => assert.fail('planted')
const violations = (node: { lines: { msg: string }[] }): number =>
  node.lines.filter(({ msg }) => msg === 'invariant-violated').length

test('a leader that violates an invariant ends its leadership, and keeps the checked high watermark', async t => {
  const one = (await clusterOf(t)).node(1)
  await one.produce('x')
  const partition = one.partition()
  const leader = partition.leadership!
  Object.defineProperty(leader, 'nowMs', {
    get: () => 0,
    set: () => void Object.assign(leader, { highWatermark: 100 })
  })
  t.throws(() => partition.tick(), FAILED)
  t.strictSame([partition.isLeader, partition.highWatermark, violations(one)], [false, 1, 1])
  t.equal((await one.produce('y')).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

test('a follower whose step fails an assertion fetches no more', async t => {
  const two = (await clusterOf(t)).node(2)
  const following = two.partition().following!
  const position = Object.defineProperty(following.position()!, 'fetchOffset', { get: planted })
  const answer = { records: null, divergingEpoch: { epoch: -1 } } as FetchedPartition
  t.throws(() => following.answered(position, answer), FAILED)
  t.strictSame([two.partition().isFollower, following.position(), violations(two)], [false, null, 1])
})

test('an assertion that fails in the middle of an append takes the log offline', async t => {
  const one = (await clusterOf(t)).node(1)
  const { log } = one.partition()
  log.epochs.assign = planted
  await one.produce('x').catch(() => {})
  t.ok(log.isOffline)
})
