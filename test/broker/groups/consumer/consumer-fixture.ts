// Test members of the consumer group `g`, for both the consumer protocol and the classic protocol.
import { Refusal } from '../../../../broker/groups/assigned/context.ts'
import type { TopicPartitions } from '../../../../broker/groups/assigned/group.ts'
import { ConsumerGroup } from '../../../../broker/groups/consumer/group.ts'
import {
  type ConsumerRequest,
  type ConsumerResponse,
  consumerHeartbeat
} from '../../../../broker/groups/consumer/heartbeat.ts'
import type { CommitRequest } from '../../../../broker/groups/state/offset-requests.ts'
import {
  decodeAssignment,
  encodeAssignment,
  encodeSubscription
} from '../../../../protocol/cluster/consumer-protocol.ts'
import { TestCoordinator } from '../world.ts'

export const CLIENT = { clientId: 'client', clientHost: '/127.0.0.1', apiVersion: 1 }

/** A coordinator with the topic `t` of four partitions. Assignments and classic rebalances are not delayed. */
export class Scene extends TestCoordinator {
  readonly topicId = this.surroundings.setTopic('t', 4)
  readonly log = this.logs[0]!

  static async open(settings: Record<string, string | number> = {}): Promise<Scene> {
    const scene = new Scene()
    scene.surroundings.configure({ 'group.consumer.assignment.interval.ms': 0, ...settings })
    scene.settings.initialRebalanceDelayMs = 0
    await scene.start()
    return scene
  }

  /** The type and the state of the group. */
  get listed(): string {
    const { groups } = this.coordinator.listGroups({ statesFilter: [], typesFilter: [] })
    return groups.map(each => `${each.groupType} ${each.groupState}`).join()
  }

  get reasons(): string {
    return this.lines.map(({ data }) => data.reason).join('\n')
  }

  async done<T>(result: T | Promise<T>): Promise<T> {
    await this.clock.settle()
    return result
  }

  async joined(memberId: string, fields: Partial<ConsumerRequest> = {}): Promise<Consumer> {
    const member = new Consumer(this, memberId, fields)
    await member.beat()
    return member
  }

  /** Lets the members send heartbeats until they have reached their target assignments. */
  async converge(...members: { beat(): Promise<unknown> }[]): Promise<void> {
    for (let round = 0; round < 3; round++) for (const member of members) await member.beat()
  }

  commitRequest(memberId: string, epoch: number, partitionIndex: number, committedOffset = 1): CommitRequest {
    const partitions = [{ partitionIndex, committedOffset, committedLeaderEpoch: -1, committedMetadata: '' }]
    const topics = [{ name: 't', topicId: this.topicId, partitions }]
    return {
      groupId: 'g',
      memberId,
      generationIdOrMemberEpoch: epoch,
      groupInstanceId: null,
      retentionTimeMs: -1,
      topics
    }
  }

  async commit(memberId: string, epoch: number, partition: number, apiVersion = 9): Promise<number> {
    const request = this.commitRequest(memberId, epoch, partition)
    return (await this.done(this.coordinator.commitOffsets(request, apiVersion))).errorCode
  }

  async seek(offset: number): Promise<number> {
    const request = { ...this.commitRequest('', -1, 0, offset), removeMembers: true }
    return (await this.done(this.coordinator.commitOffsets(request, 9))).errorCode
  }

  async offsets(): Promise<number[]> {
    const { response } = await this.coordinator.fetchOffsets({ groupId: 'g', topics: null, requireStable: false })
    return response?.flatMap(topic => topic.partitions.map(each => each.committedOffset)) ?? []
  }
}

export class Consumer {
  readonly memberId: string
  isKafkajs = false
  epoch = 0
  owned: TopicPartitions[] = []
  last: ConsumerResponse = {}
  readonly #scene: Scene
  readonly #fields: Partial<ConsumerRequest>

  /** `fields` are sent in every heartbeat. */
  constructor(scene: Scene, memberId: string, fields: Partial<ConsumerRequest> = {}) {
    this.#scene = scene
    this.memberId = memberId
    this.#fields = fields
  }

