// Scenes in which one node or link is half broken for good, or all nodes are slow. The brokers have their default
// time-outs. A client that always knows the newest leader writes to every partition, and the checkers of replicas watch.
import { History } from '../../../clients/simulate/checkers/replicas/history.ts'
import { Watch } from '../../../clients/simulate/checkers/watch.ts'
import { WatchedNode } from '../../../clients/simulate/checkers/watched-node.ts'
import { lackOf } from '../../../clients/simulate/checkers/whole.ts'
import { overload } from '../../../clients/simulate/faults/overload.ts'
import { createOwnTopic } from '../../../clients/simulate/models/delivery.ts'
import { Courier, type Room } from '../../../clients/simulate/world/courier.ts'
import { BROKER_PORT, CONTROLLER_PORT } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Partition } from '../../../replication/metadata/partition.ts'
import { pause } from '../../../storage/files/pause.ts'

export const TOPIC = 'orders'
const SEND_EVERY_MS = 100
const SEND_TIMEOUT_MS = 30_000
const LIMIT_MS = 60_000
const FOR_GOOD_MS = 1e9

export interface StageOptions {
  readonly seed: number
  readonly brokers?: number
  readonly settings?: Readonly<Record<string, string | number>>
}

interface Ack {
  readonly index: number
  readonly sentMs: number
  readonly ackedMs: number
}

/** The longest part of a period that has none of these ascending times. */
export function longestGapMs(times: readonly number[], fromMs: number, uptoMs: number): number {
  const all = [fromMs, ...times.filter(ms => ms > fromMs), uptoMs]
  return Math.round(Math.max(...all.slice(1).map((ms, at) => ms - all[at]!)))
}

export class Stage {
  readonly world: SimulatedCluster
  readonly #watch: Watch
  readonly room: Room
  readonly #acks: Ack[] = []

  /** Returns a cluster that has been at work for some seconds. */
  static async open(options: StageOptions): Promise<Stage> {
    const stage = new Stage(options)
    const { world } = stage
    await world.start()
    await world.until(stage.createTopic(TOPIC), LIMIT_MS)
    for (const index of world.nodes.keys()) void stage.#write(index)
    await world.run(world.dice.between(2000, 3000))
    return stage
  }

  private constructor({ seed, brokers = 3, settings = {} }: StageOptions) {
    const copies = Math.min(2, brokers)
    const usual = { 'default.replication.factor': Math.min(3, brokers), 'min.insync.replicas': copies }
    // The checkers read the whole journal after each sync.
    const journal = { 'moldau.log.journal.bytes': 24 * 1024 }
    const world = new SimulatedCluster({ seed, brokers, settings: { ...usual, ...journal, ...settings } })
    const nodeIds = world.nodes.map(each => each.id)
    const watched = world.nodes.map(each => new WatchedNode(each))
    const bootstrap = new Map(world.nodes.map(({ id, host }) => [id, { host, port: BROKER_PORT }]))
    this.world = world
    this.room = { ...world.client('client'), bootstrap }
    this.#watch = new Watch({ nodeIds, history: new History(), topics: new Set(), unwatched: new Set(), copies })
    world.afterEach = () => {
      for (const { id } of world.active.splice(0)) if (watched[id - 1]!.isThere) this.#watch.look(watched[id - 1]!)
    }
  }

  createTopic(name: string): Promise<void> {
    return createOwnTopic(new Courier(this.room, 'admin'), name, {}, this.world.nodes.length)
  }

  get controller(): SimNode {
    return this.world.nodes.find(each => each.services?.controller.isActive) as SimNode
  }

  /** The nodes that are not the controller. */
  get followers(): SimNode[] {
    return this.world.nodes.filter(each => each !== this.controller)
  }

  othersThan(node: SimNode): SimNode[] {
    return this.world.nodes.filter(each => each !== node)
  }

  /** According to the newest metadata of any node, or to one node. */
  partitions(node?: SimNode): readonly Partition[] {
    const known = (node ? [node] : this.world.nodes).flatMap(({ services }) => (services ? [services.metadata] : []))
    return known.sort((a, b) => b.endOffset - a.endOffset)[0]?.image.topicsByName.get(TOPIC)?.partitions ?? []
  }

