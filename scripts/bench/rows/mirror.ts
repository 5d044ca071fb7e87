// moldau's mirror beside MirrorMaker 2, with its defaults and tuned. All three copy the same topic of one source, each
// to a broker of its own. In each round they are held while the source gets a backlog, and then copy it one after the
// other. The CPU is that of the target's side: the broker, and MirrorMaker's JVM.
import type { ChildProcess } from 'node:child_process'
import type { MirrorRequest } from '../../../protocol/calls/mirror.ts'
import { DEFAULT_MIRROR_SETTINGS } from '../../../protocol/cluster/mirror.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { Codec } from '../../../protocol/records/compression.ts'
import { accountsOf, threadSecondsOf } from '../accounts.ts'
import { ask, type ClusterAdmin, untilDone } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import { compilersOf, withPriority } from '../compilers.ts'
import { ended } from '../subjects/launch.ts'
import { spawnMirrorMaker, tuningFor } from '../subjects/mirror-maker.ts'
import { figureOf } from '../summary.ts'
import type { LifeScene, Outcome, Row } from '../workload.ts'
import { connected, outcomeOf } from './lives.ts'
import { in64k, untilAccepted } from './produce.ts'

export const TOPIC = 'mirrored'
const MIRROR_NAME = 'bench'
export const PARTITIONS = [0, 1, 2, 3]
/** For each partition. That is a backlog of 127 MB. */
export const BATCHES = 500
const IN_FLIGHT = 25
const ROUNDS = 3
const WARM_LIMIT_MS = 180_000
/** A JVM is warm when its compilers take at most this share of the CPU. */
const WARM_SHARE = 0.05
const LIMIT_MS = 120_000
const SETTINGS = ['log.segment.bytes=33554432', 'log.segment.delete.delay.ms=0', 'log.retention.check.interval.ms=500']

export interface Broker {
  readonly admin: ClusterAdmin
  readonly pid: number
  readonly port: number
}

export interface Copier {
  readonly name: string
  readonly target: Broker
  readonly pids: readonly number[]
  hold(isHeld: boolean): Promise<unknown>
  /** Deletes the copied records, so that the run needs little disk. */
  forget(): Promise<unknown>
}

interface Turn {
  readonly name: string
  readonly seconds: number
  /** Without the compilers of a JVM, which would be idle after a longer warm-up. */
  readonly cpuSeconds: number
  readonly compilerShare: number
}

async function askMirror({ admin }: Broker, request: MirrorRequest): Promise<void> {
  const response = await ask(admin.pipe, describeCluster, 2, { mirrorRequest: Buffer.from(JSON.stringify(request)) })
  const [answer] = response.mirrorResponse
  if (answer?.failure !== null) throw new Error(`the mirror refused ${request.action}: ${answer?.message}`)
}

export async function mirrorOf(source: Broker, target: Broker): Promise<Copier> {
  const name = MIRROR_NAME
  const settings = { ...DEFAULT_MIRROR_SETTINGS, from: [{ host: '127.0.0.1', port: source.port }], topics: '*' }
  await askMirror(target, { action: 'create', name, settings, properties: {}, validateOnly: false })
  return {
    name: 'mirror',
    target,
    pids: [target.pid],
    hold: isPaused => askMirror(target, { action: 'update', name, settings: { isPaused }, properties: null }),
    forget: () => deleteAll(source) // The mirror follows the start of the source's log.
  }
}

function mirrorMakerOf(name: string, target: Broker, child: ChildProcess): Copier {
  return {
    name,
    target,
    pids: [target.pid, child.pid!],
    hold: async isHeld => child.kill(isHeld ? 'SIGSTOP' : 'SIGCONT'),
    forget: () => deleteAll(target)
  }
}

async function deleteAll({ admin }: Broker): Promise<void> {
  const partitions = PARTITIONS.map(partitionIndex => ({ partitionIndex, offset: -1 }))
  await ask(admin.pipe, deleteRecords, 2, { topics: [{ name: TOPIC, partitions }], timeoutMs: LIMIT_MS })
}

/** Appends the batch so many times to each partition. */
export async function append({ admin }: Broker, batch: Buffer, times: number): Promise<void> {
  const frames = PARTITIONS.map(partition => produceFrame(TOPIC, [partition], -1, batch))
  for (let sent = 0; sent < times; sent += IN_FLIGHT) {
    const some = Array.from({ length: Math.min(IN_FLIGHT, times - sent) }, () => frames).flat()
    await Promise.all(some.map(frame => untilAccepted(admin.pipe, frame)))
  }
}

/** Resolves when every partition ends at `endOffset`. */
export async function untilCopied({ name, target }: Copier, endOffset: number): Promise<void> {
  const partitions = PARTITIONS.map(partitionIndex => ({ partitionIndex, timestamp: -1 }))
  const hasAll = async (): Promise<true | null> => {
    const { topics } = await ask(target.admin.pipe, listOffsets, 7, {
      replicaId: -1,
      topics: [{ name: TOPIC, partitions }]
    })
    const ends = topics[0]!.partitions.map(each => each.offset)
    if (Math.max(...ends) > endOffset) throw new Error(`${name} has copied records twice`)
    return Math.min(...ends) === endOffset || null
  }
  await untilDone(`the copy by ${name}`, hasAll, LIMIT_MS)
}