  get partitions(): number[] {
    return this.owned.flatMap(each => each.partitions)
  }

  /** Sends a heartbeat, and does not act on the response. */
  async send(fields: Partial<ConsumerRequest> = {}): Promise<ConsumerResponse> {
    const { coordinator, surroundings } = this.#scene
    const joins = this.epoch === 0
    const request: ConsumerRequest = {
      groupId: 'g',
      memberId: this.memberId,
      memberEpoch: this.epoch,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: joins ? 20_000 : -1,
      subscribedTopicNames: joins ? ['t'] : null,
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: this.owned,
      ...this.#fields,
      ...fields
    }
    const resolve = async (regex: string) => ({
      topics: [...surroundings.topics.byName.keys()].filter(name => name.match(`^(${regex})$`)),
      version: 0
    })
    return coordinator.ask(ConsumerGroup, 'g', joins, (group, context) =>
      consumerHeartbeat(group, context, request, { ...CLIENT, isKafkajs: this.isKafkajs }, resolve)
    )
  }

  /** Sends a heartbeat and acts on the response. Returns its error code. */
  async beat(fields: Partial<ConsumerRequest> = {}): Promise<number> {
    return this.take(await this.#scene.done(this.send(fields)))
  }

  take(response: ConsumerResponse): number {
    this.last = response
    if (response instanceof Refusal) return response.errorCode
    this.epoch = response.memberEpoch as number
    this.owned = (response.assignment?.topicPartitions as TopicPartitions[] | undefined) ?? this.owned
    return 0
  }

  rejoin(): Promise<number> {
    this.epoch = 0
    this.owned = []
    return this.beat()
  }
}

/** A cooperative member. As the leader of a classic group, it assigns all partitions to itself. */
export class ClassicConsumer {
  memberId = ''
  generationId = -1
  partitions: number[] = []
  groupInstanceId: string | null = null
  userData: Buffer | null = null
  /** A protocol that this member prefers to the one that it joins with. */
  preferred: string | null = null
  readonly #scene: Scene

  constructor(scene: Scene) {
    this.#scene = scene
  }

  /** Sends JoinGroup and SyncGroup. Returns the first error code. */
  async join(protocol = 'sticky'): Promise<number> {
    const scene = this.#scene
    const metadata = encodeSubscription(1, {
      topics: ['t'],
      ownedPartitions: [{ topic: 't', partitions: this.partitions }]
    })
    const timeouts = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 20_000 }
    const request = {
      ...this.#identity(),
      ...timeouts,
      protocolType: 'consumer',
      protocols: [this.preferred ?? [], protocol].flat().map(name => ({ name, metadata })),
      reason: null
    }
    const joined = await scene.done(scene.coordinator.joinGroup(request, CLIENT))
    if (joined.errorCode !== 0) return joined.errorCode
    this.memberId = joined.memberId
    this.generationId = joined.generationId
    const assignment = encodeAssignment(1, {
      assignedPartitions: [{ topic: 't', partitions: [0, 1, 2, 3] }],
      userData: this.userData
    })
    const assignments = joined.leader === this.memberId ? [{ memberId: this.memberId, assignment }] : []
    const synced = await scene.done(
      scene.coordinator.syncGroup({ ...this.#identity(), protocolType: null, protocolName: null, assignments })
    )
    if (synced.errorCode !== 0) return synced.errorCode
    this.partitions = decodeAssignment(synced.assignment).assignment.assignedPartitions.flatMap(each => each.partitions)
    return 0
  }

  async heartbeat(): Promise<number> {
    return (await this.#scene.done(this.#scene.coordinator.heartbeat(this.#identity()))).errorCode
  }

  async beat(): Promise<void> {
    if ((await this.heartbeat()) !== 0) await this.join()
  }

  #identity() {
    const { memberId, generationId, groupInstanceId } = this
    return { groupId: 'g', memberId, generationId, groupInstanceId }
  }
}

/** Sends one heartbeat of each member in the same turn of the event loop. */
export async function beatTogether(scene: Scene, members: readonly Consumer[]): Promise<void> {
  await scene.done(Promise.all(members.map(async member => member.take(await member.send()))))
}