  /** Changes with every election, of a partition or of the quorum, and with every change of an in-sync set. */
  get epochs(): string {
    const quorum = this.world.nodes.map(each => each.services?.controller.metadataLog.quorum.epoch)
    return `quorum ${quorum}, partitions ${this.partitions().map(each => each.partitionEpoch)}`
  }

  /** The controller's verdicts so far, as in "2 disk-hangs". */
  get verdicts(): string[] {
    return this.world.lines
      .filter(each => each.msg === 'broker-degraded')
      .map(({ fields }) => `${fields.brokerId} ${fields.cause}`)
  }

  brokerEpochOf(brokerId: number): number {
    return this.controller.services?.metadata.image.brokers.get(brokerId)?.brokerEpoch ?? -1
  }

  get isWhole(): boolean {
    return lackOf(this.world.nodes, []) === null
  }

  /** The longest time since `fromMs` in which some partition has acknowledged nothing. */
  longestGapMs(fromMs: number): number {
    const timesOf = (index: number) => this.#acks.filter(each => each.index === index).map(each => each.ackedMs)
    return Math.max(...this.partitions().map((_, index) => longestGapMs(timesOf(index), fromMs, this.world.nowMs)))
  }

  /** Of the acknowledged records that were sent since `fromMs`. */
  longestSendMs(fromMs: number): number {
    return Math.round(
      Math.max(...this.#acks.filter(each => each.sentMs >= fromMs).map(each => each.ackedMs - each.sentMs))
    )
  }

  /** Has one send at a time at each leader, and does not wait for a former leader. */
  async #write(index: number): Promise<void> {
    const { clock } = this.room
    const courier = new Courier(this.room, `writer-${index}`)
    const pending = new Set<number>()
    const send = async (leader: number): Promise<void> => {
      const sentMs = this.world.nowMs
      const records = buildBatch({ records: [{ timestamp: clock.nowMs(), key: null, value: Buffer.from('order') }] })
      const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }]
      pending.add(leader)
      const answer = await courier.ask(
        leader,
        produce,
        9,
        { acks: -1, timeoutMs: SEND_TIMEOUT_MS, topicData },
        SEND_TIMEOUT_MS
      )
      pending.delete(leader)
      const told = answer.kind === 'answered' ? answer.response.responses[0]?.partitionResponses[0] : undefined
      if (told?.errorCode === ErrorCode.NONE) this.#acks.push({ index, sentMs, ackedMs: this.world.nowMs })
    }
    for (;;) {
      const leader = this.partitions()[index]?.leader ?? -1
      if (leader >= 0 && !pending.has(leader)) void send(leader)
      await pause(clock, SEND_EVERY_MS)
    }
  }

  block(from: SimNode, to: readonly SimNode[], ports: readonly number[], isBlocked = true): void {
    for (const { host } of to) for (const port of ports) this.world.network.setBlocked(from.host, host, port, isBlocked)
  }

  delay(one: SimNode, others: readonly SimNode[], ms: number): void {
    for (const { host } of others) {
      this.world.network.delay(one.host, host, ms)
      this.world.network.delay(host, one.host, ms)
    }
  }

  /** From now on, the node runs for `runMs` after each pause, as on a starved processor. */
  starve(node: SimNode, pauseMs: number, runMs: number): void {
    const { agenda, dice } = this.world
    const suspend = (): void => {
      node.pause()
      agenda.after(dice.between(pauseMs * 500, pauseMs * 1500), () => {
        node.resume()
        agenda.after(runMs * 1000, suspend)
      })
    }
    suspend()
  }
}

type Break = (stage: Stage, node: SimNode, other: SimNode) => void

