// The checks before a commit and a deletion, for uploads and for back-ups. A store may have the only copy of a record: after
// a restored cluster has taken it over, or if a broker has not heard of a topic yet.
import { type Test, test } from 'tap'
import { entryOf, type Kind, ROOTS } from '../../../../broker/features/backup/stored/folders.ts'
import { deleteFromStore } from '../../../../broker/features/tiering/deletion.ts'
import type { SimNode } from '../../../../clients/simulate/world/node.ts'
import { deleteRecords } from '../../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../../protocol/messages/delete-topics.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { MemoryStore, type StoreFaults } from '../../../../storage/store/memory-store.ts'
import { TestClock } from '../../../harness/clock.ts'
import { seededRandom } from '../../../harness/random.ts'
import { ROUND_MS, TieredCluster } from './uploads/tiered-cluster.ts'

const TOPIC = 'kept'
const LIMIT_MS = 30_000
const SWEEP_MS = 1000
const TOPIC_SETTINGS: Record<Kind, Record<string, string>> = {
  tiered: { 'remote.storage.enable': 'true' },
  compacted: { 'cleanup.policy': 'compact,delete' }
}

function start(t: Test, brokers = 1): Promise<TieredCluster> {
  const settings = {
    'moldau.remote.backup.interval.ms': ROUND_MS,
    'moldau.remote.backup.history.ms': 0,
    'moldau.deleted.topics.retention.ms': 0,
    'moldau.remote.upload.max.age.ms': 1,
    'moldau.remote.sweep.interval.ms': SWEEP_MS
  }
  return TieredCluster.start(t, { brokers, settings })
}

