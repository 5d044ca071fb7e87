// Benchmark rows with an object store that adds 30 ms to each request: a replay beside plain GETs of the same objects,
// the latency of a consumer at the end of another log during replays and uploads, and a start with many remote segments.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { constants, setPriority } from 'node:os'
import { resolve } from 'node:path'
import { pause } from '../../../clients/pause.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { accountsOf, forgetPeaks, threadSecondsOf, threadsOf } from '../accounts.ts'
import { ask, type ClusterAdmin, untilDone } from '../client/preparation.ts'
import { type Replay, type Replayed, replay } from '../client/replayer.ts'
import { batchOf } from '../client/request.ts'
import { replayAll } from '../client/wide-replayer.ts'
import { Histogram } from '../histogram.ts'
import { ended } from '../subjects/launch.ts'
import { SlowStore } from '../subjects/slow-store.ts'
import { figureOf } from '../summary.ts'
import type { LifeScene, Outcome, Row } from '../workload.ts'
import { liveCuts } from './backup-cuts.ts'
import { fill } from './fetch.ts'
import { connected, during, outcomeOf, withHome } from './lives.ts'
import { in64k } from './produce.ts'
import { setUpFanOut } from './tail.ts'
import { liveTieredStart } from './tiering-start.ts'

const TOPIC_BYTES = 1e9
/** So the oldest segments are in a list. */
const SEGMENT_BYTES = 64 << 20
/** The default of remote.log.reader.threads. */
const PARALLEL_GETS = 10
const LIMITED_BYTES_PER_SECOND = 50e6
const TURNS = 3
const WIDE_PARTITIONS = 500
const EARLIEST_LOCAL = -4
const EARLIEST_PENDING_UPLOAD = -6
const SETTINGS = [
  'remote.log.manager.task.interval.ms=100',
  'log.retention.check.interval.ms=200',
  'log.initial.task.delay.ms=0',
  'moldau.remote.backup.interval.ms=-1'
]
const batch = batchOf(in64k)

interface Place {
  readonly store: SlowStore
  readonly cluster: ClusterAdmin
  readonly address: string
  readonly pid: number
}

function withBroker(scene: LifeScene, use: (place: Place) => Promise<Record<string, number>>): Promise<Outcome> {
  const startedMs = performance.now()
  return SlowStore.with(store =>
    withHome(scene, async ({ directory, port }) => {
      const life = await scene.lives.launch(directory, port, [...SETTINGS, ...store.settings])
      return await during(life, async () => {
        const cluster = await connected(port, life)
        const figures = await use({ store, cluster, address: `127.0.0.1:${port}`, pid: life.pid })
        cluster.close()
        await life.end('SIGKILL')
        return outcomeOf(startedMs, figures)
      })
    })
  )
}

async function configure({ cluster }: Place, topic: string | null, settings: Record<string, string>): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
  const resource = {
    resourceType: topic === null ? ResourceType.BROKER : ResourceType.TOPIC,
    resourceName: topic ?? ''
  }
  const { responses } = await ask(cluster.pipe, incrementalAlterConfigs, 1, { resources: [{ ...resource, configs }] })
  if (responses[0]?.errorCode !== 0) throw new Error(`settings refused: ${responses[0]?.errorMessage}`)
}

async function offsetOf({ cluster }: Place, name: string, timestamp: number, partitionIndex = 0): Promise<number> {
  const topics = [{ name, partitions: [{ partitionIndex, timestamp }] }]
  return (await ask(cluster.pipe, listOffsets, 11, { replicaId: -1, topics })).topics[0]!.partitions[0]!.offset
}

/** A topic that is not tiered yet. */
async function filled({ cluster, address }: Place, bytes: number, segmentBytes: number): Promise<Replay> {
  const { name: topic } = await cluster.createTopic(1, { 'segment.bytes': String(segmentBytes) })
  const { recordsPerBatch } = in64k
  const endOffset = await fill(cluster.pipe, { topic, partition: 0, batch, recordsPerBatch, bytes })
  return { address, topic, endOffset, batch: { bytes: batch.length, records: recordsPerBatch } }
}