async function turnOf(copier: Copier, endOffset: number): Promise<Turn> {
  const compilers = compilersOf(copier.pids)
  const cpuBefore = accountsOf(copier.pids).cpuSeconds
  const compilersBefore = threadSecondsOf(compilers)
  const startedMs = performance.now()
  await copier.hold(false)
  await untilCopied(copier, endOffset)
  const seconds = (performance.now() - startedMs) / 1000
  const all = accountsOf(copier.pids).cpuSeconds - cpuBefore
  const compiling = threadSecondsOf(compilers) - compilersBefore
  await copier.hold(true)
  return { name: copier.name, seconds, cpuSeconds: all - compiling, compilerShare: compiling / all }
}

async function measure(
  scene: LifeScene,
  source: Broker,
  copiers: Copier[],
  codec: Codec
): Promise<Record<string, number>> {
  const records = batchOf({ ...in64k, codec })
  let endOffset = 0
  const fill = async (batches: number): Promise<void> => {
    await append(source, records, batches)
    endOffset += batches * in64k.recordsPerBatch
  }
  const round = async (): Promise<Turn[]> => {
    await fill(BATCHES)
    const turns = []
    for (const copier of copiers.reverse()) {
      scene.warmMemory()
      turns.push(await turnOf(copier, endOffset))
    }
    for (const copier of copiers) await copier.forget()
    return turns
  }
  await fill(1)
  await Promise.all(copiers.map(copier => turnOf(copier, endOffset)))
  const warmStartedMs = performance.now()
  for (let isWarm = false; !isWarm && performance.now() - warmStartedMs < WARM_LIMIT_MS; ) {
    scene.progress('warms up')
    const turns = await withPriority(compilersOf(copiers.flatMap(each => each.pids)), round)
    isWarm = turns.every(each => each.compilerShare <= WARM_SHARE)
  }
  const warmSeconds = (performance.now() - warmStartedMs) / 1000
  const turns: Turn[] = []
  for (let count = 1; count <= ROUNDS; count++) {
    scene.progress(`round ${count} of ${ROUNDS}`)
    turns.push(...(await round()))
  }
  return { ...figuresOf(turns), warmSeconds }
}

/** Bytes are those of the records' values, before any compression. */
function figuresOf(turns: readonly Turn[]): Record<string, number> {
  const bytes = BATCHES * PARTITIONS.length * in64k.recordsPerBatch * in64k.recordBytes
  const median = (name: string, figure: Exclude<keyof Turn, 'name'>): number =>
    figureOf(turns.filter(each => each.name === name).map(each => each[figure])).median
  const ofOne = (name: string): Record<string, number> => ({
    [`${name}MegabytesPerSecond`]: bytes / 1e6 / median(name, 'seconds'),
    [`${name}CpuSecondsPerGigabyte`]: (median(name, 'cpuSeconds') / bytes) * 1e9
  })
  return {
    ...ofOne('mirror'),
    ...ofOne('default'),
    ...ofOne('tuned'),
    rateOverDefault: median('default', 'seconds') / median('mirror', 'seconds'),
    cpuOverDefault: median('mirror', 'cpuSeconds') / median('default', 'cpuSeconds'),
    rateOverTuned: median('tuned', 'seconds') / median('mirror', 'seconds'),
    cpuOverTuned: median('mirror', 'cpuSeconds') / median('tuned', 'cpuSeconds'),
    compilerPercent: 100 * Math.max(median('default', 'compilerShare'), median('tuned', 'compilerShare'))
  }
}

/** Adds to `ends` what stops it. */
export async function launchBroker(scene: LifeScene, ends: (() => Promise<void>)[]): Promise<Broker> {
  const port = await scene.freePort()
  const life = await scene.lives.launch(scene.freshDirectory(), port, SETTINGS)
  ends.push(() => life.end('SIGKILL'))
  const admin = await connected(port, life)
  ends.push(async () => admin.close())
  return { admin, pid: life.pid, port }
}

async function liveMirror(scene: LifeScene, codec: Codec): Promise<Outcome> {
  const startedMs = performance.now()
  const ends: (() => Promise<void>)[] = []
  try {
    const source = await launchBroker(scene, ends)
    await source.admin.createTopics([TOPIC], PARTITIONS.length)
    const copiers = [await mirrorOf(source, await launchBroker(scene, ends))]
    for (const [name, tuning] of Object.entries({ default: [], tuned: tuningFor(codec, PARTITIONS.length) })) {
      const target = await launchBroker(scene, ends)
      const copy = { from: `127.0.0.1:${source.port}`, to: `127.0.0.1:${target.port}`, topic: TOPIC }
      const child = spawnMirrorMaker(scene.freshDirectory(), copy, tuning)
      ends.push(() => ended(child, 'SIGKILL'))
      copiers.push(mirrorMakerOf(name, target, child))
    }
    return outcomeOf(startedMs, await measure(scene, source, copiers, codec))
  } finally {
    for (const end of ends.reverse()) await end()
  }
}

export const MIRROR: readonly Row[] = (['none', 'lz4'] as const).map(codec => ({
  name: `mirror-${codec === 'none' ? 'plain' : codec}`,
  group: 'mirror',
  what: `a mirror beside MirrorMaker 2, default and tuned; 64 KiB batches${codec === 'none' ? '' : ` with ${codec}`}`,
  durability: 'default',
  unit: 'bytes',
  mostRounds: 1,
  shows: [
    { name: 'mirrorMegabytesPerSecond', unit: 'MB/s' },
    { name: 'rateOverDefault', unit: "times MirrorMaker's rate" },
    { name: 'cpuOverDefault', unit: 'times its CPU' }
  ],
  live: scene => liveMirror(scene, codec)
}))
