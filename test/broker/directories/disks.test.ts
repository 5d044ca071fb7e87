// Brokers with several log directories: the choice of a directory, and directories that fail, fill up or disappear.
import { type Test, test } from 'tap'
import { Replicas } from '../../../broker/metrics/replica-counts.ts'
import { ReplicaDirectories } from '../../../broker/partitions/directories/directories.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { unixPath } from '../../../storage/files/files-memory.ts'
import { freePorts } from '../../harness/ports.ts'
import { until } from '../../harness/waiting.ts'
import { DiskNode, nodeWithTopics } from './disk-node.ts'

const STORAGE = 'KAFKA_STORAGE_ERROR'

test('new replicas go to the directory with the fewest replicas, but not to a cordoned one', async t => {
  const node = await nodeWithTopics(t)
  await node.stop()
  await node.start('log.dirs=/a,/b,/c')
  t.notOk(node.events.includes('unclean-start'))
  await node.create('three')
  t.match(await node.set('cordoned.log.dirs', '/x'), '/x is not in log.dirs')
  t.equal(await node.set('cordoned.log.dirs', '/a,/c'), null)
  for (const topic of ['four', 'five']) await node.create(topic)
  t.strictSame(await node.layout(), { '/a': 'one', '/b': 'two,four,five', '/c': 'three' })
  t.equal(await node.move('two', '/a'), 'INVALID_REPLICA_ASSIGNMENT')
  // Heartbeats take a slow link, so that they reach the controller after the change of the setting.
  const { channel, clock } = node.services
  const heartbeat = channel.heartbeat.bind(channel)
  channel.heartbeat = (...args) => new Promise<void>(sent => clock.after(100, sent)).then(() => heartbeat(...args))
  await node.set('cordoned.log.dirs', '*')
  const registered = () => node.services.metadata.image.brokers.get(1)?.cordonedLogDirs?.length
  t.equal(registered(), 3, 'the response waits for the heartbeat')
  await t.rejects(node.create('six'), /cordoned/)
  await node.set('cordoned.log.dirs', null)
  t.equal(registered(), 0)
  await node.create('six')
})

test('when a log directory fails at runtime or startup, only its partitions are offline until repair', async t => {
  const node = await nodeWithTopics(t)
  node.breakDisk('/b')
  t.equal(await node.write('two', 'refused'), STORAGE)
  await until(() => node.stateOf('two').leader === -1)
  await node.create('three')
  for (const when of ['at run time', 'after a start']) {
    t.strictSame(await node.layout(), { '/a': 'one,three', '/b': STORAGE }, when)
    t.strictSame([await node.write('one', when), await node.write('two', when)], ['NONE', STORAGE])
    const { topics } = await node.send(metadata, { topics: [{ name: 'two' }] })
    t.strictSame(topics[0]?.partitions[0]?.offlineReplicas, [1])
    t.equal(await node.move('one', '/b'), STORAGE)
    t.ok(node.events.includes('log-directory-offline'))
    const counted = new Replicas(node.services)
    Array.from(counted.read())
    t.strictSame([counted.offline, node.services.catalog.offlineCount], [1, 1], 'the figures of /metrics')
    await node.stop()
    if (when === 'after a start') node.files.heal()
    await node.start()
  }
  t.equal(await node.write('two', 'new'), 'NONE')
  t.strictSame(await node.read('two'), ['old', 'new'])
  t.equal(node.fatal, null)
})

test('the broker stops if its last log directory or its metadata directory fails', async t => {
  for (const broken of [['/a', '/b'], ['/m']]) {
    const node = await nodeWithTopics(t)
    for (const directory of broken) {
      node.breakDisk(directory)
      for (const topic of ['one', 'two']) await node.write(topic, 'new')
    }
    node.create('three').catch(() => {})
    await until(() => node.fatal !== null)
    t.match(node.fatal?.message, `${broken.at(-1)}/`)
  }
})

test('a partition that loses its only replica is offline until disk repair or an unclean election', async t => {
  for (const without of ['log.dirs=/a,/empty', 'log.dirs=/a']) {
    const node = await nodeWithTopics(t)
    await node.stop()
    for (const settings of [without, without, 'log.dirs=/b,/a', without]) {
      await node.start(settings)
      const isBack = settings !== without
      t.strictSame(
        [await node.write('one', 'new'), await node.write('two', 'new')],
        ['NONE', isBack ? 'NONE' : STORAGE]
      )
      if (isBack) t.strictSame(await node.read('two'), ['old', 'new'])
      await node.stop()
    }
    await node.start(without)
    await node.send(electLeaders, { electionType: 1, topicPartitions: [{ topic: 'two', partitions: [0] }] })
    t.equal(await node.write('two', 'anew'), 'NONE')
    await node.stop()
    await node.start(`${without},/b`)
    t.strictSame(await node.read('two'), ['anew'], 'the old disk no longer counts')
  }
})

