// Tests what a coordinator loads when it starts: records that Kafka has written, offsets that were committed in
// transactions, and groups of other protocols. Some snapshots match the log and others do not. The last records of the
// log may not be committed yet.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { encodeRecord } from '../../../broker/groups/state/records.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { batchesOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { WALL_AT_START } from '../../harness/clock.ts'
import { shows } from '../../harness/shows.ts'
import { batchOf, commit, offset, offsetsOf, worldOn } from './load-fixture.ts'
import { TestCoordinator } from './world.ts'

const HOUR_MS = 3_600_000

/** A transaction end marker: key = int16 version, int16 type; value = int16 version, int32 coordinator epoch. */
function marker(producerId: number, commits: boolean): Buffer {
  const records = [
    { timestamp: WALL_AT_START, key: Buffer.from([0, 0, 0, commits ? 1 : 0]), value: Buffer.from([0, 0, 0, 0, 0, 0]) }
  ]
  return buildBatch({
    partitionLeaderEpoch: 1,
    records,
    producerId,
    producerEpoch: 0,
    transactional: true,
    control: true
  })
}

test('offsets committed in a transaction take effect when the commit marker is in the log', async t => {
  const world = await worldOn([
    batchOf([offset('g', 't', 0, 1)]),
    batchOf([offset('g', 't', 0, 10), offset('g', 't', 1, 11)], 5),
    batchOf([offset('g', 't', 2, 12)], 6),
    batchOf([offset('g', 't', 3, 13)], 7),
    batchOf([offset('g', 't', 1, 99)]),
    marker(5, true),
    marker(6, false)
  ])
  t.equal(
    await offsetsOf(world, 'g'),
    't:0=10 t:1=99',
    'committed transactions count until a later commit; aborted and open ones do not'
  )
  const topics = [{ name: 't', topicId: ZERO_UUID, partitionIndexes: [3, 0] }]
  const fetched = world.coordinator.fetchOffsets({ groupId: 'g', topics, requireStable: true })
  await world.clock.settle()
  shows(t, (await fetched).response, [
    {
      partitions: [
        { partitionIndex: 3, errorCode: 88 },
        { partitionIndex: 0, errorCode: 0 }
      ]
    }
  ])
})

test('the coordinator loads partitions of __consumer_offsets that Apache Kafka has written', async t => {
  const lines = readFileSync('test/golden/consumer-offsets-logs.jsonl', 'utf8').trim().split('\n')
  for (const { partition, log, groups } of lines.map(line => JSON.parse(line))) {
    const bytes = Buffer.from(log, 'hex')
    const positions = [...batchesOf(bytes)]
    const world = await worldOn(positions.map((at, i) => bytes.subarray(at, positions[i + 1])))
    for (const [groupId, { type, offsets }] of Object.entries<{ type: string; offsets: object }>(groups)) {
      const expected = Object.entries(offsets).map(([at, offset]) => `${at.replace(/-(?=\d+$)/, ':')}=${offset}`)
      t.equal(await offsetsOf(world, groupId), expected.join(' '), `${partition}: offsets of ${groupId}`)
      const [described] = world.coordinator.describeGroups([groupId], 5)
      t.equal(described?.groupState, type === 'Classic' ? 'Empty' : 'Dead', `${groupId} is a ${type} group`)
    }
  }
})

test('a share group refuses requests of the classic group protocol, and does not expire', async t => {
  const world = new TestCoordinator()
  const head = buildBatch({
    partitionLeaderEpoch: 1,
    records: [
      {
        timestamp: 0,
        key: Buffer.from([0, 11, 0, 1, 115]),
        value: Buffer.from([0, 0, 0, 0, 0, 1, ...Array(9).fill(0)])
      }
    ]
  })
  world.logs[0]?.append(head)
  world.logs[0]?.commit()
  await world.start()
  const join = {
    groupId: 's',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 1,
    memberId: '',
    groupInstanceId: null,
    protocolType: 'consumer',
    protocols: [],
    reason: null
  }
  shows(t, await world.coordinator.joinGroup(join, { clientId: '', clientHost: '', apiVersion: 9 }), { errorCode: 23 })
  t.equal(await commit(world, 's', 0, 1), 69)
  shows(t, world.coordinator.describeGroups(['s'], 6), [
    { errorCode: 69, errorMessage: 'Group s is not a classic group.' }
  ])
  await world.clock.advance(30 * 24 * HOUR_MS)
  shows(t, world.coordinator.listGroups({ statesFilter: [], typesFilter: [] }), { groups: [{ groupType: 'share' }] })
})

