// Stops a leader cleanly, and measures how long each partition accepts no records, in simulated time. Producers send
// one record after another with acks=all. A client asks every node for Metadata every 10 ms, and the producers continue
// at a new leader at once.
import { type Connection, connect } from '../../../clients/connection.ts'
import { BROKER_PORT } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { type SimClient, SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'

export interface GapStory {
  /** For each partition, the longest time without an acknowledgement after the stop, in milliseconds. */
  readonly gapsMs: readonly number[]
  /** The time that the node needed to stop, in milliseconds. */
  readonly stoppedMs: number
  /** All error codes that producers got. -1 can also mean that no leader was known. -2 means that the connection has
   *  ended. -3 means that the producer has continued at a new leader without waiting for the response. */
  readonly refused: readonly number[]
}

const TOPIC = 'gap'
const ASK_EVERY_MS = 10
const PACE_MS = 5
const LIMIT_MS = 30_000

/** Stops the node that leads all partitions of a topic. `isController` says whether this node is also the
 *  controller. */
export async function measureStopGaps(o: {
  seed: number
  isController: boolean
  partitions?: number
  /** The disk of the stopped node is slower than the other disks by this factor. */
  slowness?: number
  onLine?: (line: string) => void
}): Promise<GapStory> {
  const story = new Story(o.seed, o.partitions ?? 4, o.onLine ?? (() => {}))
  try {
    return await story.tell(o.isController, o.slowness ?? 1)
  } finally {
    story.world.end()
  }
}

class Story {
  readonly world: SimulatedCluster
  readonly #partitions: number
  readonly #client: SimClient
  readonly #onLine: (line: string) => void
  readonly #lastMs: number[]
  readonly #gapsMs: number[]
  readonly #leaders = new Map<number, number>()
  readonly #epochs = new Map<number, number>()
  readonly #refused = new Set<number>()
  #movers = new Set<() => void>()
  #isStopping = false

  constructor(seed: number, partitions: number, onLine: (line: string) => void) {
    this.world = new SimulatedCluster({ seed, brokers: 3, settings: { 'min.insync.replicas': 2 } })
    this.#partitions = partitions
    this.#onLine = onLine
    this.#client = this.world.client('client')
    this.#lastMs = Array(partitions).fill(0)
    this.#gapsMs = Array(partitions).fill(0)
  }

  async tell(isController: boolean, slowness: number): Promise<GapStory> {
    const { world } = this
    await world.start()
    const victim = world.nodes.find(({ broker }) => broker!.services.controller.isActive === isController)!
    await world.until(this.#create(victim), LIMIT_MS)
    for (const { host } of world.nodes) void this.#askAlways(host)
    for (let partition = 0; partition < this.#partitions; partition++) void this.#produceTo(partition)
    await world.run(500)
    victim.disk.slowness = slowness
    await world.run(200)
    const beganMs = world.nowMs
    this.#lastMs.fill(beganMs)
    this.#gapsMs.fill(0)
    this.#refused.clear()
    this.#onLine(`${beganMs} stop ${victim.id}`)
    let stoppedMs = 0
    void victim.stop().then(() => {
      stoppedMs = world.nowMs - beganMs
      this.#onLine(`${world.nowMs} stopped`)
    })
    await world.waitFor(() => stoppedMs > 0, LIMIT_MS)
    await world.run(200)
    for (const [partition, lastMs] of this.#lastMs.entries()) this.#noteGap(partition, world.nowMs - lastMs)
    this.#isStopping = true
    return { gapsMs: this.#gapsMs.map(Math.round), stoppedMs: Math.round(stoppedMs), refused: [...this.#refused] }
  }

  async #create(leader: SimNode): Promise<void> {
    const connection = await connect(leader.host, BROKER_PORT, this.#client)
    const others = this.world.nodes.map(({ id }) => id).filter(id => id !== leader.id)
    const assignments = Array.from({ length: this.#partitions }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds: [leader.id, ...(partitionIndex % 2 === 0 ? others : [...others].reverse())]
    }))
    const topic = { name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments }
    const { topics } = await connection.send(createTopics, 7, { topics: [topic], timeoutMs: 30_000 })
    if (topics[0]?.errorCode !== 0) throw new Error(`not created: ${topics[0]?.errorMessage}`)
    await connection.close()
  }

  async #askAlways(host: string): Promise<void> {
    let connection: Connection | null = null
    while (!this.#isStopping) {
      try {
        connection ??= await connect(host, BROKER_PORT, this.#client)
        const { topics } = await connection.send(metadata, 12, {
          topics: [{ name: TOPIC }],
          allowAutoTopicCreation: false
        })
        for (const { partitionIndex, leaderId, leaderEpoch } of topics[0]?.partitions ?? []) {
          if (leaderId < 0 || leaderEpoch <= (this.#epochs.get(partitionIndex) ?? -1)) continue
          this.#epochs.set(partitionIndex, leaderEpoch)
          this.#leaders.set(partitionIndex, leaderId)
          this.#onLine(
            `${this.world.nowMs} client: ${leaderId} leads ${partitionIndex} in ${leaderEpoch}, says ${host}`
          )
          for (const move of [...this.#movers]) move()
        }
      } catch {
        connection?.destroy()
        connection = null
      }
      await this.#sleep(ASK_EVERY_MS)
    }
  }

  async #produceTo(partition: number): Promise<void> {
    const connections = new Map<number, Promise<Connection>>()
    while (!this.#isStopping) {
      const leader = this.#leaders.get(partition)
      let errorCode = -1
      if (leader !== undefined) {
        const opening = connections.get(leader) ?? connect(`broker-${leader}`, BROKER_PORT, this.#client)
        connections.set(leader, opening)
        errorCode = await this.#unlessMoved(
          opening.then(connection => this.#send(connection, partition)).catch(() => -2)
        )
        if (errorCode === -2) connections.delete(leader)
      }
      if (errorCode === 0) {
        const nowMs = this.world.nowMs
        this.#noteGap(partition, nowMs - this.#lastMs[partition]!)
        this.#lastMs[partition] = nowMs
      } else this.#refused.add(errorCode)
      await this.#sleep(errorCode === 0 ? PACE_MS : 2)
    }
  }

  #noteGap(partition: number, gapMs: number): void {
    this.#gapsMs[partition] = Math.max(this.#gapsMs[partition]!, gapMs)
    if (gapMs > 25) this.#onLine(`${this.world.nowMs} partition ${partition}: silent for ${Math.round(gapMs)} ms`)
  }

  async #send(connection: Connection, index: number): Promise<number> {
    const records = buildBatch({ records: [{ timestamp: 0, key: null, value: Buffer.from('value') }] })
    const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }]
    const { responses } = await connection.send(produce, 9, { acks: -1, timeoutMs: 3000, topicData })
    return responses[0]!.partitionResponses[0]!.errorCode
  }

  #unlessMoved(answer: Promise<number>): Promise<number> {
    return new Promise(resolve => {
      const move = (): void => {
        this.#movers.delete(move)
        resolve(-3)
      }
      this.#movers.add(move)
      void answer.then(code => {
        this.#movers.delete(move)
        resolve(code)
      })
    })
  }

  #sleep(ms: number): Promise<void> {
    return new Promise(resolve => void this.#client.clock.after(ms, resolve))
  }
}
