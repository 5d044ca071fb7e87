// Tests the class GroupMember directly. The tests of commands use this class too.
import { once } from 'node:events'
import { test } from 'tap'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { brokerWith } from '../commands/command-process.ts'

test('leaving a group waits for an offset commit that is still in flight', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 })
  const at = { topic: 'orders', partition: 0 }
  const member = await GroupMember.open(remote, 'billing', ['orders'])
  await member.join()
  broker.faults.delay('OffsetCommit', 300)
  member.position({ ...at, offset: 5 })
  const started = member.commit()
  await member.commit()
  await member.leave()
  await started
  const next = await GroupMember.open(remote, 'billing', ['orders'])
  t.teardown(() => next.leave())
  t.strictSame(await next.committed([at]), [{ ...at, offset: 5 }])
})

test('the leader ends its round when a topic has grown, and then assigns the added partitions', async t => {
  const { remote } = await brokerWith(t, { orders: 1 })
  const member = await GroupMember.open(remote, 'billing', ['orders'])
  t.teardown(() => member.leave())
  const ended = once((await member.join()).ended, 'abort')
  await remote.any(createPartitions, { topics: [{ name: 'orders', count: 2, assignments: null }], timeoutMs: 10_000 })
  await ended
  t.strictSame(
    (await member.join()).partitions,
    [0, 1].map(partition => ({ topic: 'orders', partition }))
  )
})

test('a join that keeps failing is reported', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 })
  const waits: string[] = []
  const watched = await remote.another({ onWait: reason => waits.push(reason) })
  const member = await GroupMember.open(watched, 'billing', ['orders'])
  watched.close()
  t.teardown(() => member.leave())
  broker.faults.fail('SyncGroup', 'REBALANCE_IN_PROGRESS', { times: 10 })
  await member.join()
  t.strictSame(waits, ['group billing does not complete its rebalance'])
})
