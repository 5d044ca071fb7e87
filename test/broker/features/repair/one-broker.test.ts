// A single broker repairs from the object store and from memory, while a queue or a move between directories waits.
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'tap'
import { damageName, isNamedBy } from '../../../../protocol/damage-advice.ts'
import { fileName } from '../../../../storage/log/segments/file-names.ts'
import { until } from '../../../harness/waiting.ts'
import { clearTail } from '../../../storage/log/state-access.ts'
import { type DiskNode, nodeWithTopics } from '../../directories/disk-node.ts'
import { GROUP, LONG, RawWorker } from '../shares/fixture.ts'
import { TIERED, tieredOf } from '../tiering/reads/fixture.ts'

test('a member of a share group gets a damaged record as the object store has it', async t => {
  const on = await tieredOf(t, 'share.coordinator.state.topic.num.partitions=1')
  const { world } = on
  const { topicId } = await world.create('jobs', TIERED)
  const { shares, repairs } = world.broker.services
  await shares.parts.persister.initialize({ groupId: GROUP, topicId, partition: 0 }, { stateEpoch: 1, startOffset: 0 })
  await on.add('jobs', 100)
  await on.upload('jobs')
  const { log } = on.partitionOf('jobs')
  const file = path.join(log.directory, fileName(0, 'log'))
  const written = readFileSync(file)
  writeFileSync(file, Buffer.from(written.toString('latin1').replace('at 100', 'at 900'), 'latin1'))
  clearTail(log)
  t.equal(await new RawWorker(await world.connect(), 'one', topicId).take(LONG), '0-0#1')
  t.equal(repairs.counts.repaired, 1)
  t.strictSame(readFileSync(file), written)
})

function flipIn(node: DiskNode, topic: string): void {
  node.files.flipBit(`/a/${topic}-0/${fileName(0, 'log')}`, 70 * 8)
}

test('a move between directories waits for the repair, and copies the right bytes', async t => {
  const node = await nodeWithTopics(t)
  flipIn(node, 'one')
  await node.move('one', '/b')
  await node.logged('replica-moved')
  await node.stop()
  const kept = node.files.filesUnder('/a').filter(file => file.includes('-stray'))
  t.strictSame(
    kept.map(file => path.basename(file)),
    [`${fileName(0, 'log')}.1.set-aside`],
    'only the damaged bytes stay'
  )
  await node.start()
  t.strictSame([await node.layout(), await node.read('one')], [{ '/a': '', '/b': 'one,two' }, ['old']])
})

test('a move waits until the new segment of a repair has its name', async t => {
  const node = await nodeWithTopics(t, 'moldau.tail.cache.bytes=0')
  await node.write('one', 'new')
  flipIn(node, 'one')
  await t.rejects(node.read('one'))
  await node.logged('log-not-repaired')
  const { log } = node.services.partitions.locate('one', null, 0).partition!
  const syncDirectory = node.files.syncDirectory.bind(node.files)
  const names = () => node.files.filesUnder(log.directory).map(file => path.basename(file))
  const isSwapped = () => names().includes(fileName(0, 'log', 'swap')) && !names().includes(fileName(0, 'log'))
  let release: (() => void) | undefined
  node.files.syncDirectory = async directory => {
    if (directory === log.directory && isSwapped())
      await new Promise<void>(resolve => {
        release = resolve
      })
    await syncDirectory(directory)
  }
  await node.set('moldau.log.give.up.damaged', damageName(node.services.repairs.damage[0]!))
  await until(() => release)
  // A move that waits for a repair looks again every 100 ms.
  const { clock } = node.services
  const after = clock.after.bind(clock)
  clock.after = (ms, work) => {
    if (ms === 100) release?.()
    return after(ms, work)
  }
  await node.move('one', '/b')
  await until(() => node.events.some(event => event === 'replica-moved' || event === 'replica-move-failed'))
  release?.()
  t.strictSame([await node.layout(), await node.read('one')], [{ '/a': '', '/b': 'one,two' }, ['new']])
})

test('a move between directories fails at damage without a good copy', async t => {
  const node = await nodeWithTopics(t, 'moldau.tail.cache.bytes=0')
  flipIn(node, 'one')
  clearTail(node.services.catalog.get({ topic: 'one', partition: 0 }))
  await node.move('one', '/b')
  await node.logged('replica-move-failed')
  t.equal(await node.write('one', 'new'), 'NONE')
  t.ok(node.events.includes('log-not-repaired'))
})

test('an entry gives up only its own offsets of its own topic', async t => {
  const node = await nodeWithTopics(t, 'moldau.tail.cache.bytes=0')
  flipIn(node, 'one')
  await t.rejects(node.read('one'))
  await node.logged('log-not-repaired')
  const range = node.services.repairs.damage[0]!
  const entry = damageName({ ...range, lastOffset: 5 })
  const others = [{ firstOffset: 2 }, { lastOffset: 6 }, { topicId: 'q1Sh-9_ISia_zwGINzRvyQ' }, { partition: 1 }]
  t.strictSame(
    others.map(other => isNamedBy(entry, { ...range, lastOffset: 5, ...other })),
    [true, false, false, false]
  )
  t.notOk(isNamedBy('one:0@0', range))
  await node.set('moldau.log.give.up.damaged', entry)
  await node.logged('damaged-records-given-up')
  t.strictSame(await node.read('one'), [])
})