test("group requests fail until the coordinator's log is loaded and fully committed", async t => {
  const world = new TestCoordinator()
  const [log] = world.logs
  if (!log) return
  log.isHeld = true
  log.append(batchOf([offset('g', 't', 0, 1), offset('g', 'u', 0, 1)]))
  const loaded = world.coordinator.electPartition(0, log.lead())
  await world.clock.settle()
  t.equal(await commit(world, 'g', 0, 2), 14)
  t.equal(await offsetsOf(world, 'g'), 'error 14')
  shows(
    t,
    await world.coordinator.heartbeat({ groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: null }),
    { errorCode: 0 },
    'a heartbeat succeeds while the end is not committed'
  )
  shows(t, world.coordinator.listGroups({ statesFilter: [], typesFilter: [] }), { errorCode: 14 })
  await world.coordinator.forgetTopics([{ name: 'u', topicId: 'deleted' }])
  log.isHeld = false
  log.commit()
  await loaded
  await world.clock.settle()
  t.equal(await offsetsOf(world, 'g'), 't:0=1', 'offsets of a deleted topic are left out')
  world.coordinator.resignPartition(0)
  t.equal(await offsetsOf(world, 'g'), 'error 16')
})

test('a coordinator that cannot read its log returns errors instead of offsets', async t => {
  const world = new TestCoordinator()
  const [log] = world.logs
  if (!log) return
  const bad = batchOf([offset('g', 't', 0, 1)])
  bad.writeUInt8(0xff, bad.length - 20)
  bad.writeInt32BE(9, 57)
  log.append(bad)
  log.commit()
  await world.start()
  shows(t, world.lines, [{ message: 'coordinator-log-not-loaded' }])
  t.equal(await offsetsOf(world, 'g'), 'error 16')
})

test('the coordinator loads a snapshot that matches its log', async t => {
  const world = await worldOn([])
  for (let i = 0; i < 30; i++) await commit(world, `g${i}`, 0, i)
  await world.restart('clean')
  shows(t, world.lines.at(-1), { message: 'groups-loaded', data: { snapshotOffset: 30, records: 0 } })
  await commit(world, 'g0', 0, 100)
  await commit(world, 'g1', 1, 101)
  await world.restart('crash')
  shows(
    t,
    world.lines.at(-1),
    { data: { snapshotOffset: 30, records: 2 } },
    'the records after the snapshot are replayed'
  )
  t.equal(await offsetsOf(world, 'g0'), 't:0=100')
  t.equal(await offsetsOf(world, 'g1'), 't:0=1 t:1=101')
  t.equal(await offsetsOf(world, 'g29'), 't:0=29')
})

test('the coordinator ignores a snapshot that does not match its log', async t => {
  const start = async (spoil: (world: TestCoordinator) => unknown): Promise<TestCoordinator> => {
    const world = await worldOn([])
    await commit(world, 'g', 0, 1)
    await world.restart('clean')
    await commit(world, 'g', 0, 2)
    await spoil(world)
    world.lines.length = 0
    await world.restart('crash')
    return world
  }
  const used = (world: TestCoordinator): unknown =>
    world.lines.find(each => each.message === 'groups-loaded')?.data.snapshotOffset
  t.equal(used(await start(() => {})), 1, 'the unchanged snapshot is used')
  const shorter = await start(world => world.logs[0]?.batches.splice(0))
  t.equal(used(shorter), undefined, "the log is shorter than the snapshot's offset")
  t.equal(await offsetsOf(shorter, 'g'), '')
  const other = await start(world => world.logs[0]?.batches[0]?.writeInt32BE(77, 12))
  t.equal(used(other), -1, 'the last record has another epoch')
  t.equal(await offsetsOf(other, 'g'), 't:0=2')
  const old = await start(world => world.clock.advance(13 * HOUR_MS))
  t.equal(used(old), -1, 'the snapshot may be older than deleted tombstones')
  const tombstonesFor = (ms: number, ageMs: number) => (world: TestCoordinator) => {
    for (const log of world.logs) log.deleteRetentionMs = ms
    return world.clock.advance(ageMs)
  }
  t.equal(
    used(await start(tombstonesFor(120_002, 60_000))),
    1,
    "tombstones are kept for more than twice the snapshot's age"
  )
  t.equal(
    used(await start(tombstonesFor(120_000, 60_000))),
    -1,
    "tombstones are kept for only twice the snapshot's age"
  )
  t.equal(used(await start(tombstonesFor(0, 0))), -1, 'tombstones are not kept')
  const head = (world: TestCoordinator): { slot: number; stamp: string; format: number; groups: unknown[] } =>
    world.snapshots.entries.get('groups/0') as { slot: number; stamp: string; format: number; groups: unknown[] }
  const torn = await start(world => world.snapshots.entries.delete(`groups/0/${head(world).slot}/0`))
  t.equal(used(torn), -1, 'one part of the snapshot is missing')
  const mixed = await start(world => {
    const part = world.snapshots.entries.get(`groups/0/${head(world).slot}/0`) as { stamp: string; entries: [string][] }
    part.stamp = 'of another'
    for (const group of part.entries) group[0] = 'ghost'
  })
  t.equal(used(mixed), -1, 'one part belongs to another snapshot')
  t.equal(await offsetsOf(mixed, 'ghost'), '')
  t.equal(used(await start(world => (head(world).format = 9))), -1, 'the format is of a later version')
  t.equal(used(await start(world => world.snapshots.entries.set('groups/0', 'rubbish'))), -1)
})

