// An application with `moldau/kafkajs` and `moldau/queue` works on three nodes, of which one freezes and later continues.
// Brokers and clients have their default timeouts.
import { ignore } from '../../../clients/cluster/waiting.ts'
import type * as Library from '../../../clients/kafkajs/types.ts'
import { reassign, requestElections } from '../../../clients/operations/requests/reassignments.ts'
import type * as Queues from '../../../clients/queue/index.ts'
import { requestsOf } from '../../../clients/simulate/models/admin/balancer.ts'
import { createOwnTopic } from '../../../clients/simulate/models/delivery.ts'
import { Courier } from '../../../clients/simulate/world/courier.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { ACCEPTS_DEAD_LETTERS } from '../../../protocol/dead-letters.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { writeShareGroupState } from '../../../protocol/messages/write-share-group-state.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import { pause } from '../../../storage/files/pause.ts'
import { loaderOf } from '../applications/process/plain-machine.ts'
import { type Awaited, atNextRequest } from './next-request.ts'

const ORDERS = 'orders'
const INVOICES = 'invoices'
const JOBS = 'jobs'
const DEAD_LETTERS = 'dlq.jobs'
const PARTITIONS = [0, 1, 2]
const PAUSE_MS_MAX = 600
/** Longer than a broker's session, so that no work can be waiting for the node's return. */
const FROZEN_MS = 9000
const LIMIT_MS = 60_000
const SETTINGS = {
  'default.replication.factor': 3,
  'min.insync.replicas': 2,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0
}

/** The topics with one partition. Its leader has a role. */
const ROLE_TOPICS = [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE, DEAD_LETTERS]

interface Role {
  readonly isController?: boolean
  readonly leads: readonly string[]
  /** The node freezes with this request in its socket, and reads it when it continues. */
  readonly at: Awaited
}

const MARKER = { api: writeTxnMarkers, from: 'markers' }
const VERIFICATION = { api: addPartitionsToTxn, from: 'verification' }

/** The frozen node also leads one partition of each other topic. */
export const ROLES = {
  'a partition leader': { leads: [], at: MARKER },
  'the controller': { isController: true, leads: [], at: MARKER },
  'the group coordinator': { leads: [CONSUMER_OFFSETS], at: { api: offsetCommit, from: 'kafkajs' } },
  'the transaction coordinator': { leads: [TRANSACTION_STATE], at: VERIFICATION },
  'the share coordinator': { leads: [SHARE_GROUP_STATE], at: { api: writeShareGroupState, from: 'share-state' } },
  'the leader of the dead letters': { leads: [DEAD_LETTERS], at: { api: produce, from: 'dead-letters' } },
  'the controller and every coordinator': { isController: true, leads: ROLE_TOPICS, at: VERIFICATION }
} satisfies Record<string, Role>

export const WORK = ['sends', 'transactions', 'consumer groups', 'jobs', 'dead letters'] as const
type Work = (typeof WORK)[number]

export interface Outcome {
  /** The longest time from a call of the application to its effect. Infinite if an effect is missing. */
  readonly delaysMs: Record<Work, number>
  /** The records that the consumer group has handled more than once. */
  readonly repeated: readonly string[]
}

/** One kind of work. Each piece has a unique name, which is the value of its record. */
class Pieces {
  readonly #world: SimulatedCluster
  readonly #beganMs = new Map<string, number>()
  longestMs = 0

  constructor(world: SimulatedCluster) {
    this.#world = world
  }

  get isDone(): boolean {
    return this.#beganMs.size === 0
  }

  begin(name: string): void {
    this.#beganMs.set(name, this.#world.nowMs)
  }

