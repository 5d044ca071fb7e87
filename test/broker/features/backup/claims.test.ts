// Claims and the history under late writes, failed uploads and a wrong clock, in simulated time.
import { type Test, test } from 'tap'
import { OWNER, ownerOf } from '../../../../broker/features/tiering/access/claims.ts'
import { deleteFromStore } from '../../../../broker/features/tiering/deletion.ts'
import { OF_CLUSTER, RESTORE } from '../../../../replication/metadata/store-state.ts'
import { ROUND_MS, SEGMENT_RECORDS, TieredCluster } from '../tiering/uploads/tiered-cluster.ts'

const HISTORY_MS = 3000
const LIMIT_MS = 30_000
const RIVAL = 'owners/2-rival.1.token'
const BYTE = Buffer.alloc(1)

function start(t: Test, intervalMs = -1): Promise<TieredCluster> {
  const settings = {
    'moldau.remote.backup.interval.ms': intervalMs,
    'moldau.remote.backup.history.ms': HISTORY_MS,
    'moldau.remote.sweep.interval.ms': 2 * ROUND_MS
  }
  return TieredCluster.start(t, { settings })
}

function claim({ world, services }: TieredCluster): Promise<boolean> {
  return world.until(services.tiering.access.claimAgain(false), LIMIT_MS)
}

test("a new owner that takes no snapshots keeps the former one's objects for the history", async t => {
  const cluster = await start(t)
  const { objects } = cluster.store
  const keys = [`cuts/2-rival/2-${cluster.nowMs}.cut`, `${cluster.folder}1-${'f'.repeat(16)}.list`]
  for (const key of [RIVAL, ...keys]) objects.set(key, BYTE)
  await claim(cluster)
  await cluster.world.run(HISTORY_MS - ROUND_MS)
  t.ok(keys.every(key => objects.has(key)))
  await cluster.until('their deletion', () => !keys.some(key => objects.has(key)))
})

test('the late claim of a failed command does not lock the cluster out', async t => {
  const cluster = await start(t)
  const { store, world, services } = cluster
  store.objects.set(RIVAL, BYTE)
  Object.assign(store.faults, { lateWrites: 1, lateMs: 5000, only: (_: string, key: string) => /^owners\/3/.test(key) })
  await t.rejects(claim(cluster), /no response in time/)
  store.faults.lateWrites = 0
  await claim(cluster)
  t.equal(store.lateWrites, 1)
  await cluster.until('the late write', () => store.lateWrites === 0)
  await t.resolves(world.until(services.tiering.access.confirmOwner(), LIMIT_MS))
})

test('a cluster on old disks is not the owner while its claim has only begun', async t => {
  const cluster = await start(t)
  const { store, world, services } = cluster
  const { access, state } = services.tiering
  const owner = ownerOf(services.metadata.image)
  store.objects.set(`owners/at.${owner.writer}.99.unknown`, BYTE)
  const held = store.hold((_, key) => key === 'owners/')
  const confirmed = access.confirmOwner()
  const value = JSON.stringify({ ...owner, sequence: owner.sequence + 1, writer: 'next' })
  const change = { resource: OF_CLUSTER, name: OWNER, value, expectedSequence: owner.sequence, leaderEpoch: -1 }
  await world.until(state.commit(change), LIMIT_MS)
  held.release()
  await t.rejects(world.until(confirmed, LIMIT_MS), /neither writes nor deletes/)
})

test('the checks of the store do not withdraw the claim of a slow take-over', async t => {
  const cluster = await start(t)
  const { store, world, services } = cluster
  const { access, state } = services.tiering
  const value = JSON.stringify({ sequence: 1, firstProducerId: 0 })
  const change = { resource: OF_CLUSTER, name: RESTORE, value, expectedSequence: 0, leaderEpoch: -1 }
  t.ok(await world.until(state.commit(change), LIMIT_MS))
  store.objects.clear()
  store.objects.set(RIVAL, BYTE)
  let listings = 0
  const held = store.hold((_, key) => key === 'owners/' && store.keys('owners/3').length > 0 && ++listings === 1)
  const taken = access.takeOver()
  await world.until(held.reached, LIMIT_MS)
  const claims = store.keys('owners/3')
  await t.rejects(world.until(access.confirmOwner(), LIMIT_MS), /belongs to another cluster/)
  held.release()
  await world.until(taken, LIMIT_MS)
  t.strictSame(store.keys('owners/3'), claims)
})

test('the objects of an unknown topic stay without a recorded deletion', async t => {
  const { store, world, services } = await start(t)
  const topicId = 'u'.repeat(22)
  const key = `topics/${topicId}/0/object`
  store.objects.set(key, BYTE)
  const { metadata, tiering } = services
  const reason = { kind: 'deleted-topic', topicId, metadata, access: tiering.access } as const
  await world.until(deleteFromStore(store, [key], reason), LIMIT_MS)
  t.ok(store.objects.has(key))
})

test('a snapshot with a time in the future expires with the later ones', async t => {
  const cluster = await start(t, ROUND_MS)
  const yearMs = 365 * 86_400_000
  const hasFutureSnapshot = () => cluster.store.keys().some(key => Number(/(\d+)\.cut$/.exec(key)?.[1]) > cluster.nowMs)
  cluster.world.node(1).jumpClock(yearMs)
  await cluster.until('a cut', hasFutureSnapshot)
  cluster.world.node(1).jumpClock(-yearMs)
  await cluster.world.run(2 * HISTORY_MS)
  t.notOk(hasFutureSnapshot())
})

test('a failed upload that no other follows leaves the store with the history', async t => {
  const cluster = await start(t, ROUND_MS)
  const { store, folder } = cluster
  await cluster.rounds()
  Object.assign(store.faults, { failures: 1, only: (_: string, key: string) => key.endsWith('.index') })
  await cluster.produce(SEGMENT_RECORDS + 1)
  await cluster.until('a part of the upload', () => store.keys(folder).length > 0)
  await cluster.set({ 'remote.log.copy.disable': true, 'local.retention.bytes': -2 })
  await cluster.world.run(3 * HISTORY_MS)
  t.strictSame(store.keys(folder), [])
})
