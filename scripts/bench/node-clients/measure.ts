// Runs one row: it prepares a topic on each cluster, warms up each client, and lets the clients take turns.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ClusterAdmin, type Topic, tearDown, untilInSync } from '../client/preparation.ts'
import { announce, inRounds, progress } from '../command.ts'
import { warmUpBrokers } from '../load/warm-up.ts'
import { type CpuProfile, printSelfTimes, selfTimes } from '../profile.ts'
import { flushFileSystem, type RunOptions } from '../run.ts'
import { DEFAULT_DIRECTORY, type Subject } from '../subjects/subject.ts'
import type { Nodes } from '../workload.ts'
import { fill } from './backlog.ts'
import { ClientProcess } from './client-process.ts'
import type { Client } from './library.ts'
import type { Round } from './meter.ts'
import type { Order, Task } from './program.ts'
import type { Result } from './results.ts'
import { PARTITIONS, PARTITIONS_PER_IDLE_CONSUMER, type Row } from './rows.ts'

export interface Cluster {
  readonly name: string
  readonly nodes: Nodes
}

export interface Plan extends Pick<RunOptions, 'warmSeconds' | 'warmLimitSeconds'> {
  readonly clients: readonly Client[]
  readonly rounds: number
  readonly seconds: number
  readonly backlog: number
  readonly idleConsumers: number
  readonly idleSeconds: number
  readonly profileDirectory: string | undefined
}

const CLIENT_WARM_SECONDS = 2
const usedClusters = new Set<string>()

export async function startClusters(subjects: readonly Subject[]): Promise<Cluster[]> {
  const clusters: Cluster[] = []
  for (const { name, nodes } of subjects) clusters.push({ name, nodes: await nodes!() })
  return clusters
}

/** The profile comes from an additional round, because the profiler slows the client down. */
type Process = ClientProcess<Order, Round>

const startClient = (task: Task): Process =>
  new ClientProcess(`${task.client.name} on ${task.cluster}`, join(import.meta.dirname, 'program.ts'), task)

async function profile(client: Process, row: Row, { seconds, profileDirectory }: Plan): Promise<void> {
  if (profileDirectory === undefined) return
  const profileFile = join(profileDirectory, `${row.name}.${client.name.replace(/\W+/g, '-')}.cpuprofile`)
  if ((await client.run({ seconds, profileFile })) === undefined) return
  const written: CpuProfile = JSON.parse(readFileSync(profileFile, 'utf8'))
  // The first sample covers the start of the profiler.
  const span = { fromMicros: written.startTime + written.timeDeltas[0]! + 1, untilMicros: Number.POSITIVE_INFINITY }
  console.log(`\nself time of ${client.name} in ${row.name}: ${profileFile}`)
  printSelfTimes(selfTimes(written, span))
}

/** Returns the reason if the client has failed. */
async function warmBrokers(task: Task, { warmSeconds, warmLimitSeconds }: Plan): Promise<string | undefined> {
  const { row, brokerPids } = task
  const isCold = !usedClusters.has(brokerPids.join())
  if (row.kind === 'idle' || warmSeconds === 0 || (warmSeconds !== null && !isCold)) return undefined
  const client = startClient(task)
  const measureCost = async () => (await client.run({ seconds: 1 }))?.brokerCpuMicros ?? Number.NaN
  try {
    const note = await warmUpBrokers(brokerPids, measureCost, { isCold, coldLimitSeconds: warmLimitSeconds })
    if (client.failure !== undefined) return client.failure
    usedClusters.add(brokerPids.join())
    announce(`${row.name}: the cluster of ${client.name} ${note}`)
    return undefined
  } finally {
    await client.end()
  }
}

/** Each round has a new process, because equal processes can differ in speed by half for as long as they run.
 *  Returns the reason if the client has failed. */
async function withWarmClient(
  task: Task,
  plan: Plan,
  use: (client: Process) => Promise<void>
): Promise<string | undefined> {
  const client = startClient(task)
  try {
    await flushFileSystem(DEFAULT_DIRECTORY)
    await client.run({ seconds: plan.warmSeconds ?? CLIENT_WARM_SECONDS })
    await use(client)
    return client.failure
  } finally {
    await client.end()
  }
}

async function inTurns(row: Row, tasks: readonly Task[], plan: Plan): Promise<Result[]> {
  const runs = tasks.map(task => ({ task, rounds: [] as Round[], failure: undefined as string | undefined }))
  for (const run of runs) run.failure = await warmBrokers(run.task, plan)
  for (const [run, number] of inRounds(plan.rounds, runs, each => `${row.name}: ${each.task.client.name}`)) {
    run.failure ??= await withWarmClient(run.task, plan, async client => {
      const round = await client.run({ seconds: plan.seconds })
      if (round !== undefined) run.rounds.push(round)
      if (number === 1) await profile(client, row, plan)
    })
  }
  return runs.map(({ task, rounds, failure }) => ({
    row,
    client: task.client.name,
    cluster: task.cluster,
    rounds,
    failure
  }))
}

async function prepare(topic: Topic, row: Row, { backlog }: Plan): Promise<number> {
  if (row.kind === 'idle') return 0
  // One record in each partition shows that its leader is ready.
  if (row.kind === 'send') return fill(topic, { recordsPerBatch: 1 }, 1)
  return fill(topic, row, row.recordsPerBatch === 1 ? backlog / 5 : backlog)
}

/** Returns a result for each client of each cluster, in their order. */
export async function measureRow(clusters: readonly Cluster[], row: Row, plan: Plan): Promise<Result[]> {
  progress(`${row.name}: preparing the topic`)
  const { clients, idleConsumers } = plan
  const partitions = row.kind === 'idle' ? idleConsumers * PARTITIONS_PER_IDLE_CONSUMER : PARTITIONS
  const topics = new Map<string, string>()
  const tasks: Task[] = []
  try {
    for (const { name: cluster, nodes } of clusters) {
      const brokers = nodes.places.map(({ host, port }) => `${host}:${port}`)
      await untilInSync(nodes)
      const admin = await ClusterAdmin.open(brokers[0]!)
      const topic = await admin.createTopic(partitions, {}, brokers.length)
      topics.set(brokers[0]!, topic.name)
      // The first lookup creates the offsets topic.
      await admin.coordinator(topic.name).finally(() => admin.close())
      const backlog = await prepare(topic, row, plan)
      const setting = { row, brokers, topic: topic.name, brokerPids: nodes.pids(), backlog, idleConsumers }
      tasks.push(...clients.map(client => ({ ...setting, client, cluster })))
    }
    if (row.kind !== 'idle') return await inTurns(row, tasks, plan)
    // Node.js does not see librdkafka's sockets.
    const observable = tasks.filter(each => each.client.api !== 'rdkafka')
    return await inTurns(row, observable, { ...plan, rounds: 1, seconds: plan.idleSeconds })
  } finally {
    for (const [address, name] of topics) await tearDown(await ClusterAdmin.open(address), [], [name])
  }
}
