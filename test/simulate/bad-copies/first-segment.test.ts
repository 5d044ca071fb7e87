// A replica that has lost its first segment must not pass its log start on to the others.
import { test } from 'tap'
import { refusedLogFindings } from '../../../clients/operations/checks/damage.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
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

test('a last leader whose log is refused does not lead, and an unclean election takes another log', async t => {
  const { world, ask, segmentsOf, bytesOf, start } = await payments(200, {}, 1)
  const before = bytesOf(1)
  for (const id of [3, 2, 1]) await world.until(world.node(id).stop(), LIMIT_MS)
  const [first, ...rest] = segmentsOf(1)
  await withDisk(world, 1, files => files.unlink(first!))
  await start(1, 2)
  await start(3)
  await world.run(8000)
  t.equal(world.node(1).services!.metadata.image.topicsByName.get('payments')!.partitions[0]!.leader, -1)
  t.equal(world.heard.get('unclean-election'), undefined)
  const findings = async () => refusedLogFindings((await ask(describeCluster, 2, { includeStatus: true })).status)
  const [finding] = await findings()
  t.match(finding?.text, /^broker 1 cannot open its log of payments-0: the segments .* are missing/)
  t.match(finding?.advice, 'moldau topic elect payments:0 --unclean')
  await ask(electLeaders, 2, { electionType: 1, topicPartitions: null, timeoutMs: 9000 })
  await world.run(8000)
  for (const id of [1, 2, 3]) t.ok(bytesOf(id).equals(before))
  const files = world.node(1).disk.filesUnder('/')
  t.equal(files.filter(each => /-stray\/\d+\.log$/.test(each)).length, rest.length)
  t.strictSame(await findings(), [])
  world.end()
})

for (const who of ['leader', 'leader and the controller']) {
  test(`a refused log that is fetched again leads, even without its ${who} before the next heartbeat`, async t => {
    const { world, segmentsOf, start, stop, reassign, registeredAt } = await payments(200, {}, 1)
    await reassign(1, 2)
    await stop(2)
    const [first] = segmentsOf(2)
    await withDisk(world, 2, files => files.unlink(first!))
    await stop(1)
    await start(2)
    await world.run(3000)
    void world.node(1).start()
    t.ok(await world.waitFor(() => registeredAt(3).isr.length === 2, LIMIT_MS))
    const stopped = world.node(1).stop()
    await world.waitFor(() => registeredAt(3).leader !== 1, LIMIT_MS)
    if (who !== 'leader') world.node(3).kill()
    await world.until(stopped, LIMIT_MS)
    if (who !== 'leader') await start(3)
    await world.run(3000)
    t.equal(registeredAt(3).leader, 2)
    world.end()
  })
}

test('a refused log is quarantined if its replica was moved to other brokers', async t => {
  const { world, segmentsOf, start, stop, reassign } = await payments(200)
  await stop(3)
  const [first] = segmentsOf(3)
  await withDisk(world, 3, files => files.unlink(first!))
  await reassign(1, 2)
  await start(3)
  await world.run(3000)
  t.strictSame([world.node(3).services!.catalog.refusals().size, segmentsOf(3)], [0, []])
  world.end()
})