/** What can be wrong with one node, or with its link to another. */
export const BREAKS = {
  'its disk hangs': (_, node) => node.disk.stall(FOR_GOOD_MS),
  'its syncs take 200 ms': (_, node) => {
    node.disk.syncDelayMs = 200
  },
  'its process is frozen': (_, node) => node.pause(),
  'its machine vanishes': (_, node) => node.powerOff(),
  'no broker reaches its port': (stage, node) => {
    for (const from of stage.othersThan(node)) stage.block(from, [node], [BROKER_PORT])
  },
  'no node reaches any of its ports': (stage, node) => {
    for (const from of stage.othersThan(node)) stage.block(from, [node], [BROKER_PORT, CONTROLLER_PORT])
  },
  'one broker cannot reach its port': (stage, node, other) => stage.block(other, [node], [BROKER_PORT]),
  'it reaches no other node': (stage, node) =>
    stage.block(node, stage.othersThan(node), [BROKER_PORT, CONTROLLER_PORT]),
  'it reaches no controller': (stage, node) => stage.block(node, stage.othersThan(node), [CONTROLLER_PORT]),
  'its data does not reach one node': ({ world }, node, other) => world.network.cut(node.host, other.host),
  'no data of other nodes reaches it': (stage, node) => {
    for (const from of stage.othersThan(node)) stage.world.network.cut(from.host, node.host)
  },
  'it is cut from one node': ({ world }, node, other) => {
    world.network.cut(node.host, other.host)
    world.network.cut(other.host, node.host)
  },
  'its links are slow': (stage, node) => stage.delay(node, stage.othersThan(node), 150),
  'its link to one node is slow': (stage, node, other) => stage.delay(node, [other], 150),
  'its process is starved': (stage, node) => stage.starve(node, 600, 20)
} satisfies Record<string, Break>

/** Whether the broken node, or the other end of its link, is the controller. */
export const ROLES = ['the controller', 'a node, towards the controller', 'a node, towards a third'] as const

export interface Outcome {
  readonly longestGapMs: number
  /** Of the sends from 15 s after the fault on. */
  readonly longestLateSendMs: number
  /** Whether any leader or in-sync set has changed after these 15 s. */
  readonly isSteady: boolean
  readonly verdicts: readonly string[]
}

export const keepsPromise = ({ longestGapMs, longestLateSendMs, isSteady }: Outcome): boolean =>
  longestGapMs <= 3000 && longestLateSendMs <= 50 && isSteady

export async function halfBroken(
  name: keyof typeof BREAKS,
  role: (typeof ROLES)[number],
  options: StageOptions
): Promise<Outcome> {
  return await onStage(options, async stage => {
    const { world, controller, followers } = stage
    const node = role === 'the controller' ? controller : followers[options.seed % 2]!
    const other = role === 'a node, towards the controller' ? controller : followers[1 - (options.seed % 2)]!
    const fromMs = world.nowMs
    BREAKS[name](stage, node, other)
    await world.run(15_000)
    const leadersOf = (): string =>
      stage
        .partitions()
        .map(each => each.partitionEpoch)
        .join()
    const settled = leadersOf()
    await world.run(20_000)
    const names = new Map([
      [node.id, 'it'],
      [other.id, 'the other']
    ])
    return {
      longestGapMs: stage.longestGapMs(fromMs),
      longestLateSendMs: stage.longestSendMs(fromMs + 15_000),
      isSteady: leadersOf() === settled,
      verdicts: stage.verdicts.map(each => each.replace(/^\d+/, id => names.get(Number(id)) ?? 'a third'))
    }
  })
}

const everywhere = (act: (stage: Stage, node: SimNode) => void) => (stage: Stage) => {
  for (const node of stage.world.nodes) act(stage, node)
}

/** What can be wrong with all nodes at once. */
export const SLOWDOWNS = {
  'all syncs take 200 ms': everywhere((_, { disk }) => Object.assign(disk, { syncDelayMs: 200 })),
  'all syncs take 4 s': everywhere((_, { disk }) => Object.assign(disk, { syncDelayMs: 4000 })),
  'all disks are a hundred times slower': everywhere((_, { disk }) => Object.assign(disk, { slowness: 100 })),
  'all disks hang for 20 s': everywhere((_, { disk }) => disk.stall(20_000)),
  'all links are slow': everywhere((stage, node) => stage.delay(node, stage.othersThan(node), 300)),
  'all processes are starved': everywhere((stage, node) => stage.starve(node, 600, 20)),
  'a hot partition saturates its leader': ({ world }) => overload(world, world.dice, TOPIC)
} satisfies Record<string, (stage: Stage) => void>

