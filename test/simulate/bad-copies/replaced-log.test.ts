// A follower replaces its unreadable log when its metadata shows it out of sync, but that metadata may be out of date.
import { test } from 'tap'
import { MoldauError } from '../../../protocol/failure.ts'
import { LIMIT_MS, payments } from './fixture.ts'

const UNREADABLE = new MoldauError('ERR_STORAGE', 'read: EIO')

test('a follower that replaces its log while it joins the in-sync set does not lead with the empty one', async t => {
  const { world, logOf, bytesOf, start, stop, registeredAt } = await payments(200)
  const before = bytesOf(1)
  await stop(2)
  await world.run(2000)
  void world.node(2).start()
  await world.waitFor(() => [1, 3].some(id => registeredAt(id).isr.includes(2)), LIMIT_MS)
  t.notOk(registeredAt(2).isr.includes(2), 'the follower does not know yet')
  logOf(2).reportUnreadable(UNREADABLE)
  world.node(1).kill()
  await world.run(3000)
  t.equal(registeredAt(3).leader, 3)
  await start(1)
  await world.run(10_000)
  for (const id of [1, 2, 3]) t.ok(bytesOf(id).equals(before), `broker ${id} has all records`)
  t.equal(registeredAt(3).isr.length, 3)
  world.end()
})

test('a replaced log leads once it has caught up', async t => {
  const { world, logOf, stop } = await payments(200)
  logOf(2).reportUnreadable(UNREADABLE)
  await world.run(3000)
  t.equal(world.heard.get('damaged-log-fetched-again'), 1)
  await stop(1)
  await world.run(1000)
  t.equal(world.node(2).services!.partitions.locate('payments', null, 0).partition?.highWatermark, 6)
  world.end()
})
