// What a cut does to the latency of a plain and of a transactional producer, on three brokers. Slices with one cut take
// turns with slices without one.
import { storeJob } from '../../../clients/admin/store/jobs.ts'
import { pause } from '../../../clients/pause.ts'
import { parseAddresses } from '../../../clients/remote/addresses.ts'
import { Remote } from '../../../clients/remote/remote.ts'
import { makeTopic } from '../client/gap.ts'
import { Pipe } from '../client/pipe.ts'
import { ClusterAdmin, untilInSync } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import { RECORD_BYTES, TransactionalProducer } from '../client/transactional-producer.ts'
import { Histogram } from '../histogram.ts'
import { moldauClusterOf } from '../subjects/cluster.ts'
import { SlowStore } from '../subjects/slow-store.ts'
import { figureOf } from '../summary.ts'
import type { Nodes, Outcome } from '../workload.ts'
import { outcomeOf } from './lives.ts'
import { untilAccepted } from './produce.ts'

const SLICE_MS = 1000
const WARM_TURNS = 4
const TURNS = 12
/** Between two requests of a producer. It is short, so that every stall meets a request. */
const PAUSE_MS = 2
/** So the only cuts are those that the row asks for. */
const RARE_CUTS = 'moldau.remote.backup.interval.ms=3600000'
const batch = batchOf({ recordBytes: RECORD_BYTES, recordsPerBatch: 1 })

type Send = () => Promise<unknown>

export function liveCuts(partitions: number): Promise<Outcome> {
  const startedMs = performance.now()
  return SlowStore.with(async store => {
    const subject = moldauClusterOf('moldau', [RARE_CUTS, ...store.settings])
    try {
      return outcomeOf(startedMs, await measure(await subject.nodes!(), partitions))
    } finally {
      await subject.end()
    }
  })
}

async function measure(nodes: Nodes, partitions: number): Promise<Record<string, number>> {
  const addresses = nodes.places.map(({ host, port }) => `${host}:${port}`)
  const cluster = await ClusterAdmin.open(addresses[0]!)
  const remote = await Remote.connect({ addresses: parseAddresses(addresses[0]!, 'bench') })
  const pipes = await Promise.all(addresses.map(each => Pipe.open(each)))
  try {
    const { name, leaders } = await cluster.createTopic(partitions, {}, addresses.length)
    const writes = leaders.map((leader, index): Send => {
      const frame = produceFrame(name, [index], -1, batch)
      return () => untilAccepted(pipes[addresses.indexOf(leader)]!, frame)
    })
    // This producer has one connection, so its coordinator must lead its partition.
    const coordinator = nodes.places[addresses.indexOf(await cluster.coordinator(name, 1))]!
    await makeTopic(nodes, 'transactions', [coordinator.nodeId])
    await untilInSync(nodes)
    const producer = await TransactionalProducer.open(cluster, name, 1)
    pipes.push(producer.pipe)
    for (const write of writes) await write()
    let count = 0
    const producers = {
      plain: () => writes[count++ % partitions]!(),
      transaction: () => producer.write('transactions', 1).then(() => producer.commit())
    }
    return await inTurns(producers, () => storeJob(remote, { action: 'backup' }))
  } finally {
    for (const each of [cluster, remote, ...pipes]) each.close()
  }
}

async function inTurns(producers: Record<string, Send>, takeCut: Send): Promise<Record<string, number>> {
  const slices = new Map<string, Histogram[]>()
  for (let turn = -WARM_TURNS; turn < TURNS; turn++) {
    for (const kind of ['WithCut', 'Alone']) {
      const end = Promise.all([pause(SLICE_MS), kind === 'WithCut' && takeCut()])
      const measured = Object.entries(producers).map(async ([name, send]) => {
        const latency = await latencyUntil(end, send)
        if (turn >= 0) slices.set(name + kind, [...(slices.get(name + kind) ?? []), latency])
      })
      await Promise.all([end, ...measured])
    }
  }
  const figures = [...slices].flatMap(([name, latencies]) => {
    const all = new Histogram()
    for (const each of latencies) all.add(each)
    return [
      [`${name}P50Ms`, all.at(0.5)],
      [`${name}P99Ms`, all.at(0.99)],
      // A cut delays few requests, so a quantile could hide it.
      [`${name}SlowestMs`, figureOf(latencies.map(each => each.at(1))).median]
    ]
  })
  return Object.fromEntries(figures)
}

async function latencyUntil(end: Promise<unknown>, send: Send): Promise<Histogram> {
  const latency = new Histogram()
  let hasEnded = false
  const stop = (): boolean => (hasEnded = true)
  end.then(stop, stop)
  while (!hasEnded) {
    const sentMs = performance.now()
    await send()
    latency.record(performance.now() - sentMs)
    await pause(PAUSE_MS)
  }
  return latency
}