async function moveToStore(place: Place, topic: string, ends: readonly number[]): Promise<void> {
  await configure(place, topic, { 'remote.storage.enable': 'true', 'local.retention.bytes': '0' })
  for (const [partition, end] of ends.entries())
    await untilDone('the upload', async () => (await offsetOf(place, topic, EARLIEST_LOCAL, partition)) === end || null)
}

/** Bytes per second. */
async function plainRate(store: SlowStore, keys: readonly string[]): Promise<number> {
  const left = [...keys]
  const startedMs = performance.now()
  let bytes = 0
  const getAll = async (): Promise<void> => {
    for (let key = left.shift(); key !== undefined; key = left.shift()) {
      const size = await store.get(key)
      bytes += size
    }
  }
  await Promise.all(Array.from({ length: PARALLEL_GETS }, getAll))
  return (bytes / (performance.now() - startedMs)) * 1000
}

const medianOf = (numbers: readonly number[]): number => figureOf(numbers).median

/** The broker has read nothing of these topics, and their first segments are in lists. */
async function firstRecordFigures(place: Place): Promise<Record<string, number>> {
  const { store } = place
  const turns = []
  for (let turn = 0; turn < TURNS; turn++) {
    const small = await filled(place, 16e6, 1 << 20)
    await moveToStore(place, small.topic, [small.endOffset])
    await pause(300)
    const before = await store.requests()
    const { firstRecordMs } = await replay({ ...small, endOffset: 1, fetchBytes: 1 })
    turns.push({ firstRecordMs, requests: (await store.requests()) - before })
  }
  return {
    firstRecordMs: medianOf(turns.map(each => each.firstRecordMs)),
    firstRecordRequests: medianOf(turns.map(each => each.requests))
  }
}

async function measureReplay(place: Place): Promise<Record<string, number>> {
  const { store, pid } = place
  const old = await filled(place, TOPIC_BYTES, SEGMENT_BYTES)
  const beforeUpload = await store.requests()
  await moveToStore(place, old.topic, [old.endOffset])
  const uploadRequests = (await store.requests()) - beforeUpload
  const keys = (await store.state()).keys.filter(each => each.endsWith('.log'))
  forgetPeaks([pid])
  await replay(old)
  const turns = []
  for (let turn = 0; turn < TURNS; turn++) {
    const plain = await plainRate(store, keys)
    const before = { requests: await store.requests(), ...accountsOf([pid]) }
    const { bytes, seconds } = await replay(old)
    const cpu = ((accountsOf([pid]).cpuSeconds - before.cpuSeconds) / bytes) * 1e9
    turns.push({
      plain,
      rate: bytes / seconds,
      cpu,
      requests: (((await store.requests()) - before.requests) / bytes) * 1e9
    })
  }
  return {
    replayMegabytesPerSecond: medianOf(turns.map(each => each.rate)) / 1e6,
    plainMegabytesPerSecond: medianOf(turns.map(each => each.plain)) / 1e6,
    replayOverPlain: medianOf(turns.map(each => each.rate / each.plain)),
    replayCpuSecondsPerGigabyte: medianOf(turns.map(each => each.cpu)),
    readRequestsPerGigabyte: medianOf(turns.map(each => each.requests)),
    uploadRequestsPerGigabyte: (uploadRequests / TOPIC_BYTES) * 1e9,
    brokerPeakMegabytes: accountsOf([pid]).peakMegabytes,
    ...(await firstRecordFigures(place))
  }
}

/** Each size of fetches gets a topic of which nothing is cached. */
async function measureWideReplay(place: Place): Promise<Record<string, number>> {
  const { cluster, store } = place
  const figures: Record<string, number> = {}
  for (const [name, fetchBytes] of Object.entries({ large: 1 << 20, small: 128 << 10 })) {
    const { name: topic } = await cluster.createTopic(WIDE_PARTITIONS)
    const filling = { topic, batch, recordsPerBatch: in64k.recordsPerBatch, bytes: TOPIC_BYTES / WIDE_PARTITIONS }
    const ends: number[] = []
    while (ends.length < WIDE_PARTITIONS) ends.push(await fill(cluster.pipe, { ...filling, partition: ends.length }))
    await moveToStore(place, topic, ends)
    const before = await store.state()
    const bytes = await replayAll(cluster.pipe, topic, ends, fetchBytes)
    const after = await store.state()
    figures[`${name}FetchedOverDelivered`] = (after.sentBytes - before.sentBytes) / bytes
    figures[`${name}RequestsPerGigabyte`] = ((after.requests.GET! - (before.requests.GET ?? 0)) / bytes) * 1e9
    await cluster.deleteTopics([topic])
  }
  return figures
}