/** Returns what has changed while all nodes were slow, and after that had ended. Meanwhile a client changes the metadata. */
export async function allSlow(name: keyof typeof SLOWDOWNS, options: StageOptions): Promise<string[]> {
  return await onStage(options, async stage => {
    const { world, epochs } = stage
    SLOWDOWNS[name](stage)
    await world.run(3000)
    stage.controller.services?.controller.allocateProducerIds(1, stage.brokerEpochOf(1)).catch(() => {})
    await world.run(world.dice.between(25_000, 27_000))
    for (const { disk } of world.nodes) disk.heal()
    world.network.healAll()
    await world.run(10_000)
    const isolations = world.lines.map(each => each.msg).filter(msg => msg === 'isolated')
    return [...stage.verdicts, ...isolations, ...(stage.epochs === epochs ? [] : [`${epochs} became ${stage.epochs}`])]
  })
}

/** A node is frozen for 8 s, four times, each as soon as it is back in sync. Returns the seconds that each return took,
 *  rounded down to a multiple of five. */
export async function comesAndGoes(options: StageOptions): Promise<number[]> {
  return await onStage(options, async stage => {
    const { world, followers } = stage
    const node = followers[0]!
    const seconds: number[] = []
    for (let round = 0; round < 4; round++) {
      node.pause()
      await world.run(8000)
      node.resume()
      const fromMs = world.nowMs
      await world.waitFor(() => stage.isWhole, LIMIT_MS)
      seconds.push(Math.floor((world.nowMs - fromMs) / 5000) * 5)
    }
    return seconds
  })
}

export const AS_IT_SHOULD = { isController: false, knowsLeaders: true, isFenced: false, returns: true }

/** The controller's disk hangs for 20 s, and a topic is created meanwhile. */
export async function controllerWithHungDisk(options: StageOptions): Promise<typeof AS_IT_SHOULD> {
  return await onStage(options, async stage => {
    const { world, controller: node } = stage
    node.disk.stall(20_000)
    await world.run(3000)
    const leadersOf = (partitions: readonly Partition[]) => partitions.map(each => each.leader)
    const leaders = leadersOf(stage.partitions(node))
    const knowsLeaders = !leaders.includes(node.id) && `${leaders}` === `${leadersOf(stage.partitions())}`
    await world.until(stage.createTopic('later'), LIMIT_MS)
    await world.run(8000)
    const isFenced = stage.controller.services?.metadata.image.brokers.get(node.id)?.fenced ?? true
    const isController = stage.controller === node
    return { isController, knowsLeaders, isFenced, returns: await world.waitFor(() => stage.isWhole, LIMIT_MS) }
  })
}

/** A disk hangs while its broker opens a log for a change of the metadata. Returns how many partitions it leads 3 s later. */
export async function hungDuringCreation(options: StageOptions): Promise<number> {
  return await onStage(options, async stage => {
    const node = stage.followers[0]!
    const { catalog, metadata, partitions } = node.services!
    // A new log needs no disk until its first record, unlike one that is opened or truncated.
    catalog.ofMetadata.getOrCreate = () => new Promise(() => {})
    void stage.createTopic('later')
    await stage.world.waitFor(() => metadata.image.topicsByName.has('later'), LIMIT_MS)
    node.disk.stall(FOR_GOOD_MS)
    await stage.world.run(3000)
    return [...partitions.all()].filter(each => each.isLeader).length
  })
}

/** For a minute, each controller has so much to do after its election that it pauses for 3 s. Returns by how much the
 *  quorum's epoch has risen. */
export async function electionsInOverload(options: StageOptions): Promise<number> {
  return await onStage(options, async stage => {
    const epochOf = () =>
      Math.max(...stage.world.nodes.map(each => each.services?.controller.metadataLog.quorum.epoch ?? 0))
    const before = epochOf()
    const { agenda, nodes } = stage.world
    const work = (node: SimNode): void => {
      agenda.after(100_000, () => node.pause())
      agenda.after(3_100_000, () => node.resume())
    }
    for (const node of nodes) node.services?.controller.onActivation(() => work(node))
    work(stage.controller)
    await stage.world.run(60_000)
    return epochOf() - before
  })
}

export async function onStage<T>(options: StageOptions, play: (stage: Stage) => Promise<T>): Promise<T> {
  const stage = await Stage.open(options)
  try {
    return await play(stage)
  } finally {
    stage.world.end()
  }
}
