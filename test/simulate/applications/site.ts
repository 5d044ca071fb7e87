// The cluster of a plan: its outages, and what its brokers know. Checks read that directly, without a client.
// A broker loads this at its first login, which would take real time and so differ between runs.
import 'jose'
import type { Partition } from '../../../broker/partitions/partition/partition.ts'
import { committedBatchesOf, fetchCommitted } from '../../../clients/simulate/models/committed-reader.ts'
import { Courier } from '../../../clients/simulate/world/courier.ts'
import { BROKER_PORT, CONTROLLER_PORT, hostOf, layoutOf } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { Aim } from './aim.ts'
import type { Period } from './checks/faults.ts'
import { keyOf, Ledger, type Place } from './checks/ledger.ts'
import { Broken, type PromiseName } from './checks/promises.ts'
import { JOBS, type Outage, type Plan, TOPICS, UNREPLICATED_TOPIC } from './plan/plan.ts'
import { EXPIRY_CHECK_MS } from './plan/times.ts'
import { nameOf, Sizes } from './process/values.ts'

/** The listener that requires a token. */
export const LOGIN_PORT = 9094
/** After a fault, calls may still fail for this long. */
export const RECOVERY_MS = 12_000
const UNSIGNED_TOKENS =
  'org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler'

function settingsOf({ brokers, partitions, settings }: Plan): Plan['settings'] {
  return {
    'default.replication.factor': brokers,
    'min.insync.replicas': Math.min(2, brokers),
    'num.partitions': partitions,
    'offsets.topic.num.partitions': 2,
    'offsets.topic.replication.factor': brokers,
    'transaction.state.log.num.partitions': 1,
    'transaction.state.log.replication.factor': brokers,
    'transaction.state.log.min.isr': Math.min(2, brokers),
    'share.coordinator.state.topic.num.partitions': 1,
    'share.coordinator.state.topic.replication.factor': brokers,
    'share.coordinator.state.topic.min.isr': Math.min(2, brokers),
    'auto.create.topics.enable': false,
    'offsets.retention.check.interval.ms': EXPIRY_CHECK_MS,
    'log.retention.check.interval.ms': EXPIRY_CHECK_MS,
    'producer.id.expiration.check.interval.ms': EXPIRY_CHECK_MS,
    'transaction.remove.expired.transaction.cleanup.interval.ms': EXPIRY_CHECK_MS,
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': EXPIRY_CHECK_MS,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'listener.name.login.oauthbearer.sasl.server.callback.handler.class': UNSIGNED_TOKENS,
    'moldau.log.level': 'info',
    ...settings
  }
}

const isSilent = (kind: Outage): boolean => !kind.startsWith('kill') && !kind.startsWith('restart')

export interface RunOptions {
  readonly trace?: ((line: string) => void) | undefined
  /** A copy of the build with a planted bug, from which the processes load their programs. */
  readonly tree?: string | undefined
}

export class Site {
  readonly plan: Plan
  readonly tree: string | undefined
  readonly world: SimulatedCluster
  readonly ledger = new Ledger(this)
  readonly aim = new Aim(this)
  readonly sizes: Sizes
  readonly courier: Courier
  /** The outages, each with its recovery. */
  readonly faults: Period[] = []
  /** The size of the logs that services read, and the number of processes, at the last tick. */
  storedBytes = 0
  processCount = 0
  /** The first one. */
  broken: Broken | null = null
  /** Gets a line for each step, call and log entry. */
  readonly trace: (line: string) => void
  outage: { readonly kind: Outage; readonly sinceMs: number } | null = null
  /** In the last phase of a run, handlers and callbacks are quick and throw nothing. */
  isEnding = false
  /** True once an administrator has changed offsets or replaced a topic. */
  hasChangedOffsets = false
  /** The last time at which all nodes lost power. */
  blackoutMs = Number.NEGATIVE_INFINITY
  /** The last times at which the cluster was faulty or being changed, and at which a node left requests without a response. */
  #troubledMs = Number.NEGATIVE_INFINITY
  #hungMs = Number.NEGATIVE_INFINITY
  #changes = 0
  #changedMs = Number.NEGATIVE_INFINITY
  #isolated: SimNode | undefined
  /** By partition, for one event of the simulation. */
  #leaders = { count: -1, byKey: new Map<string, Partition | undefined>() }
  readonly #logBytes = new Map<string, number>()

