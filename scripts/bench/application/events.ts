// What happens to the cluster while the application runs. An event that leaves the cluster changed is followed by the
// planned event that changes it back, which is measured too.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { pause } from '../../../clients/cluster/pause.ts'
import type { PartitionView } from '../../../clients/launch/processes/watch.ts'
import { reassign } from '../../../clients/operations/requests/reassignments.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { untilDone, untilInSync } from '../client/preparation.ts'
import { programIn } from '../subjects/cluster.ts'
import type { Nodes } from '../workload.ts'
import { type Application, bootstrapOf } from './application.ts'
import { dropPacketsOf } from './vanishing.ts'

export interface Setting {
  readonly nodes: Nodes
  readonly applications: readonly Application[]
  /** The node that the event is about. */
  readonly nodeId: number
  /** Lets the occasional services send. Each event calls it once, at the moment when the cluster has changed. */
  changed(): Promise<void>
  /** The event adds the applications that did not work while the node was away. */
  readonly stalled: Set<Application>
}

export interface Times {
  /** From the signal until the process has ended. */
  readonly stopMs?: number
  /** From the signal until the other nodes name a new leader for each partition. */
  readonly failoverMs?: number
}

export interface Event {
  readonly name: string
  readonly isPlanned: boolean
  /** True if no consumer may crash, and no application may need the node's return. */
  readonly needsFailover?: boolean
  readonly about?: 'controller' | 'all'
  readonly play: (setting: Setting) => Promise<Times>
  readonly undoneBy?: Event
}

const COMMAND_LIMIT_MS = 120_000
/** Longer than the usual pause of a service, so that each has begun its burst. */
const BURST_MS = 500
const AT_ONCE = '--measure 0s --throttle off'

async function moldau(nodes: Nodes, words: string): Promise<void> {
  const all = [programIn(), ...words.split(' '), '--bootstrap', bootstrapOf(nodes)]
  const attempt = () =>
    promisify(execFile)(process.execPath, all, { timeout: COMMAND_LIMIT_MS }).catch((error: { stderr?: string }) => {
      // The controller learns of the end of a cordon with the broker's next heartbeat.
      if (error.stderr?.includes('INVALID_REPLICA_ASSIGNMENT')) return pause(500).then(() => null)
      throw error
    })
  await untilDone(`moldau ${words}`, attempt, COMMAND_LIMIT_MS)
}

const othersOf = ({ nodes, nodeId }: Setting) => nodes.places.filter(each => each.nodeId !== nodeId)

/** Waits until the partitions are as wanted in the metadata of the other nodes. */
async function untilPartitions(setting: Setting, what: string, isSo: (all: readonly PartitionView[]) => boolean) {
  const beganMs = performance.now()
  const views = () => Promise.all(othersOf(setting).map(place => setting.nodes.watch.view(place)))
  return await untilDone(what, async () => {
    const all = await views()
    if (all.every(view => view !== null && isSo(view.partitions))) return all[0]!.partitions
    // A long wait needs no fine measurement, and the requests would take the cluster's CPU.
    await pause((performance.now() - beganMs) / 50)
    return null
  })
}

async function timed(work: Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  await work
  return Math.round(performance.now() - beganMs)
}

async function failover(setting: Setting): Promise<number> {
  const isElsewhere = ({ leaderId }: PartitionView) => leaderId >= 0 && leaderId !== setting.nodeId
  const ms = await timed(untilPartitions(setting, 'new leaders', all => all.every(isElsewhere)))
  await setting.changed()
  return ms
}

/** The node stays away until the applications work without it, so that its return cannot be what helps them. */
async function untilApplicationsFlow({ applications, stalled }: Setting): Promise<void> {
  const waits = applications.map(async each => {
    // A consumer without a coordinator still handles one batch, and stalls when it commits.
    const flowsTwice = (await each.flowsSince(Date.now())) && (await each.flowsSince(Date.now()))
    if (!flowsTwice) stalled.add(each)
  })
  await Promise.all(waits)
}

/** A record is at risk when it is stored and not yet acknowledged. At the usual rate, few faults would meet one. */
async function beginBurst({ applications }: Setting): Promise<void> {
  for (const each of applications) each.tell(`burst ${BURST_MS + 20}`)
  await pause(BURST_MS)
}

async function restart(setting: Setting): Promise<Times> {
  const { nodes, nodeId } = setting
  const [stopMs, failoverMs] = await Promise.all([timed(nodes.stop(nodeId)), failover(setting)])
  await untilApplicationsFlow(setting)
  await nodes.start(nodeId)
  return { stopMs, failoverMs }
}

async function kill(setting: Setting): Promise<Times> {
  await beginBurst(setting)
  await setting.nodes.kill(setting.nodeId)
  const failoverMs = await failover(setting)
  await untilApplicationsFlow(setting)
  await setting.nodes.start(setting.nodeId)
  return { failoverMs }
}

async function killAll({ nodes, changed }: Setting): Promise<Times> {
  await Promise.all(nodes.places.map(each => nodes.kill(each.nodeId)))
  await Promise.all(nodes.places.map(each => nodes.start(each.nodeId)))
  const failoverMs = await timed(untilInSync(nodes))
  await changed()
  return { failoverMs }
}