/** Starts a load. The returned function ends it, and returns the bytes that it has moved. */
type Load = (bytesPerSecond: number) => Promise<() => Promise<number>>

const SLICE_SECONDS = 1
const TAIL_TURNS = 5

function uploadsOf(place: Place, { topic, batch }: Replay): Load {
  const quota = 'remote.log.manager.copy.max.bytes.per.second'
  return async bytesPerSecond => {
    await configure(place, null, { [quota]: String(Math.min(bytesPerSecond, Number.MAX_SAFE_INTEGER)) })
    const before = (await place.store.state()).requests.PUT ?? 0
    await configure(place, topic, { 'remote.storage.enable': 'true' })
    await untilDone('the first upload', async () => ((await place.store.state()).requests.PUT ?? 0) > before || null)
    const from = await offsetOf(place, topic, EARLIEST_PENDING_UPLOAD)
    return async () => {
      const upto = await offsetOf(place, topic, EARLIEST_PENDING_UPLOAD)
      await configure(place, topic, { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
      await pause(400)
      return ((upto - from) / batch.records) * batch.bytes
    }
  }
}

/** The transfers are those of `place`, and the consumer reads from `tailed`. */
async function measureTail(place: Place, tailed = place): Promise<Record<string, number>> {
  const old = await filled(place, TOPIC_BYTES / 2, SEGMENT_BYTES)
  await moveToStore(place, old.topic, [old.endOffset])
  const uploads = uploadsOf(place, await filled(place, TOPIC_BYTES * 0.6, SEGMENT_BYTES / 4))
  const replayer = fork(resolve(import.meta.dirname, '../client/replayer.js'), { execArgv: [] })
  // The store and that consumer stand for other machines, so they have a lower priority.
  for (const id of threadsOf([replayer.pid!, place.store.child.pid!]))
    setPriority(id, constants.priority.PRIORITY_BELOW_NORMAL)
  let from = 0
  const replays: Load = async rate => {
    replayer.send({ ...old, from, seconds: SLICE_SECONDS, bytesPerSecond: Math.min(rate, Number.MAX_SAFE_INTEGER) })
    const done = once(replayer, 'message', { signal: AbortSignal.timeout(60_000) }) as Promise<[Replayed]>
    return async () => {
      const [{ bytes, nextOffset }] = await done
      from = nextOffset
      return bytes
    }
  }
  const loads: Record<string, () => ReturnType<Load>> = {
    alone: async () => async () => Number.NaN,
    limitedReplay: () => replays(LIMITED_BYTES_PER_SECOND),
    limitedUpload: () => uploads(LIMITED_BYTES_PER_SECOND),
    replay: () => replays(Number.POSITIVE_INFINITY),
    upload: () => uploads(Number.POSITIVE_INFINITY)
  }
  return await tailFigures(tailed, loads).finally(() => ended(replayer, 'SIGKILL'))
}

/** The loads take turns. The p99 is the median of their slices, so that one stall of the machine does not decide. */
async function tailFigures({ address, pid }: Place, loads: Record<string, () => ReturnType<Load>>) {
  const scene = { bootstrap: address, pids: [], isFloor: false, configs: {} }
  const stage = await setUpFanOut(scene, { readers: 1, perSecond: 1000 })
  const slices: { name: string; p99Ms: number; megabytes: number; busy: number }[] = []
  for (let turn = 0; turn <= TAIL_TURNS; turn++) {
    for (const [name, start] of Object.entries(loads)) {
      const end = await start()
      // The thread of the event loop has the id of the process.
      const before = threadSecondsOf([pid])
      const { latency, seconds } = await stage.measure(SLICE_SECONDS)
      const busy = (threadSecondsOf([pid]) - before) / seconds
      const megabytes = (await end()) / seconds / 1e6
      // The first turn warms up.
      if (turn > 0) slices.push({ name, p99Ms: (latency ?? new Histogram()).at(0.99), megabytes, busy })
    }
  }
  await stage.close()
  const of = (name: string, figure: 'p99Ms' | 'megabytes' | 'busy'): number =>
    medianOf(slices.filter(each => each.name === name).map(each => each[figure]))
  const figures = Object.keys(loads).flatMap(name => [
    [`${name}P99Ms`, of(name, 'p99Ms')],
    [`${name}OverAlone`, name === 'alone' ? Number.NaN : of(name, 'p99Ms') / of('alone', 'p99Ms')],
    [`${name}LoopPercent`, 100 * of(name, 'busy')],
    [`${name}MegabytesPerSecond`, of(name, 'megabytes')]
  ])
  return Object.fromEntries(figures) as Record<string, number>
}

const rowOf = (name: string, what: string, live: NonNullable<Row['live']>, shows: Record<string, string>): Row => ({
  name,
  what,
  live,
  group: name.split('-')[0]!,
  durability: 'default',
  unit: 'requests',
  mostRounds: 1,
  shows: Object.entries(shows).map(([name, unit]) => ({ name, unit }))
})

const TAIL_SHOWS = {
  aloneP99Ms: 'ms p99 alone',
  replayOverAlone: 'times that during a replay',
  uploadOverAlone: 'times that during uploads'
}

export const TIERING: readonly Row[] = [
  rowOf(
    'tiering-replay',
    `1 GB from the store, beside ${PARALLEL_GETS} plain GETs at a time`,
    scene => withBroker(scene, measureReplay),
    {
      replayMegabytesPerSecond: 'MB/s',
      replayOverPlain: 'times plain GETs',
      firstRecordMs: 'ms to the first record',
      readRequestsPerGigabyte: 'requests/GB'
    }
  ),
  rowOf(
    'tiering-tail',
    '1,000 records/s to a consumer, during replays and uploads',
    scene => withBroker(scene, measureTail),
    TAIL_SHOWS
  ),
  rowOf(
    'tiering-tail-control',
    'the same, but another broker makes the transfers, so that only the machine is shared',
    scene =>
      withBroker(scene, async tailed => ({ ...(await withBroker(scene, other => measureTail(other, tailed))).extra })),
    TAIL_SHOWS
  ),
  rowOf(
    'tiering-wide',
    `1 GB from the store, in ${WIDE_PARTITIONS} partitions`,
    scene => withBroker(scene, measureWideReplay),
    {
      largeFetchedOverDelivered: 'bytes fetched for each, with 1 MiB per partition',
      smallFetchedOverDelivered: 'with 128 KiB'
    }
  ),
  rowOf('tiering-start', 'a start with 100,000 remote segments in 1,000 partitions, and with none', liveTieredStart, {
    withSegmentsMs: 'ms',
    withOverWithout: 'times a start without them'
  }),
  ...[100, 1000].flatMap(partitions => [
    rowOf(
      `backup-cuts-${partitions}`,
      `the slowest request in a second with a cut of ${partitions} partitions on three brokers, and without`,
      () => liveCuts(partitions),
      {
        plainWithCutSlowestMs: 'ms to produce',
        plainAloneSlowestMs: 'without a cut',
        transactionWithCutSlowestMs: 'ms for a transaction',
        transactionAloneSlowestMs: 'without a cut'
      }
    ),
    rowOf(
      `backup-day-${partitions}`,
      `requests to the store in a simulated day, with ${partitions} partitions on three brokers`,
      // Only these rows need a broker's code in the load process.
      async scene => (await import('./backup-day.ts')).liveBackupDay(scene, partitions),
      { puts: 'PUT', gets: 'GET', lists: 'LIST', deletes: 'DELETE' }
    )
  ])
]
