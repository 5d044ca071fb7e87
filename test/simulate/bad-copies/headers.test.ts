// A bit flips in a part of a batch that no checksum covers, above the recovery point of a broker that has crashed.
import { test } from 'tap'
import { payments, withDisk } from './fixture.ts'

for (const [what, batch, byte, bit] of [
  ['a higher offset', 2, 7, 64],
  ['a lower offset', 2, 7, 2],
  ['a higher first offset', 0, 7, 64],
  ['a higher last offset', 5, 7, 64],
  ['a higher epoch', 2, 15, 64],
  ['a higher last epoch', 5, 15, 64]
] as const) {
  test(`all replicas keep their records if the next leader recovers ${what}`, async t => {
    const { world, segmentsOf, logOf, bytesOf, start } = await payments()
    const before = bytesOf(2)
    // Broker 3 leaves the in-sync set first, so that broker 2 is the next leader.
    world.node(3).kill()
    await world.run(2000)
    for (const id of [2, 1]) world.node(id).kill()
    const damaged = Buffer.from(before)
    damaged[(batch * before.length) / 6 + byte]! ^= bit
    await withDisk(world, 2, files => files.writeFileAtomically(segmentsOf(2)[0]!, damaged))
    await start(2, 3)
    await world.run(15_000)
    await start(1)
    await world.run(15_000)
    const states = [1, 2, 3].map(id => [logOf(id).logEndOffset, bytesOf(id).equals(before)])
    t.equal(states.join(' '), '6,true 6,true 6,true')
    world.end()
  })
}

test('a follower that recovers too high a last epoch fetches its log again', async t => {
  const { world, segmentsOf, bytesOf, start } = await payments()
  const damaged = Buffer.from(bytesOf(2))
  world.node(2).kill()
  damaged[(5 * damaged.length) / 6 + 15]! ^= 64
  await withDisk(world, 2, files => files.writeFileAtomically(segmentsOf(2)[0]!, damaged))
  await start(2)
  await world.run(15_000)
  t.ok(bytesOf(2).equals(bytesOf(1)))
  t.equal(world.node(1).services?.metadata.image.topicsByName.get('payments')?.partitions[0]?.isr.length, 3)
  world.end()
})
