// What doctor, the metrics and the description of a topic say about the store, while it works and while it is down.
import { test } from 'tap'
import { msUntilFull } from '../../../../../broker/features/tiering/figures.ts'
import { Metrics } from '../../../../../broker/metrics/metrics.ts'
import { LoopTurns } from '../../../../../broker/runtime/loop-turns.ts'
import { diskForecasts } from '../../../../../clients/operations/checks/disks.ts'
import type { Status } from '../../../../../clients/operations/checks/observations.ts'
import { storeFindings } from '../../../../../clients/operations/checks/store.ts'
import { timesAt } from '../../../../../clients/operations/group-positions.ts'
import { tiersOf } from '../../../../../clients/operations/partitions/tiers.ts'
import { Remote } from '../../../../../clients/operations/requests/remote.ts'
import { topicsOf } from '../../../../../clients/operations/requests/topics.ts'
import { describeCluster } from '../../../../../protocol/messages/describe-cluster.ts'
import { shows } from '../../../../harness/shows.ts'
import { TIERED, tieredOf } from '../reads/fixture.ts'

const KAFKAS = 'kafka_server_brokertopicmetrics_'

test('a broker tells what is local and what is remote, and during an outage how long its disk lasts', async t => {
  const { world, store, tiering, offload, partitionOf, applyRetention } = await tieredOf(t)
  const { services, memory } = world.broker
  const remote = await Remote.connect({ addresses: [{ host: '127.0.0.1', port: world.portOf('PLAINTEXT') }] })
  t.teardown(() => remote.close())
  const findings = async () => storeFindings((await remote.any(describeCluster, { includeStatus: true })).status)
  const tiers = async () => (await tiersOf(remote, (await topicsOf(remote, ['cold']))[0]!)).get(0)
  const metrics = async (...names: string[]) => {
    const text = (
      await new Metrics({ turns: new LoopTurns(), memory, connections: 1, replicas: services }).read()
    ).join('')
    return names.map(name =>
      Number(
        text
          .split('\n')
          .find(line => line.startsWith(`${name} `))
          ?.split(' ')[1]
      )
    )
  }
  await world.create('cold', TIERED)
  await world.produce('cold', [{ value: Buffer.alloc(1000) }])
  const remoteBytes = partitionOf('cold').log.sizeInBytes
  await offload('cold')
  const uploaded = { localStart: 1, remoteEnd: 1, remoteBytes }
  t.strictSame(await tiers(), { ...uploaded, localBytes: 0, uploadLagBytes: 0, uploadLagMs: 0, failure: null })
  t.strictSame(await findings(), [{ level: 'ok', text: 'the object store file:///unused works' }])
  const sizes = [`${KAFKAS}remotecopybytes_total{topic="cold"}`, `${KAFKAS}remotelogsizebytes`]
  t.strictSame(await metrics(...sizes, 'moldau_store_up'), [remoteBytes, remoteBytes, 1])

  store.faults.down = 'refuses'
  tiering.figures.sample()
  await world.produce('cold', [{ value: Buffer.alloc(1_000_000) }])
  const localBytes = partitionOf('cold').log.sizeInBytes
  applyRetention('cold')
  await tiering.uploads.round()
  shows(t, await tiers(), { ...uploaded, localBytes, uploadLagBytes: localBytes })
  const text =
    /^the object store has been unusable for 0s on broker 1, and at the current throughput the disk of broker 1 is full in \d.*is down$/
  shows(t, await findings(), [{ level: 'problem', text }])
  const [up, lag, seconds = 0, free = 0, reserve = 0] = await metrics(
    'moldau_store_up',
    'moldau_upload_lag_bytes{topic="cold"}',
    'moldau_store_disk_full_seconds',
    'moldau_disk_free_bytes',
    'moldau_disk_reserve_bytes'
  )
  t.strictSame([up, lag], [0, localBytes])
  // The clock stands still, so the record counts as the traffic of one second.
  t.equal(seconds, Math.min(365 * 86_400, Math.round((free - reserve) / localBytes)))
  shows(t, await diskForecasts(remote), [{ daysUntilFull: null, lacksLeader: false }], 'a forecast needs no store')
  t.strictSame(
    await world.passing(timesAt(remote, [{ topic: 'cold', partition: 0, offset: 0 }])),
    [null],
    'nor does the lag of a group'
  )
})

test('the growth of a log is measured without being asked for', async t => {
  const { world, tiering, add, partitionOf } = await tieredOf(t, 'remote.log.manager.task.interval.ms=1000')
  await world.create('cold', TIERED)
  await world.broker.services.partitions.settled()
  const partition = partitionOf('cold')
  world.clock.advance(1000)
  await add('cold', world.clock.nowMs())
  // The clock stands still, so the record counts as the traffic of one second.
  t.equal(tiering.figures.of(partition)?.bytesPerDay, partition.log.sizeInBytes * 86_400)
})

test('logs stop filling the disk when their retention sets in', async t => {
  const log = (bytesPerMs: number, bytesMax = Infinity) => ({ bytesPerMs, bytesMax })
  t.equal(msUntilFull(100, [log(1), log(3), log(0)]), 25)
  t.equal(msUntilFull(100, [log(1), log(9, 40)]), 60)
  t.equal(msUntilFull(100, [log(1, 50), log(9, 40)]), Infinity)
})

test('each trouble with the store is one finding', async t => {
  const fine: Status['store'][number] = {
    place: 'file:///a',
    failure: null,
    failedMs: 0,
    tieredReplicas: 0,
    pendingBytes: 2048,
    pendingMs: 60_000,
    failingPartitions: 0,
    uploadFailure: null,
    roomBytes: 1024,
    fullInMs: -1,
    isBeingChecked: false,
    backupAgeMs: 600_000,
    isBackupLate: false,
    backupFailure: null,
    coverage: [],
    isRestoring: false
  }
  const said = (...stores: (Partial<typeof fine> | null)[]) =>
    storeFindings(stores.map((each, nodeId) => ({ nodeId, store: each ? [{ ...fine, ...each }] : [] })))
      .map(({ level, text }) => `${level} ${text}`)
      .join('\n')
  t.equal(said(null), '')
  t.equal(said({}, {}), 'ok the object store file:///a works; 4.0 KB not uploaded yet, for up to 1m')
  t.match(said({}, { isBeingChecked: true }), /is slow to respond to a check/)
  t.equal(said({}, null), 'warning the object store file:///a is not configured on broker 1')
  const down = { failure: 'why', failedMs: 5000, isBackupLate: true, failingPartitions: 1 }
  t.equal(said(down, down), 'warning the object store has been unusable for 5s on brokers 0, 1: why')
  t.match(
    said({ ...down, fullInMs: 9e6 }, { ...down, tieredReplicas: 1, fullInMs: 6e4 }),
    /^problem .* broker 1 is full in 1m/
  )
  t.match(
    said({ failingPartitions: 2, uploadFailure: 'why' }),
    /^warning .* of 2 partitions fail, .* fill any disk: why$/
  )
  t.equal(said({}, { isBackupLate: true, backupFailure: 'why' }), 'warning broker 1 completed no backup for 10m: why')
  t.match(said({ isRestoring: true, isBackupLate: true }), /^warning a restore is not finished[^\n]*$/)
})
