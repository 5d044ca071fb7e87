// The cluster as kafkajs's consumer gets to see it: no broker leaves, the coordinator never moves, and topics change their
// size only during a join.
import type { Logger, PartitionMetadata } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { pause } from '../../pause.ts'
import { byTopic, flatten } from '../by-topic.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { type Broker, through } from '../cluster/connections.ts'
import { Coordinator } from '../cluster/coordinator.ts'
import { type Exchange, errorOf, type Failure, kafkajs } from '../internals.ts'
import { ignore, isRetriable, type Patience } from '../waiting.ts'
import { Polls, TURN_MS } from './polls.ts'
import { Positions } from './positions.ts'

/** A frozen leader looks like a partition without new records, and nobody announces new partitions. */
const METADATA_MS = 750
/** A join waits for this many turns for the leaders that tell the first positions. */
const START_TURNS = 10

interface Options {
  readonly cluster: Cluster
  readonly groupId: string
  readonly logger: Logger
  readonly patience: Patience
  readonly maxWaitTime: number
}

export class GroupView {
  readonly positions: Positions
  readonly polls: Polls
  hasStopped = false
  readonly #options: Options
  readonly #coordinator: Coordinator
  readonly #nodeIds = new Set<string>()
  /** The number of partitions of each topic in this generation. Empty during a join. */
  readonly #sizes = new Map<string, number>()

  constructor(options: Options) {
    const { cluster, groupId, patience, logger } = options
    this.#options = options
    this.#coordinator = new Coordinator(cluster, { groupId }, patience)
    this.positions = new Positions(cluster, this.#coordinator, groupId, logger)
    this.polls = new Polls(cluster, this.positions)
  }

  asCluster(): Cluster {
    const { cluster, maxWaitTime } = this.#options
    const changed = {
      connect: () => {
        this.#sizes.clear()
        return cluster.connect()
      },
      // kafkajs starts all its loops again when this list changes.
      getNodeIds: () => {
        for (const nodeId of cluster.getNodeIds()) this.#nodeIds.add(nodeId)
        return [...this.#nodeIds]
      },
      refreshMetadataIfNecessary: () => this.#beforeFetch(),
      findTopicPartitionMetadata: (topic: string): PartitionMetadata[] => {
        const size = this.#sizes.get(topic)
        return size === undefined
          ? cluster.partitionsOf(topic)
          : this.polls.sourcesOf(topic).filter(each => each.partitionId < size)
      },
      findBroker: async ({ nodeId }: { nodeId: string }): Promise<Pick<Broker, 'fetch'>> => ({
        fetch: request => this.polls.fetch(nodeId, { ...request, maxWaitTime })
      }),
      findGroupCoordinator: () => this.#coordinator.find().then(() => this.#asCoordinator()),
      // The members of one client share this table, and each would delete the topics of the others when it joins.
      committedOffsets: (group: { groupId: string }) =>
        new Proxy(cluster.committedOffsets(group), { deleteProperty: () => true })
    }
    return new Proxy(cluster, {
      get(_, name) {
        const value = Reflect.get(name in changed ? changed : cluster, name)
        return typeof value === 'function' ? value.bind(cluster) : value
      }
    })
  }

  async #beforeFetch(): Promise<void> {
    const { cluster } = this.#options
    // kafkajs overlooks a stop() that comes while it restarts, and would go on consuming.
    if (this.hasStopped) throw new kafkajs.KafkaJSNonRetriableError('The consumer was stopped while it restarted')
    if (this.#sizes.size === 0) return cluster.refreshMetadataIfNecessary()
    cluster.refreshIfOlder(METADATA_MS).catch(ignore)
    for (const [topic, size] of this.#sizes) {
      const error = cluster.errorOfTopic(topic)
      if (error !== undefined && !isRetriable(error)) throw error
      // With this error kafkajs ends its handlers and joins once. Left to itself, it joins from each loop while they run.
      if (cluster.partitionsOf(topic).length !== size) throw errorOf(ErrorCode.REBALANCE_IN_PROGRESS)
    }
  }

  #asCoordinator(): Partial<Broker> {
    return {
      ...this.#coordinator.methods('heartbeat', 'leaveGroup', 'describeGroups'),
      isConnected: () => true,
      joinGroup: request => this.#join(request),
      syncGroup: request => this.#sync(request),
      offsetCommit: request => this.positions.commit(request),
      offsetFetch: async ({ topics }) => ({ responses: byTopic(await this.positions.read(flatten(topics))) })
    }
  }

  async #join(request: { memberId: string }): Promise<unknown> {
    this.#sizes.clear()
    await this.positions.survey()
    // A repeated join keeps the id that the first was given. Otherwise the group waits for a member that does not exist.
    let { memberId } = request
    const note = (error: Failure): never => {
      memberId = error.memberId ?? memberId
      throw error
    }
    const noting = (exchange: Exchange): Exchange => ({
      ...exchange,
      response: { ...exchange.response, parse: decoded => exchange.response.parse(decoded).catch(note) }
    })
    const joined = await this.#coordinator.ask(broker => through(broker, noting).joinGroup({ ...request, memberId }))
    await this.#options.cluster.refresh().catch(ignore)
    this.polls.forget()
    return joined
  }

  async #sync(request: { memberId: string; generationId: number }): Promise<{ memberAssignment: Buffer }> {
    const { cluster, groupId } = this.#options
    const { positions } = this
    for (const topic of positions.topics.keys()) this.#sizes.set(topic, cluster.partitionsOf(topic).length)
    const response = await this.#coordinator.ask(broker => broker.syncGroup(request))
    positions.member = { groupId, memberId: request.memberId, groupGenerationId: request.generationId }
    const assigned = kafkajs.AssignerProtocol.MemberAssignment.decode(response.memberAssignment)?.assignment ?? {}
    const fromEnd = Object.entries(assigned)
      .filter(([topic]) => positions.topics.get(topic) === false)
      .flatMap(([topic, partitions]) => partitions.map(partition => ({ topic, partition })))
    // Fixed before run() resolves, so that the group gets every record that is sent afterwards.
    for (let turn = 0; turn < START_TURNS && (await positions.read(fromEnd)).length < fromEnd.length; turn++) {
      await pause(TURN_MS)
      await cluster.refresh().catch(ignore)
    }
    return response
  }
}
