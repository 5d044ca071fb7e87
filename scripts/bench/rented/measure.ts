// Warms a row up on one cluster, and measures it with each disk and each subject that this cluster plays, in turn.
import type Kafkajs from 'kafkajs'
import { pause } from '../../../clients/cluster/pause.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { ask } from '../client/preparation.ts'
import { inRounds, progress } from '../command.ts'
import { compilersOf, withPriority } from '../compilers.ts'
import { Histogram } from '../histogram.ts'
import { warmMemory } from '../load/warm-memory.ts'
import { Clients } from './clients.ts'
import { type Cluster, DATA } from './cluster.ts'
import { type Disk, UNLIMITED } from './machine.ts'
import { emptyResult, type Result } from './results.ts'
import { FLEET, type Loop, type Row } from './rows.ts'

export interface Plan {
  readonly library: typeof Kafkajs
  readonly subjects: readonly string[]
  readonly disks: readonly Disk[]
  readonly warmSeconds: number
  readonly rounds: number
  readonly seconds: number
}

export const KAFKA_FLUSH = 'kafka-flush'
/** Load before each round, in which a changed setting reaches all nodes, and the disk uses up what it has saved. */
const SETTLE_SECONDS = { small: 0.4, large: 1 }
const WARM_MEMORY_BYTES = 700e6
const COLD_FACTOR = 3
const ECHO_PAUSE_MS = 40
const ALL_BROKERS = { resourceType: 4, resourceName: '' }
const OPERATION = { set: 0, delete: 1 }

async function repeat(loops: readonly Loop[], seconds: number, pauseMs: number, times = new Histogram()) {
  const endMs = performance.now() + seconds * 1000
  const run = async ({ prepare, send }: Loop) => {
    while (performance.now() < endMs) {
      if (pauseMs > 0) await pause(Math.random() * pauseMs)
      await prepare?.()
      const sentMs = performance.now()
      await send()
      times.record(performance.now() - sentMs)
    }
  }
  // No loop may still run when the clients close.
  const outcomes = await Promise.allSettled(loops.map(run))
  for (const each of outcomes) if (each.status === 'rejected') throw each.reason
}

/** Changes the default of flush.messages, so that the topics of the coordinators have it too. */
async function setFlush({ admin }: Clients, isOn: boolean): Promise<void> {
  const configOperation = isOn ? OPERATION.set : OPERATION.delete
  const configs = [{ name: 'log.flush.interval.messages', configOperation, value: isOn ? '1' : null }]
  const { responses } = await ask(admin.pipe, incrementalAlterConfigs, 1, { resources: [{ ...ALL_BROKERS, configs }] })
  if (responses[0]?.errorCode !== 0) throw new Error(`flush.messages was not set: ${responses[0]?.errorMessage}`)
}

function warm({ pids }: Cluster, row: Row, loops: readonly Loop[], seconds: number): Promise<void> {
  return withPriority(compilersOf(pids), () =>
    row.largeBytes === undefined ? repeat(loops, seconds, 0) : repeat(loops, Math.min(seconds, 2), row.pauseMs)
  )
}

export function warmNewCluster(cluster: Cluster, { warmSeconds, library }: Plan): Promise<void> {
  return Clients.during(cluster.bootstrap, library, FLEET.partitions, async clients =>
    warm(cluster, FLEET, await FLEET.loopsOf(clients), warmSeconds * COLD_FACTOR)
  )
}

async function addRound(result: Result, { disks, link }: Cluster, loops: readonly Loop[], seconds: number) {
  const { largeBytes, pauseMs } = result.row
  if (largeBytes !== undefined) warmMemory(DATA, WARM_MEMORY_BYTES)
  await repeat(loops, SETTLE_SECONDS[largeBytes === undefined ? 'small' : 'large'], pauseMs)
  const before = disks.counts()
  const beganMs = performance.now()
  await Promise.all([
    repeat(loops, seconds, pauseMs, result.sends),
    repeat([{ send: link.echo }], seconds, ECHO_PAUSE_MS, result.roundTrips)
  ])
  const after = disks.counts()
  result.seconds += (performance.now() - beganMs) / 1000
  result.syncs += after.syncs - before.syncs
  result.writtenBytes += after.writtenBytes - before.writtenBytes
}

export function measureRow(cluster: Cluster, row: Row, plan: Plan): Promise<Result[]> {
  const results = plan.subjects.flatMap(subject => plan.disks.map(disk => emptyResult(row, disk, subject)))
  const hasFlush = plan.subjects.includes(KAFKA_FLUSH)
  return Clients.during(cluster.bootstrap, plan.library, row.partitions, async clients => {
    progress(`${row.name}: ${plan.subjects[0]} warms up`)
    cluster.disks.limit(UNLIMITED)
    if (hasFlush) await setFlush(clients, false)
    const loops = await row.loopsOf(clients)
    await warm(cluster, row, loops, plan.warmSeconds)
    const rounds = Math.min(plan.rounds, row.mostRounds ?? Infinity)
    for (const [result] of inRounds(rounds, results, each => `${row.name}: ${each.subject}, ${each.disk.name}`)) {
      cluster.disks.limit(result.disk)
      if (hasFlush) await setFlush(clients, result.subject === KAFKA_FLUSH)
      await addRound(result, cluster, loops, plan.seconds)
    }
    return results
  })
}