test('a partition that was moved by hand while the broker was stopped is found', async t => {
  const node = await nodeWithTopics(t)
  await node.stop()
  node.files.rename('/b/two-0', '/a/two-0')
  await node.start()
  t.strictSame(await node.layout(), { '/a': 'one,two', '/b': '' })
  t.strictSame(node.stateOf('two').directories, node.stateOf('one').directories)
  t.strictSame(await node.read('two'), ['old'])
})

test('the broker refuses to start with duplicate log directories or with the wrong metadata.log.dir', async t => {
  const node = await nodeWithTopics(t)
  await node.stop()
  await t.rejects(node.start('log.dirs=/a,/a/'), /named twice/)
  await t.rejects(node.start('metadata.log.dir=/a', 'log.dirs=/a,/m'), /[\\/]m: it holds __cluster_metadata-0/)
  await t.rejects(node.start('metadata.log.dir=/empty'), /no readable metadata, but \S*a holds partitions/)
  await node.files.writeFileAtomically('/b/meta.properties', node.files.readFileSync('/a/meta.properties')!)
  await t.rejects(node.start(), /same directory.id/)
})

/** Starts two nodes. Node 2 leads the topic `one` in /a and the topic `two` in /b. Node 1 is the controller, and a
 *  follower of both topics. */
async function pair(t: Test, ...settings: string[]): Promise<[DiskNode, DiskNode]> {
  const [port] = await freePorts(1)
  const quorum = [`controller.quorum.voters=1@127.0.0.1:${port}`, 'controller.listener.names=CONTROLLER', ...settings]
  const listeners = `listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:${port}`
  const first = await new DiskNode(t, ...quorum, listeners).start()
  const second = await new DiskNode(t, ...quorum, 'node.id=2', 'process.roles=broker').start()
  for (const topic of ['one', 'two']) {
    await second.create(topic, [2, 1])
    await until(() => second.services.partitions.locate(topic, null, 0).partition !== null)
    t.equal(await second.write(topic, 'old'), 'NONE')
  }
  return [first, second]
}

test('other brokers lead the partitions of a failed log directory, which are refetched onto a new disk', async t => {
  const [first, second] = await pair(t)
  second.breakDisk('/b')
  await second.write('two', 'refused')
  await until(() => first.services.partitions.locate('two', null, 0).partition !== null)
  t.strictSame([first.stateOf('one').leader, first.stateOf('two').isr], [2, [1]])
  t.equal(await first.write('two', 'new'), 'NONE')
  await second.stop()
  await second.start('log.dirs=/a,/empty')
  await until(() => first.stateOf('two').isr.length === 2)
  t.strictSame(await second.layout(), { '/a': 'one', '/empty': 'two' })
  t.strictSame(await second.read('two'), ['old', 'new'])
})

test('a full log directory refuses appends and its partitions get new leaders; other directories work', async t => {
  const [first, second] = await pair(t)
  second.files.diskUsage = async path => ({ totalBytes: 2 ** 30, freeBytes: unixPath(path) === '/b' ? 0 : 2 ** 30 })
  await second.services.catalog.members[1]?.diskSpace.check()
  t.strictSame([await second.write('two', 'new'), await second.write('one', 'new')], [STORAGE, 'NONE'])
  await until(() => first.stateOf('two').leader === 1)
  t.equal(first.stateOf('one').leader, 2)
  t.equal(await second.move('one', '/b'), STORAGE)
  await second.move('two', '/a')
  await until(() => first.stateOf('two').isr.length === 2)
})

test('log.dir.failure.timeout.ms: a broker exits if it cannot report a failed directory to a controller', async t => {
  const [first, second] = await pair(t, 'log.dir.failure.timeout.ms=1')
  first.cutPower()
  second.breakDisk('/b')
  await second.write('two', 'refused')
  await until(() => second.fatal !== null)
  t.match(second.fatal?.message, 'log.dir.failure.timeout.ms')
})

test('a replica added by a reassignment is created in the directory chosen earlier by AlterReplicaLogDirs', async t => {
  const [first, second] = await pair(t)
  await second.create('three', [1])
  t.equal(await second.move('three', '/b'), 'REPLICA_NOT_AVAILABLE')
  await first.send(alterPartitionReassignments, { topics: [{ name: 'three', partitions: [{ replicas: [1, 2] }] }] })
  await until(() => first.stateOf('three').isr.length === 2)
  t.strictSame(await second.layout(), { '/a': 'one', '/b': 'two,three' })
})

test('a starting broker waits for current metadata before it picks the directory for a missing replica', async t => {
  const node = await new DiskNode(t, 'log.dirs=/m').start()
  await node.create('one')
  const topic = node.services.metadata.image.topicsByName.get('one')!
  const starting = new ReplicaDirectories({ ...node.services, openPartition: () => undefined })
  t.equal(starting.homeOf(topic, 0)?.directory, undefined)
  t.strictSame(await starting.caughtUp(), [[topic, 0]])
  t.equal(unixPath(starting.homeOf(topic, 0)?.directory ?? ''), '/m')
})
