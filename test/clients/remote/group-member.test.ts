// Tests the class GroupMember directly. The tests of commands use this class too.
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'tap'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { longOnly } from '../../form.ts'
import { startCluster } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { brokerWith, run, start } from '../commands/command-process.ts'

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

test(
  'consume -g outlasts its time for retries, a rebalance under a later leader, and a replaced topic',
  longOnly,
  async t => {
    const cluster = await startCluster({ brokers: 1, settings: { 'offsets.topic.num.partitions': '1' } })
    t.teardown(() => cluster.stop())
    const config = join(temporaryDirectory({ client: 'default.api.timeout.ms=1000' }), 'client')
    await run(cluster, ['topic', 'create', 'orders'])
    await cluster.produce('orders', [{ value: 'old' }])
    await run(cluster, ['consume', 'orders', '-g', 'billing', '--exit'])
    await run(cluster, ['topic', 'delete', 'orders', '--yes'])
    await run(cluster, ['topic', 'create', 'orders'])
    const reader = start(cluster, ['consume', 'orders', '-g', 'billing', '--from', 'start', '--config', config])
    const print = async (value: string): Promise<void> => {
      await cluster.produce('orders', [{ value }])
      await reader.prints(new RegExp(value))
      await cluster.caughtUp('billing')
    }
    await print('first')
    await cluster.kill(1)
    await reader.logs(/still trying.*still trying/s)
    await cluster.restart(1)
    await print('second')
    cluster.faults.fail('Heartbeat', 'REBALANCE_IN_PROGRESS')
    cluster.faults.fail('SyncGroup', 'REBALANCE_IN_PROGRESS', { times: 10 })
    await reader.logs(/does not complete its rebalance/)
    await print('third')
    t.equal((await run(cluster, ['topic', 'undelete', 'orders', '--replace', '--yes'])).code, 0)
    await print('fourth')
    await run(cluster, ['topic', 'delete', 'orders', '--yes'])
    const { code, out, err } = await reader.ended
    t.strictSame({ code, out }, { code: 1, out: 'first\nsecond\nthird\nfourth\n' })
    t.match(err, /there is no topic 'orders'/)
    t.notMatch(err, /FENCED_LEADER_EPOCH/)
  }
)
