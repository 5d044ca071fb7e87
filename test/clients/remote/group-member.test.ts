// Tests the class GroupMember directly. The tests of commands use this class too.
import { test } from 'tap'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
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