async function freeze(setting: Setting, alsoDropPackets = false): Promise<Times> {
  const { nodes, nodeId } = setting
  await beginBurst(setting)
  const passPackets = alsoDropPackets ? dropPacketsOf(nodes.places.find(each => each.nodeId === nodeId)!) : undefined
  await nodes.pause(nodeId)
  try {
    const failoverMs = await failover(setting)
    await untilApplicationsFlow(setting)
    return { failoverMs }
  } finally {
    passPackets?.()
    await nodes.resume(nodeId)
  }
}

async function electPreferred({ nodes, changed }: Setting): Promise<Times> {
  await moldau(nodes, 'topic elect')
  await changed()
  return {}
}

/** Commands that move replicas. They refuse Apache Kafka, which gets the like as requests: `replicasOf`. */
interface Moves {
  readonly commands: readonly string[]
  readonly replicasOf: (partition: PartitionView) => readonly number[]
}

function moving(name: string, movesOf: (setting: Setting) => Moves): Event {
  const play = async (setting: Setting) => {
    const { commands, replicasOf } = movesOf(setting)
    if (setting.nodes.isKafka) return await moveByRequest(setting, replicasOf).then(() => electPreferred(setting))
    for (const words of commands) await moldau(setting.nodes, words)
    await setting.changed()
    return {}
  }
  return { name, isPlanned: true, play }
}

async function moveByRequest(setting: Setting, replicasOf: Moves['replicasOf']): Promise<void> {
  const isDone = (each: PartitionView) => each.replicas.join() === replicasOf(each).join()
  const changes = (await untilPartitions(setting, 'the partitions', () => true))
    .filter(each => !isDone(each))
    .map(each => ({ ...each, to: replicasOf(each) }))
  const remote = await Remote.connect({ addresses: setting.nodes.places })
  await reassign(remote, changes).finally(() => remote.close())
  await untilPartitions(setting, 'the end of the moves', all => all.every(isDone))
  await untilInSync(setting.nodes)
}

/** Moves the partitions of the orders that the node led at first to the other nodes, with `first` before them. */
function moveOrders(setting: Setting, first: readonly number[]): Moves {
  const { applications, nodeId, nodes } = setting
  const led = [nodeId - 1, nodeId - 1 + nodes.places.length]
  const names = applications.flatMap(({ orders }) => led.map(partition => `${orders}:${partition}`))
  const replicas = [...first, ...othersOf(setting).map(each => each.nodeId)]
  return {
    commands: [`topic move ${names.join(' ')} --to ${replicas.join()} --fewer-replicas ${AT_ONCE}`],
    replicasOf: each => (names.includes(`${each.topic}:${each.partition}`) ? replicas : each.replicas)
  }
}

const drain = ({ nodeId }: Setting): Moves => ({
  commands: [`cluster drain ${nodeId} --replication-factor 2 ${AT_ONCE}`],
  replicasOf: ({ replicas }) => replicas.filter(each => each !== nodeId)
})

const balance = ({ nodeId, nodes: { places } }: Setting): Moves => ({
  commands: [`config delete broker:${nodeId} cordoned.log.dirs`, `cluster balance --replication-factor 3 ${AT_ONCE}`],
  replicasOf: ({ partition }) => places.map((_, index) => places[(partition + index) % places.length]!.nodeId)
})

async function addPartitions(setting: Setting): Promise<Times> {
  for (const application of setting.applications) {
    const countIn = (all: readonly PartitionView[]) => all.filter(each => each.topic === application.quiet).length
    const count = countIn(await untilPartitions(setting, 'the partitions', () => true)) + 1
    await moldau(setting.nodes, `topic alter ${application.quiet} --partitions ${count}`)
    await untilPartitions(setting, 'the added partitions', all => countIn(all) === count)
    application.tell(`new ${count - 1}`)
  }
  await setting.changed()
  return {}
}

const elect: Event = { name: 'elect', isPlanned: true, play: electPreferred }
const killOne = { isPlanned: false, needsFailover: true, play: kill, undoneBy: { ...elect, needsFailover: true } }

const EVENTS: readonly Event[] = [
  { name: 'restart', isPlanned: true, play: restart, undoneBy: elect },
  {
    ...moving('move', setting => moveOrders(setting, [])),
    undoneBy: moving('move', setting => moveOrders(setting, [setting.nodeId]))
  },
  { ...moving('drain', drain), undoneBy: moving('balance', balance) },
  { name: 'add-partitions', isPlanned: true, play: addPartitions },
  { ...killOne, name: 'kill' },
  { ...killOne, name: 'kill-controller', about: 'controller' },
  { name: 'kill-all', isPlanned: false, about: 'all', play: killAll, undoneBy: elect },
  { name: 'freeze', isPlanned: false, play: freeze, undoneBy: elect },
  { name: 'vanish', isPlanned: false, play: setting => freeze(setting, true), undoneBy: elect }
]

/** The events for each name. Several events under one name take turns. */
export const SERIES: ReadonlyMap<string, readonly Event[]> = new Map([
  ...EVENTS.map((each): [string, Event[]] => [each.name, [each]]),
  ['planned', EVENTS.filter(each => each.isPlanned)],
  ['silent', EVENTS.filter(each => each.name === 'freeze' || each.name === 'vanish')]
])
