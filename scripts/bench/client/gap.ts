// Measures how long partitions accept no records after a fault of their leader. Each partition has a loop (a lane) that
// sends one record after another with acks=all. The client asks for Metadata every 10 ms, and the lanes continue at the
// new leaders. To measure a consumer group, a single lane sends commits instead of records. The result is the longest
// time between two responses after the fault.

import { pause } from '../../../clients/cluster/pause.ts'
import type { Connection } from '../../../clients/connection.ts'
import { connect } from '../../../clients/connection.ts'
import type { Place } from '../../../clients/launch/processes/watch.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Nodes } from '../workload.ts'
import { untilDone } from './preparation.ts'

const ASK_EVERY_MS = 10
const PACE_MS = 5
const RESPONSE_TIMEOUT_MS = 300
const REQUEST_TIMEOUT_MS = 5000

export interface GapOptions {
  readonly nodes: Nodes
  readonly topic: string
  /** The wanted leader of each partition, indexed by partition number. */
  readonly leaders: readonly number[]
  readonly group: string | null
  /** Injects the fault. Resolves once the fault has taken effect. */
  readonly strike: () => Promise<void>
}

/** Returns the longest time without a response in milliseconds, for each partition or for the group. */
export async function gapsOf({ nodes, topic, leaders, group, strike }: GapOptions): Promise<number[]> {
  const client = new GapClient(nodes, topic)
  const silences = group === null ? leaders.map((_, partition) => new Silence(partition)) : [new Silence(-1)]
  const lanes = silences.map(silence =>
    group === null ? client.produceLane(silence) : client.commitLane(silence, group)
  )
  client.ask()
  try {
    await untilDone('responses before the fault', async () => silences.every(each => each.answers > 20) || null, 30_000)
    await pause(300)
    for (const each of silences) each.begin()
    await strike()
    // Waits until every lane gets responses again. Then waits a little longer, because there may be a second gap.
    await untilDone('responses after the fault', async () => silences.every(each => each.isBack) || null, 90_000)
    await pause(500)
    return silences.map(each => each.longestMs)
  } finally {
    client.stop()
    await Promise.all(lanes)
  }
}

class Silence {
  readonly partition: number
  answers = 0
  longestMs = 0
  #lastMs = 0

  constructor(partition: number) {
    this.partition = partition
  }

  begin(): void {
    this.#lastMs = performance.now()
    this.longestMs = 0
  }

  answered(): void {
    const now = performance.now()
    this.answers++
    this.longestMs = Math.max(this.longestMs, now - this.#lastMs)
    this.#lastMs = now
  }

  /** True if a response has arrived within the last 200 ms. */
  get isBack(): boolean {
    return performance.now() - this.#lastMs < 200
  }
}

class GapClient {
  readonly #nodes: Nodes
  readonly #topic: string
  readonly #connections = new Map<string, Promise<Connection>>()
  readonly #leaders = new Map<number, number>()
  readonly #epochs = new Map<number, number>()
  #coordinator: number | null = null
  #isStopping = false
  readonly #movers = new Set<() => void>()
  #group: string | null = null

  constructor(nodes: Nodes, topic: string) {
    this.#nodes = nodes
    this.#topic = topic
  }

