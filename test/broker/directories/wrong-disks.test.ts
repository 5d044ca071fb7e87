// A single broker whose directories were taken away, reordered or replaced, or whose disk has a quota.
import { test } from 'tap'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { unixPath } from '../../../storage/files/files-memory.ts'
import { until } from '../../harness/waiting.ts'
import { DiskNode, nodeWithTopics } from './disk-node.ts'

const IN_FIRST = 'metadata.log.dir=/a'

const MISTAKES: Record<string, readonly string[]> = {
  'the first directory is taken out': ['log.dirs=/b', 'metadata.log.dir=/b'],
  'the directories are reordered': ['log.dirs=/b,/a', 'metadata.log.dir=/b'],
  'the first directory is replaced by an empty one': ['log.dirs=/new,/b', 'metadata.log.dir=/new'],
  'metadata.log.dir names an empty directory': ['metadata.log.dir=/new']
}

for (const [name, settings] of Object.entries(MISTAKES)) {
  for (const topics of [['one'], ['one', 'two']]) {
    test(`the start is refused, and nothing is written: ${name}; topics ${topics}`, async t => {
      const node = await new DiskNode(t, IN_FIRST).start()
      for (const topic of topics) {
        await node.create(topic)
        await node.write(topic, 'old')
      }
      await node.stop()
      node.files.onOperation = (operation, file) => t.fail(`${operation} ${file}`)
      await t.rejects(node.start(...settings), { code: 'ERR_WRONG_DIRECTORY', message: /__cluster_metadata-0/ })
      node.files.onOperation = null
      await node.start()
      for (const topic of topics) t.strictSame(await node.read(topic), ['old'])
    })
  }
}

test('the first directory is retired by moving its replicas and the metadata log', async t => {
  const node = await nodeWithTopics(t, IN_FIRST)
  await node.move('one', '/b')
  await node.logged('replica-moved')
  await node.stop()
  node.files.rename('/a/__cluster_metadata-0', '/b/__cluster_metadata-0')
  await node.start('log.dirs=/b', 'metadata.log.dir=/b')
  t.strictSame([await node.read('one'), await node.read('two')], [['old'], ['old']])
  t.equal(await node.write('one', 'new'), 'NONE')
})

test('the only directory is refused without its metadata log', async t => {
  const node = await nodeWithTopics(t, IN_FIRST, 'log.dirs=/a')
  await node.stop()
  await node.files.removeDirectory('/a/__cluster_metadata-0')
  await t.rejects(node.start(), {
    message: /^log directory \S*a: it has no readable metadata, but it holds partitions/
  })
})

test('a replica does not move onto the directory of a topic that differs in case', async t => {
  const node = await new DiskNode(t).start()
  for (const topic of ['one', 'One']) {
    await node.create(topic)
    await node.write(topic, topic)
  }
  await node.stop()
  node.files.system = 'macos'
  await node.start()
  t.strictSame(await node.layout(), { '/a': 'one', '/b': 'One' })
  await node.move('One', '/a')
  await node.logged('replica-move-failed')
  t.strictSame(await node.layout(), { '/a': 'one', '/b': 'One' })
  t.strictSame([await node.read('one'), await node.read('One')], [['one'], ['One']])
})

test('what recovery has quarantined survives a move', async t => {
  const node = await nodeWithTopics(t)
  await node.files.writeFileAtomically('/a/one-0/x.log.1.set-aside', Buffer.from('x'))
  await node.move('one', '/b')
  await node.logged('replica-moved')
  t.match(node.files.filesUnder('/a').join(), /-stray\/x\.log\.1\.set-aside/)
})

test('under a quota, which the free space does not show, the broker starts and refuses records', async t => {
  const node = await nodeWithTopics(t, IN_FIRST, 'log.dirs=/a')
  await node.stop()
  node.files.diskUsage = async () => ({ freeBytes: 2 ** 39, totalBytes: 2 ** 40 })
  node.files.totalBytes = node.files.usedBytes
  await node.start()
  t.strictSame([await node.read('one'), await node.write('one', 'new')], [['old'], 'KAFKA_STORAGE_ERROR'])
  const { diskSpace } = node.services.catalog.ofMetadata
  await diskSpace.check()
  t.equal(diskSpace.wasLow, true, 'heartbeats report the directory as full')
  node.files.totalBytes += 3 * 1024 * 1024
  await until(() => {
    void diskSpace.check()
    return !diskSpace.isLow
  })
  t.equal(await node.write('one', 'new'), 'NONE')
})

test('if one of two directories is full, both are read and the other one is written', async t => {
  const node = await nodeWithTopics(t)
  await node.stop()
  node.files.inject({ operation: 'open', path: '/b/in-use', code: 'ENOSPC', times: 1 })
  node.files.diskUsage = async path => ({ freeBytes: unixPath(path) === '/b' ? 0 : 2 ** 39, totalBytes: 2 ** 40 })
  await node.start()
  t.strictSame([await node.read('one'), await node.read('two')], [['old'], ['old']])
  t.strictSame([await node.write('one', 'new'), await node.write('two', 'new')], ['NONE', 'KAFKA_STORAGE_ERROR'])
})

test('the reserve file grows with the partitions', async t => {
  const node = await nodeWithTopics(t)
  t.equal(node.files.sizeOf('/m/moldau-reserve'), 256 * 1024)
  await node.send(createTopics, {
    topics: [{ name: 'wide', numPartitions: 128, replicationFactor: 1 }],
    timeoutMs: 9000
  })
  await until(() => node.files.sizeOf('/m/moldau-reserve') === 320 * 1024)
})