  constructor(plan: Plan, { trace, tree }: RunOptions) {
    this.plan = plan
    this.tree = tree
    this.sizes = new Sizes(plan)
    const layout = layoutOf({ brokers: plan.brokers }, plan.seed)
    const ports = Object.entries({ PLAINTEXT: BROKER_PORT, LOGIN: LOGIN_PORT, CONTROLLER: CONTROLLER_PORT })
    const nodes = layout.nodes.map(node => {
      const listeners = ports.map(([name, port]) => `${name}://${hostOf(node.id)}:${port}`).join()
      return { ...node, settings: { listeners } }
    })
    this.world = new SimulatedCluster({ seed: plan.seed, layout: { ...layout, nodes }, settings: settingsOf(plan) })
    const bootstrap = new Map(this.world.bootstrap.map((address, index) => [index + 1, address]))
    this.courier = new Courier({ ...this.world.client('auditor'), bootstrap }, 'auditor')
    this.trace = line => trace?.(`${(this.nowMs / 1000).toFixed(3)} ${line}`)
  }

  get nowMs(): number {
    return this.world.nowMs
  }

  get hasWorkarounds(): boolean {
    return this.plan.settings['moldau.kafkajs.workarounds.enable'] !== false
  }

  get keepsDeletedTopics(): boolean {
    return this.plan.settings['moldau.deleted.topics.retention.ms'] === undefined
  }

  fail(promise: PromiseName, message: string): void {
    this.broken ??= new Broken(promise, message)
  }

  after(ms: number, run: () => void): void {
    this.world.agenda.after(ms * 1000, run)
  }

  wait(ms: number): Promise<void> {
    return new Promise(resolve => this.after(ms, resolve))
  }

  isCalmSince(sinceMs: number): boolean {
    return this.outage === null && this.#changes === 0 && this.#troubledMs + RECOVERY_MS < sinceMs
  }

  /** Whether a topic was missing, or being changed, since that time. No retry need outlast that. */
  hasChangedSince(sinceMs: number): boolean {
    return this.#changes > 0 || this.#changedMs + RECOVERY_MS >= sinceMs
  }

  hasHungSince(sinceMs: number): boolean {
    return (this.outage !== null && isSilent(this.outage.kind)) || this.#hungMs >= sinceMs
  }

  /** True if the cluster can serve clients, also while the others have replaced one node. */
  get isServing(): boolean {
    if (this.outage === null) return this.#changes === 0
    return this.plan.brokers > 1 && this.outage.kind.endsWith('one') && this.nowMs > this.outage.sinceMs + RECOVERY_MS
  }

  get refusesAll(): boolean {
    return !this.hasHungSince(this.nowMs) && this.world.nodes.every(each => each.process === null)
  }

  /** Calls may fail during such a change, as during an outage. */
  async change(work: () => Promise<void>): Promise<void> {
    this.#changes++
    await work()
    this.#changes--
    this.#changedMs = this.nowMs
    this.#troubledMs = this.nowMs
  }

  /** Resolves when the nodes are back. Does nothing during another outage. */
  async interrupt(kind: Outage, first: number, ms: number): Promise<void> {
    if (this.outage !== null) return
    this.outage = { kind, sinceMs: this.nowMs }
    const period = { fromMs: this.nowMs, toMs: Number.POSITIVE_INFINITY }
    this.faults.push(period)
    const { nodes } = this.world
    const count = kind.endsWith('one') ? 1 : kind.endsWith('all') ? nodes.length : Math.ceil(nodes.length / 2)
    const struck = Array.from({ length: count }, (_, index) => nodes[(first - 1 + index) % nodes.length]!)
    if (kind.startsWith('power-off') && count === nodes.length) this.blackoutMs = this.nowMs
    this.#isolated = kind === 'isolate-one' && nodes.length > 1 ? struck[0] : undefined
    await Promise.all(struck.map(node => this.#interruptNode(node, kind, ms)))
    period.toMs = this.nowMs + RECOVERY_MS
    this.#isolated = undefined
    this.outage = null
    this.#troubledMs = this.nowMs
    if (isSilent(kind)) this.#hungMs = this.nowMs
  }

  async #interruptNode(node: SimNode, kind: Outage, ms: number): Promise<void> {
    const { nodes, network } = this.world
    const lost = kind === 'isolate-one' ? nodes.filter(each => each !== node) : []
    const links = lost.flatMap(({ host }) => [network.link(node.host, host), network.link(host, node.host)])
    for (const each of links) each.cut()
    if (kind.startsWith('hang')) node.pause()
    else if (kind.startsWith('kill')) node.kill()
    else if (kind.startsWith('power-off')) node.powerOff()
    else if (kind.startsWith('restart')) await node.stop()
    await this.wait(ms)
    for (const each of links) each.heal()
    if (node.process === null) await node.start()
    else node.resume()
  }

  get #services() {
    return this.world.nodes.flatMap(node => (node.status === 'up' && node.services ? [node.services] : []))
  }

