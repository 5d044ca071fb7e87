// Only one cluster writes under a prefix, all its brokers use the same store, and a move of the store loses nothing.
import { test } from 'tap'
import { loadConfig } from '../../../../../broker/config/config.ts'
import { Access } from '../../../../../broker/features/tiering/access/access.ts'
import type { StoreState } from '../../../../../broker/features/tiering/ports.ts'
import { createLogger } from '../../../../../broker/runtime/logger.ts'
import { formatRemoteLog, NO_REMOTE_LOG } from '../../../../../protocol/cluster/remote-log.ts'
import { MetadataDelta } from '../../../../../replication/metadata/delta.ts'
import { STORE_STATE } from '../../../../../replication/metadata/feature-state.ts'
import { MetadataImage } from '../../../../../replication/metadata/image.ts'
import { MetadataCache } from '../../../../../replication/metadata/metadata-cache.ts'
import { type MetadataRecord, recordAt } from '../../../../../replication/metadata/records.ts'
import { sequenceOf, storeEntry } from '../../../../../replication/metadata/store-state.ts'
import { encodeDocument } from '../../../../../storage/remote/documents.ts'
import { dataKey, indexKey, partitionFolder } from '../../../../../storage/remote/keys.ts'
import { INDEX } from '../../../../../storage/remote/segment-index.ts'
import { MemoryStore } from '../../../../../storage/store/memory-store.ts'
import { SimulatedClock } from '../../../../harness/clock.ts'
import { seededRandom } from '../../../../harness/random.ts'

const TOPIC_ID = 'bbbbbbbbbbbbbbbbbbbbbA'
const configOf = (place: string) => loadConfig({ set: [`moldau.remote.store=file:///${place}`] }).config
const CONFIGS = { a: configOf('a'), b: configOf('b') }

function worldOf(seed = 1) {
  const clock = new SimulatedClock()
  const random = seededRandom(seed)
  const lines: string[] = []
  const logger = createLogger({ level: 'info', to: { write: line => lines.push(JSON.parse(line).msg) } })
  function cluster() {
    const metadata = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
    const apply = (...records: MetadataRecord[]) => metadata.commit(records, metadata.endOffset + records.length)
    apply(recordAt(30, 'FeatureLevelRecord', { name: 'metadata.version', featureLevel: 30 }))
    const state: StoreState = {
      catchUp: async () => {},
      async commit({ resource, name, value, expectedSequence }) {
        if (sequenceOf(storeEntry(metadata.image, resource, name)) !== expectedSequence) return false
        apply(STORE_STATE.record(metadata.image, resource, name, value))
        return true
      }
    }
    let nodeId = 0
    const parts = { clock, random, logger, metadata, state, files: { readFile: async () => null } }
    return {
      broker: (store: MemoryStore, place: 'a' | 'b' = 'a') =>
        new Access({ ...parts, nodeId: ++nodeId, config: CONFIGS[place], store: store.client() }),
      /** Creates a tiered topic with one segment, and returns the keys of its objects. */
      tier(store: MemoryStore): string[] {
        const range = { baseOffset: 0, endOffset: 1, maxTimestamp: 0, sizeInBytes: 1, sequence: 1, id: '0'.repeat(16) }
        const segment = { ...range, objects: 1, uploaderEpoch: 0 }
        apply(
          recordAt(30, 'TopicRecord', { name: 'cold', topicId: TOPIC_ID }),
          recordAt(30, 'ConfigRecord', {
            resourceType: 2,
            resourceName: 'cold',
            name: 'remote.storage.enable',
            value: 'true'
          }),
          STORE_STATE.record(
            metadata.image,
            `${TOPIC_ID}/0`,
            'log',
            formatRemoteLog({ ...NO_REMOTE_LOG, segments: [segment] })
          )
        )
        const folder = partitionFolder({ topicId: TOPIC_ID, partition: 0 })
        const keys = [dataKey(folder, segment, 0), indexKey(folder, segment)]
        const extent = { object: 0, length: 1 }
        store.objects.set(keys[0]!, Buffer.alloc(2))
        store.objects.set(
          keys[1]!,
          Buffer.concat(encodeDocument(INDEX, { segment, chunks: [extent], producers: extent }))
        )
        return keys
      }
    }
  }
  return { clock, lines, cluster, store: () => new MemoryStore({ clock, random }) }
}

test('of two clusters that claim at once, never both win, and one does when the faults are over', async t => {
  const wrong: string[] = []
  for (let seed = 0; seed < 40; seed++) {
    const world = worldOf(seed)
    const store = world.store()
    Object.assign(store.faults, { jitterMs: 20, lateMs: 300 }, seed % 2 && { lostAnswers: 0.2, lateWrites: 0.2 })
    const brokers = [world.cluster(), world.cluster()].flatMap(each => [each.broker(store), each.broker(store)])
    const winners = new Set<number>()
    for (let round = 0; round < 6; round++) {
      if (round === 2) Object.assign(store.faults, { lostAnswers: 0, lateWrites: 0 })
      for (const [index, each] of brokers.entries())
        each.confirmOwner().then(
          () => winners.add(index >> 1),
          () => {}
        )
      await world.clock.advance(5000)
    }
    if (winners.size !== 1 || store.keys().length !== 1) wrong.push(`${seed}: ${[...winners]} with ${store.keys()}`)
  }
  t.strictSame(wrong, [])
})

