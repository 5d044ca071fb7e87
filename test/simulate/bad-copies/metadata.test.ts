// A bit flips in the metadata log of one of three voters.
import path from 'node:path'
import { test } from 'tap'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { clearTail } from '../../storage/log/state-access.ts'
import { LIMIT_MS, payments, withDisk } from './fixture.ts'

async function damagedController(settings: Record<string, number> = {}) {
  const cluster = await payments(undefined, settings)
  const active = cluster.world.nodes.find(node => node.services!.controller.metadataLog.isLeader)!
  const file = cluster.segmentsOf(active.id, METADATA_TOPIC)[0]!
  active.disk.flipBitAt(file, active.disk.read(file)!.indexOf('payments'))
  clearTail(cluster.logOf(active.id, METADATA_TOPIC))
  return { ...cluster, active, directory: path.posix.dirname(file) }
}

test('an empty node catches up with an active controller whose log is damaged', async t => {
  const { world, active, start } = await damagedController()
  const other = world.nodes.find(node => node !== active)!
  other.kill()
  other.wipe()
  t.strictSame(await start(other.id), ['up'])
  t.ok(other.services!.metadata.image.topicsByName.has('payments'))
  await world.until(active.stop(), LIMIT_MS)
  t.strictSame(await start(active.id), ['up'], 'the snapshot covers the damage')
  world.end()
})

for (const how of ['stop', 'kill'] as const) {
  test(`a voter with damaged metadata says after a ${how} what to do, and that works`, async t => {
    const { world, active, start, directory, bytesOf } = await damagedController()
    const before = bytesOf(active.id)
    await world.until(Promise.resolve(active[how]()), LIMIT_MS)
    t.strictSame(await start(active.id), ['failed'])
    t.match(active.failure?.message, /move .*__cluster_metadata-0 out of/)
    await withDisk(world, active.id, async files => files.rename(directory, '/kept'))
    t.strictSame([await start(active.id), active.failure?.message], [['up'], undefined])
    t.equal(world.heard.get('metadata-quorum-past-lost'), 1)
    await world.run(5000)
    for (const { id, status } of world.nodes) t.strictSame([status, bytesOf(id).equals(before)], ['up', true])
    world.end()
  })
}

test('a voter whose snapshots are all damaged says what to do, and that works', async t => {
  const { world, start } = await payments(undefined, { 'metadata.log.max.record.bytes.between.snapshots': 1 })
  // More records cause a second snapshot, after which the log no longer begins at 0.
  await world.until(world.node(3).stop(), LIMIT_MS)
  await world.run(2000)
  await start(3)
  await world.run(2000)
  const node = world.node(2)
  await world.until(node.stop(), LIMIT_MS)
  const snapshots = node.disk.filesUnder('/').filter(each => /\d\.checkpoint$/.test(each))
  for (const file of snapshots) node.disk.flipBitAt(file, 300)
  t.strictSame(await start(2), ['failed'])
  t.match(node.failure?.message, /no complete snapshot.* move /)
  await withDisk(world, 2, async files => files.rename(path.posix.dirname(snapshots[0]!), '/kept'))
  t.strictSame(await start(2), ['up'])
  world.end()
})

for (const how of ['stop', 'kill'] as const) {
  test(`voters that have all lost their metadata wait, also after a ${how}, until it is back`, async t => {
    const { world, start, segmentsOf, bytesOf, logOf } = await payments()
    const before = bytesOf(1)
    const ids = [1, 2, 3]
    const directories = ids.map(id => path.posix.dirname(segmentsOf(id, METADATA_TOPIC)[0]!))
    const endAll = () => world.until(Promise.all(world.nodes.map(async node => await node[how]())), LIMIT_MS)
    await endAll()
    for (const id of ids) await withDisk(world, id, async files => files.rename(directories[id - 1]!, '/kept'))
    for (let count = 0; count < 2; count++) {
      for (const node of world.nodes) void node.start()
      await world.run(10_000)
      for (const { id, status } of world.nodes) t.strictSame([status, bytesOf(id).equals(before)], ['starting', true])
      await endAll()
    }
    for (const id of ids) {
      await withDisk(world, id, async files => {
        await files.removeDirectory(directories[id - 1]!)
        files.rename('/kept', directories[id - 1]!)
      })
    }
    t.strictSame(await start(...ids), ['up', 'up', 'up'])
    for (const id of ids) t.equal(logOf(id).logEndOffset, 6)
    world.end()
  })
}