  /** Starts polling every node for Metadata. Each node has a separate connection, so an unresponsive node does not
   *  delay the requests to the other nodes. */
  ask(): void {
    for (const place of this.#nodes.places) void this.#askAlways(place)
  }

  stop(): void {
    this.#isStopping = true
    this.#moved()
    for (const connection of this.#connections.values()) connection.then(each => each.destroy()).catch(() => {})
  }

  async produceLane(silence: Silence): Promise<void> {
    const { partition } = silence
    while (!this.#isStopping) {
      const leader = this.#leaders.get(partition)
      const isAnswered = leader !== undefined && (await this.#untilMoved(this.#produce(leader, partition)))
      if (isAnswered) silence.answered()
      await pause(isAnswered ? PACE_MS : 2)
    }
  }

  async commitLane(silence: Silence, group: string): Promise<void> {
    this.#group = group
    while (!this.#isStopping) {
      const isAnswered = this.#coordinator !== null && (await this.#untilMoved(this.#commit(this.#coordinator, group)))
      if (isAnswered) silence.answered()
      await pause(isAnswered ? PACE_MS : 2)
    }
  }

  async #produce(nodeId: number, index: number): Promise<boolean> {
    const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.alloc(100) }] })
    const connection = await this.#open(this.#place(nodeId), `lane ${index}`)
    const answer = await connection.send(produce, 9, {
      acks: -1,
      timeoutMs: REQUEST_TIMEOUT_MS,
      topicData: [{ name: this.#topic, partitionData: [{ index, records }] }]
    })
    return answer.responses[0]?.partitionResponses[0]?.errorCode === 0
  }

  async #commit(nodeId: number, groupId: string): Promise<boolean> {
    const connection = await this.#open(this.#place(nodeId), 'commit')
    const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: null }]
    const answer = await connection.send(offsetCommit, 8, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: this.#topic, partitions }]
    })
    return answer.topics[0]?.partitions[0]?.errorCode === 0
  }

  /** Waits for the request. Resolves to false if the request fails, or as soon as Metadata names another leader. */
  async #untilMoved(work: Promise<boolean>): Promise<boolean> {
    let mover: () => void = () => {}
    const moved = new Promise<boolean>(resolve => {
      mover = () => resolve(false)
    })
    this.#movers.add(mover)
    const answer = await Promise.race([work, moved]).catch(() => false)
    this.#movers.delete(mover)
    return answer
  }

  #moved(): void {
    for (const mover of [...this.#movers]) mover()
  }

  async #askAlways(place: Place): Promise<void> {
    while (!this.#isStopping) {
      const startedMs = performance.now()
      await Promise.race([this.#askOne(place), pause(RESPONSE_TIMEOUT_MS)]).catch(() => {})
      await pause(Math.max(1, ASK_EVERY_MS - (performance.now() - startedMs)))
    }
  }

  async #askOne(place: Place): Promise<void> {
    const connection = await this.#open(place, 'metadata')
    if (this.#group !== null) {
      const found = await connection.send(findCoordinator, 3, { key: this.#group, keyType: 0 })
      if (found.errorCode === 0 && found.nodeId !== this.#coordinator) {
        this.#coordinator = found.nodeId
        this.#moved()
      }
      return
    }
    const { topics } = await connection.send(metadata, 12, {
      topics: [{ name: this.#topic }],
      allowAutoTopicCreation: false
    })
    for (const { partitionIndex, leaderId, leaderEpoch } of topics[0]?.partitions ?? []) {
      if (leaderId < 0 || leaderEpoch <= (this.#epochs.get(partitionIndex) ?? -1)) continue
      this.#epochs.set(partitionIndex, leaderEpoch)
      this.#leaders.set(partitionIndex, leaderId)
      this.#moved()
    }
  }

  #place(nodeId: number): Place {
    return this.#nodes.places.find(each => each.nodeId === nodeId) as Place
  }

  #open(place: Place, user: string): Promise<Connection> {
    const key = `${place.nodeId} ${user}`
    const known = this.#connections.get(key)
    if (known !== undefined) return known
    const opening = connect(place.host, place.port, { clientId: 'bench' })
    this.#connections.set(key, opening)
    const forget = (): void => {
      if (this.#connections.get(key) === opening) this.#connections.delete(key)
    }
    opening.then(connection => connection.closed.then(forget)).catch(forget)
    return opening
  }
}

/** Creates a topic with the given leader for each partition, and a replica on each node. */
export async function makeTopic(nodes: Nodes, topic: string, leaders: readonly number[]): Promise<void> {
  const ids = nodes.places.map(each => each.nodeId)
  const assignments = leaders.map((leader, partitionIndex) => ({
    partitionIndex,
    brokerIds: [leader, ...ids.filter(id => id !== leader)]
  }))
  // The request may go to any broker, because a broker forwards it to the controller.
  const place = nodes.places[0]!
  const connection = await connect(place.host, place.port)
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  const made = await connection.send(createTopics, 7, {
    topics: [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments, configs }],
    timeoutMs: 30_000
  })
  connection.destroy()
  if (made.topics[0]?.errorCode !== 0) throw new Error(`could not create the topic: ${made.topics[0]?.errorMessage}`)
}

/** Deletes the topic, so that it does not slow down the next measurement. */
export async function dropTopic(nodes: Nodes, name: string): Promise<void> {
  const place = nodes.places[0]!
  const connection = await connect(place.host, place.port)
  await connection.send(deleteTopics, 5, { topicNames: [name], timeoutMs: 30_000 })
  connection.destroy()
}

/** The broker that coordinates the group. */
export async function coordinatorOf(nodes: Nodes, group: string): Promise<number> {
  for (;;) {
    for (const place of nodes.places) {
      const connection = await connect(place.host, place.port)
      const found = await connection.send(findCoordinator, 3, { key: group, keyType: 0 })
      connection.destroy()
      if (found.errorCode === 0) return found.nodeId
      await pause(100)
    }
  }
}
