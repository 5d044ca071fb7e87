// Moves of replicas between log directories: under load, cancelled, and with a power loss or a failed disk at each
// step.
import assert from 'node:assert/strict'
import { type Test, test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { byForm } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { batchOf } from '../../storage/log/fixture.ts'
import { type DiskNode, nodeWithTopics, RATE } from './disk-node.ts'

const hasFuture = (node: DiskNode): boolean => node.files.filesUnder('/').some(file => file.includes('-future'))

/** Writes to the topic `one` until a write fails or `isOver` returns true. */
function load(node: DiskNode, isOver: () => boolean): { acked: string[]; ended: Promise<string> } {
  const acked = ['old']
  const run = async (): Promise<string> => {
    while (!isOver()) {
      const error = await node.write('one', `${acked.length}`)
      if (error !== 'NONE' || node.isDead) return error
      acked.push(`${acked.length}`)
    }
    return 'NONE'
  }
  return { acked, ended: run() }
}

test('a replica moves between log directories under load, without errors or a new leader epoch', async t => {
  const node = await nodeWithTopics(t, 'moldau.tail.cache.bytes=0')
  const { leaderEpoch } = node.stateOf('one')
  let isOver = false
  const { acked, ended } = load(node, () => isOver)
  const reading = (async () => {
    while (!isOver) await node.read('one')
  })()
  for (const [index, path] of ['/b', '/a', '/b'].entries()) {
    t.equal(await node.move('one', path), 'NONE')
    await node.logged('replica-moved', index + 1)
  }
  isOver = true
  await reading
  t.equal(await ended, 'NONE')
  shows(t, node.stateOf('one'), { leaderEpoch, directories: node.stateOf('two').directories })
  node.cutPower()
  await node.start()
  t.strictSame(await node.layout(), { '/a': '', '/b': 'one,two' })
  t.strictSame(await node.read('one'), acked)
})

/** Moves the topic `one` under load, and calls `fault` at the given disk operation of the move. Operations on the
 *  original log are not counted. Returns null if the move has fewer steps. */
async function interrupted(t: Test, step: number, fault: (node: DiskNode) => void) {
  const node = await nodeWithTopics(t)
  const { partitions, catalog } = node.services
  let steps = 0
  node.files.onOperation = (operation, path) => {
    const isCounted = !path.startsWith('/a/one-0/') && !(path.includes('-future/0') && operation !== 'sync')
    if (isCounted && steps++ === step) queueMicrotask(() => fault(node))
  }
  const isOver = () => node.isDead || node.events.some(each => /^replica-move(d|-failed)/.test(each))
  const { acked } = load(node, isOver)
  partitions.moves.request(partitions.locate('one', null, 0).partition!, catalog.members[1]!)
  await until(isOver)
  node.files.onOperation = null
  return steps > step ? { node, acked } : null
}

async function assertHas(node: DiskNode, acked: readonly string[], step: number): Promise<void> {
  assert.equal(await node.write('one', 'later'), 'NONE', `step ${step}`)
  assert.deepEqual((await node.read('one')).slice(0, acked.length), acked, `step ${step}`)
}

test('a replica move survives a power loss; if a disk is lost too, the replica is intact or offline', async t => {
  for (let step = 0; ; step += byForm({ short: 5, long: 1 })) {
    const run = await interrupted(t, step, node => node.cutPower(step % 2 === 0 ? 'drop' : 'mixed', step))
    if (run === null) return t.ok(step > 20, `${step} steps`)
    const { node, acked } = run
    const found = node.files
    for (const directories of ['/a,/b', '/a,/empty', '/empty,/b']) {
      node.files = found.crash({ below: () => 0 }, 'keep')
      await node.start(`log.dirs=${directories}`)
      if (directories === '/a,/b') await until(() => !hasFuture(node))
      if (directories === '/a,/b' || node.stateOf('one').leader !== -1) await assertHas(node, acked, step)
      node.cutPower()
    }
  }
})

for (const directory of ['/a', '/b']) {
  test(`a failure of ${directory} during a move from /a to /b loses nothing`, async t => {
    for (let step = 0; ; step += step < 24 ? 6 : byForm({ short: 3, long: 1 })) {
      const run = await interrupted(t, step, node => node.breakDisk(directory))
      if (run === null) return t.ok(step > 20, `${step} steps`)
      const { node, acked } = run
      const isAcked = (await node.write('one', 'after the failure')) === 'NONE'
      node.cutPower()
      node.files.heal()
      await node.start()
      await assertHas(node, acked, step)
      assert(!isAcked || (await node.read('one')).includes('after the failure'), `step ${step}`)
      node.cutPower()
    }
  })
}

test('a throttled replica move can be listed and cancelled, survives restarts, and ends on topic deletion', async t => {
  const node = await nodeWithTopics(t)
  await node.set(RATE, '0')
  t.strictSame([await node.move('one', '/x'), await node.move('one', '/m')], ['LOG_DIR_NOT_FOUND', 'LOG_DIR_NOT_FOUND'])
  await node.move('one', '/b')
  await until(() => hasFuture(node))
  await node.move('one', '/a')
  await until(() => !hasFuture(node))
  await node.move('one', '/b')
  await node.move('two', '/a')
  await node.stop()
  await node.start()
  t.strictSame(await node.layout(), { '/a': 'one,future two', '/b': 'two,future one' })
  await node.send(deleteTopics, { topics: [{ name: 'two' }] })
  await node.set(RATE, null)
  await node.logged('replica-moved')
  t.strictSame(await node.layout(), { '/a': '', '/b': 'one' })
  t.notOk(hasFuture(node))
})

/** Starts moving the topic to /b, and blocks the move when the copy is complete and the broker waits for the
 *  controller. Returns a function that lets the move finish. */
async function copied(node: DiskNode, topic: string): Promise<() => Promise<void>> {
  const { reports, switching } = node.services.partitions.directories
  reports.stop()
  await node.move(topic, '/b')
  await until(() => switching.size > 0)
  return () => {
    reports.start()
    return node.logged('replica-moved')
  }
}

test('during a replica move, truncation and the deletion of old records also apply to the new copy', async t => {
  const node = await nodeWithTopics(t)
  for (let index = 1; index < 40; index++) await node.write('one', 'first')
  const partition = node.services.partitions.locate('one', null, 0).partition!
  const finish = await copied(node, 'one')
  partition.deleteRecordsBefore(37)
  await node.services.catalog.deleteOldSegments()
  await partition.log.truncateTo(38)
  const append = { leaderEpoch: partition.leaderEpoch, origin: 'client', nowMs: Date.now() } as const
  for (let index = 0; index < 2; index++) partition.log.appendAsLeader(batchOf({ value: 'other' }), append)
  partition.resign(partition.leaderEpoch, -1)
  await finish()
  node.cutPower()
  await node.start()
  t.strictSame(await node.read('one'), ['first', 'other', 'other'])
})

test('compaction pauses while a replica moves, and continues in the new directory', async t => {
  const node = await nodeWithTopics(t)
  await node.create('keyed', [1], { 'cleanup.policy': 'compact', 'internal.segment.bytes': '1024' })
  for (let index = 0; index < 40; index++) await node.write('keyed', `${index}`)
  const compactedCount = async (): Promise<number> => {
    for (const each of node.services.catalog.members) await each.cleaner.cleanAll()
    return (await node.read('keyed')).length
  }
  const finish = await copied(node, 'keyed')
  t.equal(await compactedCount(), 40)
  await finish()
  t.ok((await compactedCount()) < 20)
  node.cutPower()
  await node.start()
  t.equal((await node.read('keyed')).at(-1), '39')
})

test('a coordinator keeps working when its log changes directory, and resigns when the directory fails', async t => {
  const node = await nodeWithTopics(t, 'offsets.topic.num.partitions=1')
  await node.send(findCoordinator, { coordinatorKeys: ['group'] })
  const { topicId } = node.services.metadata.image.topicsByName.get('one')!
  const commit = async (committedOffset: number) => {
    const topics = [{ name: 'one', topicId, partitions: [{ committedOffset }] }]
    return (await node.send(offsetCommit, { groupId: 'group', topics })).topics[0]?.partitions[0]?.errorCode
  }
  await until(async () => (await commit(0)) !== ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  await node.move('__consumer_offsets', '/b')
  let offset = 0
  do assert.equal(await commit(++offset), ErrorCode.NONE)
  while (!node.events.includes('replica-moved'))
  node.breakDisk('/b')
  t.equal(await commit(offset + 1), ErrorCode.NOT_COORDINATOR)
  await node.stop()
  node.files.heal()
  await node.start()
  const fetched = async () => (await node.send(offsetFetch, { groups: [{ groupId: 'group', topics: null }] })).groups[0]
  await until(async () => (await fetched())?.errorCode !== ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  t.equal((await fetched())?.topics[0]?.partitions[0]?.committedOffset, offset)
})

test('if the broker stops just before a replica move completes, the metadata keeps the old directory', async t => {
  const node = await nodeWithTopics(t)
  const { directories } = node.stateOf('one')
  const announced = new Promise(resolve => node.services.metadata.onChange(resolve))
  await Promise.all([node.move('one', '/b'), announced.then(() => node.stop())])
  t.ok(node.events.includes('replica-move-ended'))
  t.strictSame(node.stateOf('one').directories, directories)
})

test('if the source directory fails during a replica move, the copy in the target directory is kept', async t => {
  const node = await nodeWithTopics(t)
  const { directories } = node.services.partitions
  await copied(node, 'one')
  node.breakDisk('/a')
  await node.write('one', 'refused')
  await until(() => node.stateOf('one').leader === -1)
  directories.reports.start()
  await until(() => !hasFuture(node))
  t.match(node.files.filesUnder('/b').join(), /-stray\/0+\.log/)
})

test('after a move is cancelled, the broker stops waiting for the metadata to show the target directory', async t => {
  const node = await nodeWithTopics(t)
  const { directories } = node.services.partitions
  await copied(node, 'one')
  directories.review(node.services.metadata.image.topicsByName.get('one')!, 0)
  await node.move('one', '/a')
  directories.reports.start()
  await until(() => !hasFuture(node))
  t.ok(directories.isAgreed)
})