  /** Returns false for a piece that has ended before. */
  end(name: string): boolean {
    const { nowMs } = this.#world
    this.longestMs = Math.max(this.longestMs, nowMs - (this.#beganMs.get(name) ?? nowMs))
    return this.#beganMs.delete(name)
  }
}

class Application {
  readonly work: Record<Work, Pieces>
  readonly repeated: string[] = []
  isEnding = false
  readonly #host: ReturnType<SimulatedCluster['client']>
  readonly #kafka: Library.Kafka
  readonly #queue: Queues.Queue
  #count = 0

  constructor(world: SimulatedCluster) {
    this.work = Object.fromEntries(WORK.map(name => [name, new Pieces(world)])) as Record<Work, Pieces>
    this.#host = world.client('application')
    const load = loaderOf(this.#host)
    const { Kafka, logLevel } = load('moldau/kafkajs') as typeof Library
    const { queue } = load('moldau/queue') as typeof Queues
    const brokers = world.bootstrap.map(({ host, port }) => `${host}:${port}`)
    this.#kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
    this.#queue = queue(JOBS, { group: JOBS, brokers, concurrency: 100, deadLetters: DEAD_LETTERS, onWarning() {} })
  }

  async start(): Promise<void> {
    await this.#consume(ORDERS, [ORDERS, INVOICES], value => {
      if (!this.work['consumer groups'].end(value)) this.repeated.push(value)
    })
    await this.#consume(DEAD_LETTERS, [DEAD_LETTERS], value => this.work['dead letters'].end(value))
    void this.#queue.run(async job => {
      // The response is lost if the frozen node leads the job's partition.
      await job.reject('the address is unknown').catch(ignore)
      this.work.jobs.end(String(job.value))
    })
    void this.#keepSending(ORDERS, ['consumer groups'])
    void this.#keepSending(JOBS, ['jobs', 'dead letters'])
    for (const partitions of [[0], [1], [2], PARTITIONS]) void this.#keepCommitting(partitions)
  }

  async #consume(groupId: string, topics: string[], handle: (value: string) => void): Promise<void> {
    const consumer = this.#kafka.consumer({ groupId })
    await consumer.subscribe({ topics, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => handle(String(message.value)) })
  }

  /** No send waits for another, so that the other nodes keep getting work. The records cause the work in `effects`. */
  async #keepSending(topic: string, effects: readonly Work[]): Promise<void> {
    const producer = this.#kafka.producer()
    await producer.connect()
    while (!this.isEnding) {
      const messages = this.#messagesFor(PARTITIONS)
      for (const effect of effects) for (const { value } of messages) this.work[effect].begin(value)
      void this.#timed('sends', producer.send({ topic, messages }))
      await this.#pause()
    }
  }

  async #keepCommitting(partitions: readonly number[]): Promise<void> {
    const producer = this.#kafka.producer({ transactionalId: `${INVOICES}-${partitions}` })
    await producer.connect()
    while (!this.isEnding) {
      const messages = this.#messagesFor(partitions)
      const transaction = await this.#timed('transactions', producer.transaction())
      await this.#timed('transactions', transaction.send({ topic: INVOICES, messages }))
      for (const { value } of messages) this.work['consumer groups'].begin(value)
      await this.#timed('transactions', transaction.commit())
      await this.#pause()
    }
  }

  #messagesFor(partitions: readonly number[]): { partition: number; value: string }[] {
    return partitions.map(partition => ({ partition, value: `record ${this.#count++}` }))
  }

  async #timed<T>(kind: Work, call: Promise<T>): Promise<T> {
    const name = `call ${this.#count++}`
    this.work[kind].begin(name)
    const result = await call
    this.work[kind].end(name)
    return result
  }

  #pause(): Promise<void> {
    return pause(this.#host.clock, this.#host.random.below(PAUSE_MS_MAX))
  }
}

async function lead(courier: Courier, topic: string, nodes: readonly SimNode[]): Promise<void> {
  await reassign(requestsOf(courier), [{ topic, partition: 0, to: nodes.map(node => node.id) }])
  await requestElections(requestsOf(courier), 'preferred', [{ topic, partition: 0 }])
}

/** Returns the node that has the role, and none of the others. */
async function prepare(world: SimulatedCluster, application: Application, role: Role): Promise<SimNode> {
  const bootstrap = new Map(world.bootstrap.map((address, index) => [index + 1, address]))
  const host = world.client('admin')
  const courier = new Courier({ ...host, bootstrap }, 'admin')
  for (const topic of [ORDERS, INVOICES, JOBS]) await createOwnTopic(courier, topic, {}, PARTITIONS.length)
  await createOwnTopic(courier, DEAD_LETTERS, { [ACCEPTS_DEAD_LETTERS]: 'true' })
  await application.start()
  while (application.work['dead letters'].longestMs === 0) await pause(host.clock, PAUSE_MS_MAX)
  const node = world.nodes.find(each => each.services?.controller.isActive === (role.isController ?? false))!
  const others = world.nodes.filter(each => each !== node)
  for (const topic of ROLE_TOPICS) {
    await lead(courier, topic, role.leads.includes(topic) ? [node, ...others] : [...others, node])
  }
  return node
}

export async function frozenNode(role: keyof typeof ROLES, seed: number): Promise<Outcome> {
  const world = new SimulatedCluster({ seed, brokers: 3, settings: SETTINGS })
  try {
    await world.start()
    const application = new Application(world)
    const all = Object.values(application.work)
    const node = await world.until(prepare(world, application, ROLES[role]), LIMIT_MS)
    await world.run(world.dice.between(6000, 7000))
    for (const pieces of all) pieces.longestMs = 0
    const freeze = atNextRequest(node, ROLES[role].at, () => node.pause())
    await world.until(freeze, LIMIT_MS)
    await world.run(FROZEN_MS)
    node.resume()
    await world.run(2000)
    application.isEnding = true
    await world.waitFor(() => all.every(pieces => pieces.isDone), LIMIT_MS)
    const delayOf = ({ isDone, longestMs }: Pieces): number => (isDone ? Math.round(longestMs) : Infinity)
    const delaysMs = Object.fromEntries(WORK.map(name => [name, delayOf(application.work[name])]))
    return { delaysMs: delaysMs as Record<Work, number>, repeated: application.repeated }
  } finally {
    world.end()
  }
}