test('a snapshot does not bring back an offset whose tombstone arrived shortly before its removal', async t => {
  const world = await worldOn([batchOf([offset('g', 't', 0, 1)])])
  await world.restart('clean')
  const log = world.logs[0]!
  const records = [{ timestamp: WALL_AT_START, ...encodeRecord(offset('g', 't', 0, null)) }]
  log.append(buildBatch({ partitionLeaderEpoch: 1, deleteHorizonMs: WALL_AT_START, records }))
  log.commit()
  await world.restart('crash')
  await world.restart('crash')
  shows(t, world.lines.at(-1), { message: 'groups-loaded', data: { snapshotOffset: -1 } })
})

test('the snapshot of a replaced log is not used for the new copy', async t => {
  const world = await worldOn([batchOf([offset('g', 't', 0, 1)])])
  await world.restart('clean')
  const log = world.logs[0]!
  const copy = log.batches.splice(0)
  await world.restart('crash')
  log.batches.push(...copy)
  log.commit()
  await world.restart('crash')
  shows(t, world.lines.at(-1), { message: 'groups-loaded', data: { snapshotOffset: -1 } })
})

test('the coordinator writes snapshots periodically, with committed data only', async t => {
  const world = await worldOn([])
  const [log] = world.logs
  if (!log) return
  for (let i = 0; i < 1_000; i++) await commit(world, `g${i % 7}`, i % 5, i)
  shows(
    t,
    world.snapshots.entries.get('groups/0'),
    { offset: 1_000 - 1, endOffset: 1_000 },
    'a snapshot is written after a thousand records'
  )
  log.isHeld = true
  for (let i = 0; i < 1_000; i++) void commit(world, 'h', 0, 5_000 + i)
  await world.clock.settle()
  await world.restart('crash')
  log.isHeld = false
  t.equal(await offsetsOf(world, 'h'), '')
  shows(t, world.snapshots.entries.get('groups/0'), { endOffset: 1_000 })
})

test('after a disk failure, the coordinator refuses requests and closes without waiting for a snapshot', async t => {
  const world = await worldOn([])
  const [log] = world.logs
  if (!log) return
  log.isHeld = true
  const codes: Promise<number>[] = []
  for (let i = 0; i < 1_001; i++) codes.push(commit(world, 'g', 0, i))
  await world.clock.settle()
  let isOver = false
  world.coordinator.storageFailed()
  t.strictSame([...new Set(await Promise.all(codes))], [16])
  t.equal(await offsetsOf(world, 'g', true), 'error 16')
  void world.coordinator.close().then(() => {
    isOver = true
  })
  await world.clock.settle()
  t.ok(isOver)
})

test('thousands of offsets of one group are deleted in batches', async t => {
  const partitions = Array.from({ length: 5_000 }, (_, i) => offset('g', 't', i, i))
  const world = await worldOn([batchOf(partitions)])
  const deleted = world.coordinator.deleteGroups(['g'])
  await world.clock.settle()
  shows(t, await deleted, [{ groupId: 'g', errorCode: 0 }])
  t.equal(world.logs[0]?.batches.length, 1 + 3)
  await world.restart('crash')
  t.equal(await offsetsOf(world, 'g'), '')
})

test('no timer remains when all members have left a group', async t => {
  const world = await worldOn([])
  t.equal(world.clock.timerCount, 1, 'only the timer for expired offsets remains')
  const closed = world.coordinator.close()
  await world.clock.settle()
  await closed
  t.equal(world.clock.timerCount, 0)
  t.equal(await offsetsOf(world, 'g'), 'error 15')
})

test('LeaveGroup succeeds only if the removal of the member is committed', async t => {
  for (const fate of ['refused', 'resigned', 'stored'] as const) {
    const world = new TestCoordinator()
    world.settings.initialRebalanceDelayMs = 0
    await world.start()
    const log = world.logs[0]!
    const client = { clientId: 'c', clientHost: '/h', apiVersion: 3 }
    const request = {
      groupId: 'g',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 10_000,
      memberId: '',
      groupInstanceId: null,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
      reason: null
    }
    const joining = world.coordinator.joinGroup(request, client)
    await world.clock.advance(10)
    const { memberId, generationId } = await joining
    const assignments = [{ memberId, assignment: Buffer.from('a') }]
    const member = {
      groupId: 'g',
      memberId,
      generationId,
      groupInstanceId: null,
      protocolType: null,
      protocolName: null
    }
    const syncing = world.coordinator.syncGroup({ ...member, assignments })
    await world.clock.settle()
    t.equal((await syncing).errorCode, 0)
    if (fate === 'refused') log.failAppends = new MoldauError('ERR_LOG_OFFLINE', 'full')
    else log.isHeld = true
    const leaving = world.coordinator.leaveGroup('g', [{ memberId, groupInstanceId: null, reason: null }])
    await world.clock.settle()
    if (fate === 'resigned') world.coordinator.resignPartition(0)
    else log.commit()
    await world.clock.settle()
    t.equal((await leaving).errorCode, fate === 'stored' ? 0 : 16, fate)
  }
})