  /** 0 for an unknown topic, and while no node runs. */
  sizeOf(topic: string): number {
    return Math.max(
      0,
      ...this.#services.map(each => each.metadata.image.topicsByName.get(topic)?.partitions.length ?? 0)
    )
  }

  placesOf(topic: string): Place[] {
    return Array.from({ length: this.sizeOf(topic) }, (_, partition) => ({ topic, partition }))
  }

  leaderOf(place: Place): Partition | undefined {
    const { count } = this.world.agenda
    const key = keyOf(place)
    if (this.#leaders.count !== count) this.#leaders = { count, byKey: new Map() }
    if (!this.#leaders.byKey.has(key)) this.#leaders.byKey.set(key, this.#findLeader(place))
    return this.#leaders.byKey.get(key)
  }

  /** Known also while a replaced leader still takes itself for the leader. */
  logStartOf(place: Place): number {
    const leader = this.leaderOf(place)
    return Math.max(0, ...(leader ? [leader] : this.#leadersOf(place)).map(each => each.logStartOffset))
  }

  #leadersOf({ topic, partition }: Place): Partition[] {
    return this.#services.flatMap(each => each.partitions.locate(topic, null, partition).partition ?? [])
  }

  #findLeader(place: Place): Partition | undefined {
    const { topic } = place
    const leaders = this.#leadersOf(place)
    // An isolated node does not learn that the others report its partitions without a leader.
    const isFenced =
      this.plan.hasSingleReplicas && topic === UNREPLICATED_TOPIC && leaders[0]?.leaderId === this.#isolated?.id
    return leaders.length === 1 && !isFenced ? leaders[0] : undefined
  }

  /** A partition without a leader keeps its last size. */
  measureLogs(): void {
    for (const place of [...TOPICS, JOBS].flatMap(topic => this.placesOf(topic))) {
      const bytes = this.leaderOf(place)?.log.sizeInBytes
      if (bytes === undefined) continue
      this.storedBytes += bytes - (this.#logBytes.get(keyOf(place)) ?? 0)
      this.#logBytes.set(keyOf(place), bytes)
    }
  }

  /** Undefined unless exactly one node coordinates the group. */
  coordinatorOf(groupId: string) {
    const coordinators = this.#services.map(each => each.groups).filter(each => each.isCoordinatorOf(groupId))
    return coordinators.length === 1 ? coordinators[0] : undefined
  }

  /** The groups and transactional ids that the brokers still have. */
  async leftovers(): Promise<string[]> {
    const left = this.#services.flatMap(each => each.groups.listGroups({ statesFilter: [], typesFilter: [] }).groups)
    const names = left.filter(each => each.groupType !== 'share').map(each => `the group ${each.groupId}`)
    for (const each of this.#services)
      await each.transactions.list('all', id => names.push(`the transactional id ${id}`))
    return names
  }

  /** The committed values by offset. */
  async read(place: Place): Promise<Map<number, string>> {
    const values = new Map<number, string>()
    for (let position = 0; ;) {
      const leader = this.leaderOf(place)
      if (leader !== undefined && Math.max(position, leader.logStartOffset) >= leader.lastStableOffset) return values
      position = Math.max(position, leader?.logStartOffset ?? 0)
      const fetched = await Promise.race([fetchCommitted(this.courier, place, position, 0), this.wait(2000)])
      for (const { next, isDelivered, records } of fetched ? committedBatchesOf(fetched) : []) {
        for (const { offset, value } of isDelivered ? records : []) values.set(offset, nameOf(value))
        position = next
      }
    }
  }
}
