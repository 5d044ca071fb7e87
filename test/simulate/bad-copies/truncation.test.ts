// A truncation into a damaged range removes committed records, and the broker crashes before it has told the controller.
import { test } from 'tap'
import { LIMIT_MS, payments } from './fixture.ts'

test('a replica that has cut committed records does not lead after a crash', async t => {
  const { world, segmentsOf, logOf, bytesOf, start } = await payments()
  const before = bytesOf(1)
  for (const id of [1, 3]) world.node(id).kill()
  for (const text of ['pay 4', 'pay 5']) world.node(2).disk.flipBitAt(segmentsOf(2)[0]!, before.indexOf(text))
  t.equal(await world.until(logOf(2).truncateTo(5), LIMIT_MS), 4)
  world.node(2).kill()
  await start(2, 3)
  await world.run(15_000)
  await start(1)
  await world.run(10_000)
  for (const id of [1, 2, 3]) t.equal(logOf(id).logEndOffset, 6)
  world.end()
})