test('a prefix of another cluster is not written to, until a restore takes it over from all brokers of that cluster', async t => {
  const world = worldOf()
  const store = world.store()
  const old = world.cluster().broker(store)
  const restored = world.cluster()
  await old.openForWriting()
  const first = restored.broker(store)
  const second = restored.broker(store)
  second.start()
  await t.rejects(first.openForWriting(), /belongs to another cluster; .* moldau restore/)
  t.match(await second.tieringRefusal(), /belongs to another cluster/)
  t.equal(store.requests.put, 1)
  await first.takeOver()
  await first.takeOver()
  await world.clock.settle()
  t.strictSame([first.claim?.generation, second.health?.failure], [2, null])
  await t.rejects(old.confirmOwner(), /was taken over/)
  await t.rejects(old.openForWriting(), /was taken over/)
})

test('a confirmation never relies on a listing that began before it', async t => {
  const world = worldOf()
  const store = world.store()
  const broker = world.cluster().broker(store)
  await broker.openForWriting()
  store.faults.latencyMs = 10
  const early = broker.confirmOwner()
  await world.clock.advance(7)
  store.objects.set('owners/2-other', Buffer.alloc(0))
  await Promise.all([early, t.rejects(broker.confirmOwner(), /taken over/), world.clock.advance(100)])
})

test('a broker that reaches another store under the same name is noticed, and finds no object missing', async t => {
  const world = worldOf()
  const cluster = world.cluster()
  const other = world.store()
  await cluster.broker(world.store()).openForWriting()
  const stray = cluster.broker(other)
  await t.rejects(stray.openForWriting(), /lacks this cluster's claim .* the brokers reach different stores/)
  await t.rejects((await stray.open()).get('any'), { code: 'ERR_REMOTE_STORE' })
  t.strictSame(other.keys(), [])
})

test('without tiered topics the cluster moves to a new store, and a broker that names the old one says so', async t => {
  const world = worldOf()
  const cluster = world.cluster()
  const a = world.store()
  const b = world.store()
  const left = cluster.broker(a)
  left.start()
  await world.clock.settle()
  await cluster.broker(b, 'b').openForWriting()
  await world.clock.advance(60_000)
  t.match(left.health?.failure?.message, /^file:\/\/\/a is not this cluster's store, which is file:\/\/\/b;/)
  await cluster.broker(a).openForWriting()
  t.strictSame([a.keys('owners/').length, left.claim?.generation], [1, 1], 'it can return')
})

test('with tiered topics the cluster moves only to a complete copy', async t => {
  const world = worldOf()
  const cluster = world.cluster()
  const a = world.store()
  const b = world.store()
  const left = cluster.broker(a)
  const moved = cluster.broker(b, 'b')
  await left.openForWriting()
  const [data, index] = cluster.tier(a)
  await t.rejects(moved.openForWriting(), /is not this cluster's store, which is file:\/\/\/a/)
  for (const [key, bytes] of a.objects) if (key !== data) b.objects.set(key, bytes)
  await t.rejects(moved.openForWriting(), /incomplete copy of file:\/\/\/a: .*\.0\.log .* is missing/)
  await left.confirmOwner()
  b.objects.set(data!, Buffer.alloc(1))
  await t.rejects(moved.openForWriting(), /incomplete copy .*\.0\.log .* has 1 bytes instead of 2/)
  b.objects.set(data!, a.objects.get(data!)!).set(index!, a.objects.get(index!)!.subarray(0, -1))
  await t.rejects(moved.openForWriting(), /incomplete copy .*\.index/)
  b.objects.set(index!, a.objects.get(index!)!)
  await moved.openForWriting()
  await t.rejects(left.confirmOwner(), /is not this cluster's store/)
})

test('an outage is logged once, ends by itself, and costs no requests afterwards', async t => {
  const world = worldOf()
  const store = world.store()
  const broker = world.cluster().broker(store)
  store.objects.set('probes/1-left', Buffer.alloc(0))
  broker.start()
  await world.clock.settle()
  store.faults.down = 'refuses'
  const sinceMs = world.clock.nowMs()
  await t.rejects((await broker.open()).get('a'))
  await world.clock.advance(60_000)
  t.equal(broker.health?.failure?.sinceMs, sinceMs)
  t.equal(broker.tieringRefusal(), null)
  store.heal()
  await world.clock.advance(5000)
  t.strictSame([broker.health?.failure, store.keys('probes/')], [null, []])
  t.strictSame(world.lines, ['store-usable', 'store-unusable', 'store-usable'])
  const before = { ...store.requests }
  await world.clock.advance(3_600_000)
  t.strictSame([store.requests, broker.requests.sent], [before, before])
  broker.close()
  t.equal(world.clock.timerCount, 0)
})

test('a store that hangs from the start is reported before the time limit of its requests', async t => {
  const world = worldOf()
  const store = world.store()
  store.faults.down = 'hangs'
  const broker = world.cluster().broker(store)
  broker.start()
  const refusal = broker.tieringRefusal()
  await world.clock.advance(10_000)
  t.match(await refusal, /no response within 10000 ms/)
  t.match(broker.health?.failure?.message, /a check has not ended/)
})

test('a slow request leads to a check, which tells a large object from a store that hangs', async t => {
  const world = worldOf()
  const store = world.store()
  const broker = world.cluster().broker(store)
  broker.start()
  await world.clock.settle()
  const failureWhile = async (only: (kind: string, key: string) => boolean) => {
    Object.assign(store.faults, { down: 'hangs', only })
    ;(await broker.open()).get('large').catch(() => {})
    await world.clock.advance(15_000)
    return broker.health?.failure?.message ?? null
  }
  t.equal(await failureWhile((_, key) => key === 'large'), null)
  t.match(await failureWhile(() => true), /a check has not ended/)
})
