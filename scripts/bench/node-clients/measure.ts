// Runs one row: it prepares a topic, warms up each client, and lets the clients take turns.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ClusterAdmin, type Topic, tearDown, untilInSync } from '../client/preparation.ts'
import { progress } from '../command.ts'
import { type CpuProfile, printSelfTimes, selfTimes } from '../profile.ts'
import type { Nodes } from '../workload.ts'
import { fill } from './backlog.ts'
import { ClientProcess } from './client-process.ts'
import type { Client } from './library.ts'
import type { Round } from './meter.ts'
import type { Task } from './program.ts'
import type { Result } from './results.ts'
import { PARTITIONS, PARTITIONS_PER_IDLE_CONSUMER, type Row } from './rows.ts'

export interface Plan {
  readonly clients: readonly Client[]
  readonly warmSeconds: number
  readonly rounds: number
  readonly seconds: number
  readonly backlog: number
  readonly idleConsumers: number
  readonly idleSeconds: number
  readonly profileDirectory: string | undefined
}

type Setting = Omit<Task, 'client'>

/** The profile comes from an additional round, because the profiler slows the client down. */
async function profile(client: ClientProcess, row: Row, { seconds, profileDirectory }: Plan): Promise<void> {
  if (profileDirectory === undefined) return
  const profileFile = join(profileDirectory, `${row.name}.${client.name.replace(/\W+/g, '-')}.cpuprofile`)
  if ((await client.run({ seconds, profileFile })) === undefined) return
  const written: CpuProfile = JSON.parse(readFileSync(profileFile, 'utf8'))
  // The first sample covers the start of the profiler.
  const span = { fromMicros: written.startTime + written.timeDeltas[0]! + 1, untilMicros: Number.POSITIVE_INFINITY }
  console.log(`\nself time of ${client.name} in ${row.name}: ${profileFile}`)
  printSelfTimes(selfTimes(written, span))
}

async function inTurns(setting: Setting, plan: Plan): Promise<Result[]> {
  const { row } = setting
  const runs = plan.clients.map(client => ({
    client: new ClientProcess({ ...setting, client }),
    rounds: [] as Round[]
  }))
  try {
    progress(`${row.name}: warm-up`)
    for (const { client } of runs) await client.run({ seconds: plan.warmSeconds })
    for (let index = 0; index < plan.rounds; index++) {
      for (const { client, rounds } of index % 2 === 0 ? runs : runs.toReversed()) {
        progress(`${row.name}: round ${index + 1} of ${client.name}`)
        const round = await client.run({ seconds: plan.seconds })
        if (round !== undefined) rounds.push(round)
      }
    }
    for (const { client } of runs) await profile(client, row, plan)
    return runs.map(({ client, rounds }) => ({ row, client: client.name, rounds, failure: client.failure }))
  } finally {
    await Promise.all(runs.map(({ client }) => client.end()))
  }
}

/** Idle consumers keep polling between rounds, so they cannot take turns. Node.js does not see librdkafka's sockets. */
async function idleOneByOne(setting: Setting, plan: Plan): Promise<Result[]> {
  const results: Result[] = []
  for (const client of plan.clients.filter(each => each.api !== 'rdkafka')) {
    results.push(...(await inTurns(setting, { ...plan, clients: [client], rounds: 1, seconds: plan.idleSeconds })))
  }
  return results
}

async function prepare(topic: Topic, row: Row, { backlog }: Plan): Promise<number> {
  if (row.kind === 'idle') return 0
  // One record in each partition shows that its leader is ready.
  if (row.kind === 'send') return fill(topic, { recordsPerBatch: 1 }, 1)
  return fill(topic, row, row.recordsPerBatch === 1 ? backlog / 5 : backlog)
}

export async function measureRow(nodes: Nodes, row: Row, plan: Plan): Promise<Result[]> {
  progress(`${row.name}: preparing the topic`)
  const { idleConsumers } = plan
  const brokers = nodes.places.map(({ host, port }) => `${host}:${port}`)
  await untilInSync(nodes)
  const admin = await ClusterAdmin.open(brokers[0]!)
  const partitions = row.kind === 'idle' ? idleConsumers * PARTITIONS_PER_IDLE_CONSUMER : PARTITIONS
  const topic = await admin.createTopic(partitions, {}, brokers.length)
  try {
    // The first lookup creates the offsets topic.
    await admin.coordinator(topic.name)
    const backlog = await prepare(topic, row, plan)
    const setting = { row, brokers, topic: topic.name, brokerPids: nodes.pids(), backlog, idleConsumers }
    return await (row.kind === 'idle' ? idleOneByOne : inTurns)(setting, plan)
  } finally {
    await tearDown(admin, [], [topic.name])
  }
}