/** A topic whose only replica is on `node`, with a first segment in the store. */
async function storedTopic(cluster: TieredCluster, kind: Kind, node: SimNode = cluster.world.node(1)) {
  const { channel, metadata, partitions, config } = node.services!
  const configs = Object.entries(TOPIC_SETTINGS[kind]).map(([name, value]) => ({ name, value }))
  const assignments = [{ partitionIndex: 0, brokerIds: [config.get('node.id')] }]
  const topics = [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await cluster.world.until(channel.createTopics({ topics, timeoutMs: LIMIT_MS }), LIMIT_MS)
  await cluster.until('a leader', () => partitions.locate(TOPIC, null, 0).partition !== null)
  const partition = partitions.locate(TOPIC, null, 0).partition!
  const topic = {
    folder: `${ROOTS[kind]}${partition.topicId}/`,
    entry: () => entryOf(metadata.image, kind, { topicId: partition.topicId, partition: 0 }),
    write() {
      const record = { timestamp: cluster.nowMs, key: Buffer.from('key'), value: Buffer.from('value') }
      partition.append(buildBatch({ records: [record] }))
    }
  }
  topic.write()
  await cluster.until('the upload', () => topic.entry().endOffset === 1)
  await cluster.rounds()
  return topic
}

/** What a restore does first. */
function takeOver({ store }: TieredCluster): void {
  store.objects.set('owners/2-successor.1.token', Buffer.alloc(1))
}

/** Takes the store over during the first matching request that follows `cause`, so that every earlier check has passed. */
async function takeOverDuring(
  cluster: TieredCluster,
  request: StoreFaults['only'],
  cause: () => unknown
): Promise<void> {
  const held = cluster.store.hold(request)
  await cause()
  await cluster.world.until(held.reached, LIMIT_MS)
  takeOver(cluster)
  held.release()
  await cluster.world.run(3 * SWEEP_MS)
}

const listingOf = (folder: string) => (kind: string, key: string) => kind === 'list' && key === `${folder}0/`

for (const kind of ['tiered', 'compacted'] as const) {
  test(`a replaced cluster commits no upload of a ${kind} topic, and leaves it in the store`, async t => {
    const cluster = await start(t)
    const topic = await storedTopic(cluster, kind)
    await takeOverDuring(cluster, (request, key) => request === 'put' && key.endsWith('.index'), topic.write)
    t.equal(topic.entry().endOffset, 1)
    t.equal(cluster.store.keys(topic.folder).length, 4)
  })

  test(`a replaced cluster does not take the objects of its successor for garbage of a ${kind} topic`, async t => {
    const cluster = await start(t)
    const topic = await storedTopic(cluster, kind)
    const list = `${topic.folder}0/1-${'f'.repeat(16)}.list`
    await takeOverDuring(cluster, listingOf(topic.folder), () => cluster.store.objects.set(list, Buffer.alloc(1)))
    t.ok(cluster.store.objects.has(list))
  })

  test(`the owner of the store deletes the objects of a deleted ${kind} topic`, async t => {
    const cluster = await start(t)
    const topic = await storedTopic(cluster, kind)
    await cluster.send(deleteTopics, 6, { topics: [{ name: TOPIC }], timeoutMs: 1000 })
    await cluster.world.run(3 * SWEEP_MS)
    t.strictSame(cluster.store.keys(topic.folder), [])
  })

  test(`a replaced cluster leaves the objects of a ${kind} topic that it deletes`, async t => {
    const cluster = await start(t)
    const topic = await storedTopic(cluster, kind)
    const keys = cluster.store.keys(topic.folder)
    // Only the search for deleted topics lists the folder of a whole topic.
    await takeOverDuring(
      cluster,
      (request, key) => request === 'list' && key === topic.folder,
      () => cluster.send(deleteTopics, 6, { topics: [{ name: TOPIC }], timeoutMs: 1000 })
    )
    t.strictSame(cluster.store.keys(topic.folder), keys)
  })

  test(`a broker that has not heard of a ${kind} topic leaves its objects`, async t => {
    const cluster = await start(t, 3)
    const { world, store } = cluster
    const other = world.node(2)
    await cluster.rounds()
    world.network.isolate(world.node(1).host)
    await cluster.until('the fencing', () => other.services!.metadata.image.brokers.get(1)!.fenced)
    const topic = await storedTopic(cluster, kind, other)
    const keys = store.keys(topic.folder)
    await world.run(3 * SWEEP_MS)
    world.network.healAll()
    await cluster.until('the news', () => world.node(1).services!.metadata.image.topicsByName.has(TOPIC))
    await world.run(3 * SWEEP_MS)
    t.strictSame([keys.length, store.keys(topic.folder)], [2, keys])
  })
}

test('a replaced cluster leaves the segments that it has expired', async t => {
  const cluster = await start(t)
  const topic = await storedTopic(cluster, 'tiered')
  const keys = cluster.store.keys(topic.folder)
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, offset: 1 }] }]
  takeOver(cluster)
  await cluster.send(deleteRecords, 2, { topics, timeoutMs: 1000 })
  await cluster.until('the expiry', () => topic.entry().segments.length === 0)
  await cluster.rounds()
  t.strictSame(cluster.store.keys(topic.folder), keys)
})

test('a replaced cluster leaves the older documents of its back-up', async t => {
  const cluster = await start(t)
  await cluster.rounds(10)
  const held = cluster.store.hold((request, key) => request === 'put' && key.startsWith('backup/alive'))
  const written = await cluster.world.until(held.reached, LIMIT_MS)
  const keys = cluster.store.keys('backup/')
  takeOver(cluster)
  held.release()
  await cluster.rounds()
  t.strictSame(cluster.store.keys('backup/'), [...keys, written].sort())
})

test('indexes are deleted first, and only probes and claims are deleted without a check', async t => {
  const store = new MemoryStore({ clock: new TestClock(0), random: seededRandom(1) })
  const requests: string[] = []
  store.hold((_, key) => {
    requests.push(key)
    return false
  })
  const confirmOwner = async (): Promise<void> => {
    requests.push('owner')
  }
  await deleteFromStore(store, [], { kind: 'obsolete', access: { confirmOwner } })
  await deleteFromStore(store, ['topics/a.0.log', 'topics/a.index'], { kind: 'obsolete', access: { confirmOwner } })
  await deleteFromStore(store, ['probes/1'], { kind: 'no-data' })
  await t.rejects(deleteFromStore(store, ['topics/a.index'], { kind: 'no-data' }), { code: 'ERR_ASSERTION' })
  t.strictSame(requests, ['owner', 'topics/a.index', 'topics/a.0.log', 'probes/1'])
})
