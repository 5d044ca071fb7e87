// The clients of one run. On one topic there are plain and idempotent producers, consumers, group members and an
// administrator. Other clients have topics of their own. At the end, further consumers read everything back.

import { partitionFor } from '../../../broker/coordination/placement.ts'
import { SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import type { LeaderEpoch } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { Operations } from '../checkers/operations.ts'
import type { History } from '../checkers/replicas/history.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import type { Tiers } from '../checkers/tiers/tiers.ts'
import type { Transactions } from '../checkers/transactions.ts'
import type { Watch } from '../checkers/watch.ts'
import type { CommitListeners } from '../faults/at-commit.ts'
import { balance } from '../models/admin/balancer.ts'
import { DirectoryMover } from '../models/admin/directory-mover.ts'
import { Operator } from '../models/admin/operator.ts'
import { LEAST_FOR_PAIRS, ReplicaAdder } from '../models/admin/replica-adder.ts'
import { Throttler } from '../models/admin/throttler.ts'
import { VoterChanger, type VoterChangerOptions } from '../models/admin/voter-changer.ts'
import { Auditor } from '../models/auditor.ts'
import { Group } from '../models/group.ts'
import type { GroupId } from '../models/groups/changing-group.ts'
import { IdleClient } from '../models/idle-client.ts'
import { LIBRARIES } from '../models/kafkajs/application.ts'
import type { ClusterControl } from '../models/kafkajs/planned-changes.ts'
import { KEYED_TOPIC, KeyedWriter } from '../models/keyed-writer.ts'
import { Load } from '../models/load.ts'
import { Member } from '../models/member.ts'
import { moveTwice } from '../models/mover.ts'
import { STATE_TOPIC } from '../models/processor.ts'
import { type Nearest, Reader } from '../models/reader.ts'
import { TIMED_TOPIC, TimedWriter } from '../models/timed-writer.ts'
import { Writer } from '../models/writer.ts'
import type { Protocol } from '../raw-producer.ts'
import { Courier, type Room } from '../world/courier.ts'
import { BROKER_PORT, RACKS } from '../world/layout.ts'
import { EPOCH_MS } from '../world/process.ts'
import type { Dice } from '../world/random.ts'
import type { Statistics } from '../world/statistics.ts'
import type { SimulatedCluster } from '../world/world.ts'
import { ArchiveWorkload, tieringFrom } from './archive-workload.ts'
import { GroupWorkload } from './group-workload.ts'
import { KafkajsWorkload } from './kafkajs-workload.ts'
import { QueueWorkload } from './queue-workload.ts'
import { type ClientKind, offsetsPartitionsFor, SKEW_MS } from './run-settings.ts'
import { SCHEMAS_TOPIC, SchemaWorkload } from './schema-workload.ts'
import { TransactionWorkload } from './transaction-workload.ts'

export const TOPIC = 'events'
/** The number of input partitions for transactional programs. Each of these partitions has its own program. */
const INPUTS = 3
/** Topics whose replicas the checkers do not compare, because compaction and retention change their logs. */
export const UNWATCHED: ReadonlySet<string> = new Set([
  TIMED_TOPIC,
  KEYED_TOPIC,
  STATE_TOPIC,
  SHARE_GROUP_STATE,
  SCHEMAS_TOPIC
])
const GROUP_IDS: Partial<Record<ClientKind, GroupId[]>> = { consumer: ['consumers', 'migrating'], streams: ['streams'] }
const CREATE_VERSION = 6
const WRITERS = [
  { isIdempotent: true, inFlight: 1 },
  { isIdempotent: true, inFlight: 5 },
  { isIdempotent: false, inFlight: 1 }
]
const MEMBERS = 3
/** The further away a client is, the more often one of its requests crosses the end of its connection. */
const KAFKAJS_DISTANCES_MS = [0, 3, 15, 30]

interface Model {
  run(): Promise<void>
  stop(): void
}

/** A client that stops together with the producers, and may run final checks. */
interface Verifier extends Model {
  verify?(): Promise<void>
}

export interface WorkloadOptions {
  readonly world: SimulatedCluster
  readonly watch: Watch
  readonly history: History
  /** Null in a run without an object store. */
  readonly tiers: Tiers | null
  readonly untilMs: number
  /** The pauses between busy phases are multiplied by this number. */
  readonly rest: number
  /** The value of min.insync.replicas for the topic. */
  readonly copies: number
  readonly clients: readonly ClientKind[]
}

export class Workload {
  readonly group = new Group('workers')
  readonly operations = new Operations()
  readonly writers: Writer[] = []
  readonly members: Member[] = []
  /** Null in a run without transactional clients. */
  transactions: Transactions | null = null
  /** Null in a run without a share group. */
  queue: QueueWorkload | null = null
  readonly #reads = { followerReads: 0 }
  /** What the clients have counted. */
  readonly counts: Partial<Statistics>[] = [this.#reads]
  readonly commits: CommitListeners[] = []
  /** Null in a run whose voters do not change. */
  voterChanger: VoterChanger | null = null
  /** Null in a run without kafkajs. */
  kafkajs: KafkajsWorkload | null = null
  readonly load: Load
  readonly hosts: string[] = []
  readonly #world: SimulatedCluster
  readonly #watch: Watch
  readonly #history: History
  readonly #tiers: Tiers | null
  /** The settings that make a topic tiered; none in a run without an object store. */
  readonly #tiering: Record<string, string>
  readonly #untilMs: number
  readonly #rest: number
  readonly #copies: number
  readonly #clients: readonly ClientKind[]
  readonly #dice: Dice
  readonly #onlookers: Model[] = []
  /** For each partition, the consumer that belongs to no group. */
  readonly #readers = new Map<string, Reader>()
  readonly #writing: Promise<void>[] = []
  readonly #running: Promise<void>[] = []
  readonly #verifiers: Verifier[] = []
  #operator: Operator | null = null
  #replicaAdder: ReplicaAdder | null = null
  #operating: Promise<unknown> = Promise.resolve()
  #names = 0

  constructor({ world, watch, history, tiers, untilMs, rest, copies, clients }: WorkloadOptions) {
    this.#tiers = tiers
    this.#tiering = tiers === null ? {} : tieringFrom(world.dice.of('tiering'))
    this.#world = world
    this.#watch = watch
    this.#history = history
    this.#untilMs = untilMs
    this.#rest = rest
    this.#copies = copies
    this.#clients = clients
    this.#dice = world.dice.of('workload')
    this.load = new Load(this.#dice.of('load'), untilMs, rest)
  }

  get ledgers(): Ledger[] {
    return Array.from({ length: this.#world.layout.partitions }, (_, index) => this.#watch.ledger(`${TOPIC}-${index}`))
  }

  async createTopic(): Promise<void> {
    const courier = this.#courier('admin')
    const { layout } = this.#world
    const configs = [
      ...(layout.usesDefaults ? [] : [{ name: 'min.insync.replicas', value: String(this.#copies) }]),
      { name: 'segment.ms', value: String(this.#dice.pick([20_000, 60_000, 600_000]) / (this.#tiers ? 10 : 1)) },
      ...Object.entries(this.#tiering).map(([name, value]) => ({ name, value }))
    ]
    const replicationFactor = layout.usesDefaults ? -1 : layout.replicationFactor
    const topic = { name: TOPIC, numPartitions: layout.partitions, replicationFactor, configs }
    for (;;) {
      const request = { topics: [topic], timeoutMs: 10_000 }
      const answer = await courier.askAny(createTopics, CREATE_VERSION, request, 12_000)
      const errorCode = answer.kind === 'answered' ? answer.response.topics[0]?.errorCode : -1
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return
      await pause(courier.room.clock, 200)
    }
  }

  /** Starts the clients. `onFailed` is called with a violation, or with a bug in a model client. */
  begin(transactionVersion: Protocol, onFailed: (error: unknown) => void): void {
    if (this.#clients.includes('basic')) this.#beginBasic(onFailed)
    if (this.#clients.includes('transactions')) this.#beginTransactions(transactionVersion, onFailed)
    if (this.#clients.includes('share')) this.#beginQueue(onFailed)
    if (this.#clients.includes('schemas')) this.#beginSchemas(onFailed)
    this.#beginGroups(onFailed)
    if (this.#tiers !== null) this.#beginArchives(this.#tiers, transactionVersion, onFailed)
  }

  #beginArchives(tiers: Tiers, protocol: Protocol, onFailed: (error: unknown) => void): void {
    const { replicationFactor } = this.#world.layout
    const parts = { tiers, dice: this.#dice.of('archives'), newCourier: (name: string) => this.#courier(name) }
    this.#runVerifier(
      new ArchiveWorkload({ ...parts, replicationFactor, protocol, rest: this.#rest, onFailed }),
      onFailed
    )
  }

  /** Starts the administrators that change the cluster. */
  beginChanges(
    faults: Pick<VoterChangerOptions, 'isDiskDamaged' | 'restart'>,
    onFailed: (error: unknown) => void
  ): void {
    const world = this.#world
    const { features } = world.layout
    if (features.includes('throttles')) this.#runVerifier(new Throttler(this.#courier('throttler'), TOPIC), onFailed)
    if (features.includes('directories')) {
      const { directories } = world.node(1).plan
      this.#runVerifier(new DirectoryMover(this.#courier('directory-mover'), directories, this.#rest), onFailed)
    }
    if (!features.includes('voters')) return
    const { voters } = this.#watch
    const couriers = [this.#courier('voter-changer'), this.#courier('voter-changer')] as const
    const candidates = world.layout.candidates.map(id => world.node(id))
    this.voterChanger = new VoterChanger({ ...faults, couriers, voters, candidates, rest: this.#rest })
    this.counts.push(this.voterChanger.counts)
    this.#runVerifier(this.voterChanger, onFailed)
  }

  beginKafkajs(cluster: ClusterControl, onFailed: (error: unknown) => void): void {
    const library = LIBRARIES.find(each => this.#clients.includes(each))
    if (library === undefined) return
    const courier = this.#courier('kafkajs')
    const { brokers, network } = this.#world
    const own = this.hosts.at(-1)!
    const ms = this.#dice.of('distance').pick(KAFKAJS_DISTANCES_MS)
    for (const { host } of brokers) {
      network.delay(own, host, ms)
      network.delay(host, own, ms)
    }
    this.kafkajs = new KafkajsWorkload({
      library,
      courier,
      dice: this.#dice.of('kafkajs'),
      cluster,
      replicationFactor: this.#world.layout.replicationFactor,
      rest: this.#rest,
      isCoordinator: (groupId, nodeId) => this.#isCoordinator(groupId, nodeId),
      onFailed
    })
    this.counts.push(...this.kafkajs.counts)
    this.#runVerifier(this.kafkajs, onFailed)
  }

  #nearest(): Nearest | undefined {
    if (!this.#world.layout.features.includes('racks')) return undefined
    return { rackId: this.#dice.pick(RACKS), replicaId: null, counts: this.#reads }
  }

  #beginBasic(onFailed: (error: unknown) => void): void {
    const { ledgers, group, load } = this
    for (const [index, kind] of WRITERS.entries()) {
      const name = `writer-${index}`
      const courier = this.#courier(name)
      const writer = new Writer({ name, courier, history: this.#history, load, topic: TOPIC, ledgers, ...kind })
      this.writers.push(writer)
      this.#writing.push(writer.run().catch(onFailed))
    }
    for (const [partition, ledger] of ledgers.entries()) {
      const reader = this.#reader(`reader-${partition}`, ledger, partition)
      this.#readers.set(ledger.name, reader)
      this.#onlookers.push(reader)
      this.#run(reader, onFailed)
    }
    const isCoordinator = (nodeId: number): boolean => this.#isCoordinator(group.groupId, nodeId)
    const courier = this.#courier('auditor')
    const auditor = new Auditor({
      courier,
      group,
      load: new Load(this.#dice.of('load'), this.#untilMs, this.#rest),
      topic: TOPIC,
      partitions: ledgers.length,
      isCoordinator
    })
    this.#onlookers.push(auditor)
    this.#run(auditor, onFailed)
    for (let index = 0; index < MEMBERS; index++) {
      const name = `member-${index}`
      const member = new Member({ name, courier: this.#courier(name), group, topic: TOPIC, ledgers, isCoordinator })
      this.members.push(member)
      this.#run(member, onFailed)
    }
    this.#beginVerifiers(onFailed)
    if (!this.#world.layout.grows) this.beginOperator(onFailed)
  }

  #beginTransactions(level: Protocol, onFailed: (error: unknown) => void): void {
    const clients = new TransactionWorkload({
      watch: this.#watch,
      dice: this.#dice.of('transactions'),
      inputs: this.ledgers.slice(0, INPUTS),
      level,
      rest: this.#rest,
      newCourier: name => this.#courier(name),
      onFailed
    })
    this.transactions = clients.transactions
    this.commits.push(clients.transactions.onCommit)
    this.#runVerifier(clients, onFailed)
  }

  #beginGroups(onFailed: (error: unknown) => void): void {
    const groupIds = this.#clients.flatMap(kind => GROUP_IDS[kind] ?? [])
    if (groupIds.length === 0) return
    const groups = new GroupWorkload({
      groupIds,
      dice: this.#dice.of('groups'),
      newCourier: name => this.#courier(name),
      isCoordinator: (groupId, nodeId) => this.#isCoordinator(groupId, nodeId),
      onFailed
    })
    this.counts.push(groups.counts)
    this.commits.push(groups.onCommit)
    this.#runVerifier(groups, onFailed)
  }

  #beginQueue(onFailed: (error: unknown) => void): void {
    const hasJumped = (ms: number): boolean => this.#world.nodes.some(node => node.hadWrongClockSince(ms - EPOCH_MS))
    const queue = new QueueWorkload({
      dice: this.#dice.of('queue'),
      tiers: this.#tiers,
      rest: this.#rest,
      newCourier: name => this.#courier(name),
      skewSince: ms => (hasJumped(ms) ? Number.POSITIVE_INFINITY : 2 * SKEW_MS),
      onFailed
    })
    this.queue = queue
    this.counts.push(queue.counts, queue.watch.counts)
    this.commits.push(queue.onCommit)
    this.#runVerifier(queue, onFailed)
  }

  #beginSchemas(onFailed: (error: unknown) => void): void {
    const parts = { world: this.#world, courier: this.#courier('schemas'), dice: this.#dice.of('schemas') }
    const schemas = new SchemaWorkload({ ...parts, rest: this.#rest, onFailed })
    this.counts.push(schemas.counts)
    this.#runVerifier(schemas, onFailed)
  }

  #isCoordinator(groupId: string, nodeId: number): boolean {
    const partition = partitionFor(groupId, offsetsPartitionsFor(this.#clients))
    return this.#leaderEpochOf(`__consumer_offsets-${partition}`, nodeId) !== null
  }

  /** Returns the newest leader epoch of a partition if the node is its leader, and otherwise null. */
  #leaderEpochOf(partition: string, nodeId: number): LeaderEpoch | null {
    const { leaders, newestEpoch } = this.#watch.ledger(partition)
    return leaders.get(newestEpoch)?.nodeId === nodeId ? newestEpoch : null
  }

  #beginVerifiers(onFailed: (error: unknown) => void): void {
    const load = (): Load => new Load(this.#dice.of('load'), this.#untilMs, this.#rest)
    const idle = new IdleClient(this.#courier('idle').room)
    this.#onlookers.push(idle)
    this.#run(idle, onFailed)
    this.#runVerifier(new TimedWriter(this.#courier('timed'), load()), onFailed)
    this.#runVerifier(new KeyedWriter(this.#courier('keyed'), load(), this.#history), onFailed)
  }

  #runVerifier(verifier: Verifier, onFailed: (error: unknown) => void): void {
    this.#verifiers.push(verifier)
    this.#writing.push(verifier.run().catch(onFailed))
  }

  /** Its reassignments choose a replication factor, so a growing cluster gets them only when it has grown. */
  beginOperator(onFailed: (error: unknown) => void): void {
    if (!this.#clients.includes('basic')) return
    const courier = this.#courier('operator')
    const { operations } = this
    const { partitions, replicationFactor, usesDefaults } = this.#world.layout
    // By default, two replicas accept records with one in sync, and a lost disk would lose them.
    const fewestReplicas = usesDefaults ? replicationFactor : 2
    // A large cluster gets more operations.
    const of = { topic: TOPIC, partitions, replicationFactor, rest: (this.#rest * INPUTS) / partitions }
    this.#operator = new Operator({ courier, operations, fewestReplicas, ...of })
    this.#operating = this.#operator.run().catch(onFailed)
    if (this.#world.brokers.length < LEAST_FOR_PAIRS) return
    this.#replicaAdder = new ReplicaAdder(this.#courier('replica-adder'), this.#rest, usesDefaults)
    this.#operating = Promise.all([this.#operating, this.#replicaAdder.run().catch(onFailed)])
  }

  /** For each partition, the time since which every consumer fetch has failed. */
  get failingReadsSinceMs(): Map<string, number> {
    const since = new Map<string, number>()
    for (const [partition, { failingSinceMs }] of this.#readers) {
      if (failingSinceMs !== null) since.set(partition, failingSinceMs)
    }
    return since
  }

  get operatorActs(): number {
    return this.#operator?.acts ?? 0
  }

  /** Stops the administrators. Resolves when every partition has the replicas that it should have. */
  stopOperator(): Promise<unknown> {
    this.#replicaAdder?.stop()
    this.#operator?.stop()
    return this.#operating
  }

  /** Resolves when every producer has finished its batches. */
  async stopWriters(): Promise<void> {
    for (const each of [...this.writers, ...this.#verifiers]) each.stop()
    await Promise.all(this.#writing)
  }

  balance(): Promise<void> {
    return balance(this.#courier('balancer'))
  }

  get isGroupDone(): boolean {
    return this.ledgers.every((ledger, partition) => {
      return ledger.end === 0 || this.group.positionOf(partition).atLeast >= ledger.end
    })
  }

  /** Seeks the group back to a random batch in each partition. Called after all producers have stopped. */
  async moveGroup(): Promise<void> {
    const { group, ledgers } = this
    if (ledgers.every(({ end }) => end === 0)) return
    const choose = (): number[] => ledgers.map(({ rows }) => (rows.length === 0 ? 0 : this.#dice.pick(rows).base))
    await moveTwice({ courier: this.#courier('mover'), group, topic: TOPIC, choose })
  }

  async stopConsumers(): Promise<void> {
    for (const each of [...this.#onlookers, ...this.members]) each.stop()
    await Promise.all(this.#running)
  }

  /** Called after `stopWriters`. */
  async verify(): Promise<void> {
    await Promise.all(this.#verifiers.map(each => each.verify?.()))
  }

  #reader(name: string, ledger: Ledger, partition: number): Reader {
    return new Reader({ name, courier: this.#courier(name), topic: TOPIC, ledger, partition, nearest: this.#nearest() })
  }

  /** Reads all partitions from the beginning. Returns the offset up to which each partition was read. */
  async readBack(): Promise<Map<string, number>> {
    const readTo = new Map<string, number>()
    const read = this.ledgers.map(async (ledger, partition) => {
      const reader = this.#reader(`last-reader-${partition}`, ledger, partition)
      await reader.run(ledger.end)
      readTo.set(ledger.name, reader.position)
    })
    await Promise.all(read)
    return readTo
  }

  #run(model: Model, onFailed: (error: unknown) => void): void {
    this.#running.push(model.run().catch(onFailed))
  }

  #courier(name: string): Courier {
    return new Courier(this.newRoom(name), name)
  }

  newRoom(name: string): Room {
    const host = `${name}-${this.#names++}`
    this.hosts.push(host)
    const client = this.#world.client(host)
    const bootstrap = new Map(this.#world.brokers.map(({ id, host }) => [id, { host, port: BROKER_PORT }]))
    const { clock, random, network } = client
    return { clock, random, network, bootstrap, tiering: this.#tiering }
  }
}
