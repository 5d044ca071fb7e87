// A replica that has lost its first segment must not pass its log start on to the others.
import { test } from 'tap'
import { LIMIT_MS, payments, withDisk } from './fixture.ts'

for (const how of ['stop', 'kill'] as const) {
  test(`a leader that loses its first segment after a ${how} fetches it again`, async t => {
    const { world, segmentsOf, logOf, bytesOf, start } = await payments(200, {
      'leader.imbalance.check.interval.seconds': 5
    })
    const before = bytesOf(1)
    await world.until(Promise.all(world.nodes.map(async node => await node[how]())), LIMIT_MS)
    await withDisk(world, 1, files => files.unlink(segmentsOf(1)[0]!))
    await start(1, 2, 3)
    await world.run(40_000)
    for (const id of [1, 2, 3]) t.strictSame([logOf(id).logStartOffset, bytesOf(id).equals(before)], [0, true])
    world.end()
  })
}
