// The metadata logs of several nodes on a simulated network and simulated disks. Listeners and file formats are the
// real ones. Time is simulated too, and a seed determines the run. Each node has a minimal controller. This controller
// starts a new cluster, and remembers when the node has become the leader and when it has stopped leading.

import { advertisedControllers } from '../../../broker/config/broker-settings.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import { bootstrapCheckpoint, metadataLogConfig, wasUsedBefore } from '../../../broker/controller/open.ts'
import type { Handler } from '../../../broker/handlers/base/handler.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { Dispatch } from '../../../broker/handlers/dispatch.ts'
import { limitsOf } from '../../../broker/limits/limits.ts'
import { WaitingRequests } from '../../../broker/limits/waiting-requests.ts'
import { Listeners } from '../../../broker/net/listener.ts'
import { MemoryBudget } from '../../../broker/net/memory/budget.ts'
import { MetadataLog } from '../../../broker/quorum/metadata-log.ts'
import { awaitsCalls, quorumSetupOf } from '../../../broker/quorum/setup.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { Agenda } from '../../../clients/simulate/world/agenda.ts'
import { SimDisk } from '../../../clients/simulate/world/disk.ts'
import { SimNetwork } from '../../../clients/simulate/world/network.ts'
import { SimProcess } from '../../../clients/simulate/world/process.ts'
import { Dice } from '../../../clients/simulate/world/random.ts'
import { Trace } from '../../../clients/simulate/world/trace.ts'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../../protocol/constants.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { Catalog } from '../../../storage/catalog/catalog.ts'
import { formatMetaProperties } from '../../../storage/catalog/directory/checkpoints.ts'
import { BOOTSTRAP_SNAPSHOT } from '../../../storage/catalog/directory/log-directory.ts'
import type { Files } from '../../../storage/files/files.ts'
import { settings } from '../../storage/catalog/fixture.ts'
import { HANDLERS, servicesOf, startedStalls } from './node-parts.ts'

export const DIRECTORY = '/disk/data'
export const METADATA = `${DIRECTORY}/__cluster_metadata-0`
export const PORT = 9093

export class QuorumWorld {
  readonly agenda = new Agenda()
  readonly trace = new Trace()
  readonly dice: Dice
  readonly network: SimNetwork
  readonly nodes: readonly QuorumNode[]
  /** Called after every event. */
  check: (() => void) | null = null
  /** Whether the first leader leaves the cluster id out of the metadata, as Apache Kafka does. */
  isFormattedByKafka = false
  /** For the nodes that start from now on. */
  readonly handlers = [...HANDLERS] as unknown as Handler[]

  constructor(o: { seed?: number; nodes?: number; set?: readonly string[]; setOf?: (id: number) => string[] } = {}) {
    const { seed = 1, nodes = 3, set = [], setOf = () => [] } = o
    this.dice = new Dice(`quorum ${seed}`)
    const { agenda, trace, dice } = this
    this.network = new SimNetwork({ agenda, trace, dice: dice.of('net'), latency: { leastUs: 50, mostUs: 500 } })
    const ids = Array.from({ length: nodes }, (_, i) => i + 1)
    for (const id of ids) this.network.addHost(`node-${id}`)
    const voters = ids.map(id => `${id}@node-${id}:${PORT}`).join(',')
    this.nodes = ids.map(id => new QuorumNode(this, id, voters, [...set, ...setOf(id)]))
  }

  node(id: number): QuorumNode {
    const node = this.nodes[id - 1]
    if (!node) throw new Error(`no node ${id}`)
    return node
  }

  get running(): QuorumNode[] {
    return this.nodes.filter(node => node.isRunning)
  }

  /** The running node that is the leader according to its own state. If there are several, the one with the latest
   *  epoch. */
  get leader(): QuorumNode | null {
    const leading = this.running.filter(node => node.log?.isLeader)
    return leading.sort((left, right) => right.epoch - left.epoch)[0] ?? null
  }

  get followers(): QuorumNode[] {
    return this.running.filter(node => node !== this.leader)
  }

  async run(ms: number): Promise<void> {
    await this.agenda.run(this.agenda.nowUs + ms * 1000, () => this.#isDone(() => false))
  }

  waitFor(holds: () => boolean, limitMs = 20_000): Promise<boolean> {
    return this.agenda.run(this.agenda.nowUs + limitMs * 1000, () => this.#isDone(holds))
  }

  async until<T>(promise: Promise<T>, limitMs = 20_000): Promise<T> {
    let isSettled = false
    const settle = () => {
      isSettled = true
    }
    promise.then(settle, settle)
    if (!(await this.waitFor(() => isSettled, limitMs))) throw new Error(`not within ${limitMs} ms`)
    return promise
  }

  #isDone(holds: () => boolean): boolean {
    this.check?.()
    return holds()
  }

  async startAll(): Promise<void> {
    await this.until(Promise.all(this.nodes.map(node => node.start())))
  }

  /** Returns true if all running nodes follow the same leader and have all of its records. */
  isInStep(): boolean {
    const { leader } = this
    if (!leader?.log) return false
    const { logEndOffset, highWatermark, leaderEpoch } = leader.log
    const isLike = ({ log }: QuorumNode) =>
      log !== null &&
      log.leaderId === leader.id &&
      log.leaderEpoch === leaderEpoch &&
      log.logEndOffset === logEndOffset &&
      log.cache.endOffset === highWatermark
    return highWatermark === logEndOffset && this.running.every(isLike)
  }

  end(): void {
    this.check = null
    for (const node of this.nodes) node.kill()
  }
}

export class QuorumNode {
  readonly id: number
  readonly disk: SimDisk
  readonly told: string[] = []
  readonly lines: string[] = []
  log: MetadataLog | null = null
  catalog: Catalog | null = null
  /** The files that this process has open. */
  files: Files | null = null
  failure: Error | null = null
  readonly #world: QuorumWorld
  /** The settings for the next start. */
  readonly set: string[]
  #process: SimProcess | null = null
  #lives = 0

  constructor(world: QuorumWorld, id: number, voters: string, set: readonly string[]) {
    const { agenda, trace, dice } = world
    this.#world = world
    this.id = id
    this.disk = new SimDisk({ agenda, trace, dice: dice.of(`disk ${id}`), directories: ['/disk', '/tmp'] })
    this.set = [
      `node.id=${id}`,
      'process.roles=broker,controller',
      `controller.quorum.voters=${voters}`,
      `listeners=PLAINTEXT://node-${id}:9092,CONTROLLER://node-${id}:${PORT}`,
      'controller.listener.names=CONTROLLER',
      `log.dirs=${DIRECTORY}`,
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      ...set
    ]
  }

  get isRunning(): boolean {
    return this.#process !== null
  }

  get process(): SimProcess | null {
    return this.#process
  }

  get epoch(): number {
    return this.log?.leaderEpoch ?? -1
  }

  get topics(): string[] {
    return [...(this.log?.cache.image.topicsByName.keys() ?? [])].sort()
  }

  /** Resolves when the node has joined the quorum or has failed. */
  start(): Promise<void> {
    const { agenda, trace, dice } = this.#world
    const life = ++this.#lives
    this.failure = null
    const process = new SimProcess({
      agenda,
      trace,
      dice: dice.of(`life ${this.id} ${life}`),
      skewMs: () => 0,
      id: this.id * 1000 + life
    })
    this.#process = process
    return new Promise(resolve => {
      process.onEnd(resolve)
      agenda.after(0, () =>
        process.run('io', () => void this.#live(process).then(resolve, error => this.#fail(process, error)))
      )
    })
  }

  async #live(process: SimProcess): Promise<void> {
    const { clock, random } = process
    const { config } = loadConfig({ set: [...this.set] })
    const logger = createLogger({ level: 'debug', to: { write: line => this.lines.push(line) } })
    const network = this.#world.network.attach(`node-${this.id}`, process)
    const services = servicesOf({ config, logger, clock })
    const { handlers } = this.#world
    let dispatch: Dispatch | null = null
    const listeners = new Listeners({
      network,
      clock,
      logger,
      budget: new MemoryBudget({ clock, limitBytes: 2 ** 28, cacheBytes: 0, maxFrameBytes: 2 ** 28 }),
      onFrame: (frame, connection) => {
        if (!dispatch) throw new Error('not ready')
        return dispatch.handle(frame, connection)
      },
      limits: {
        maxFrameBytes: () => 1 << 28,
        maxConnections: () => 1000,
        maxConnectionsPerIp: () => 1000,
        maxSockets: 1000,
        maxIdleMs: () => 600_000
      }
    })
    const disk = await this.disk.attach(process)
    const { files } = disk
    this.files = files
    const onFatal = (reason: Error) => this.#fail(process, reason)
    const catalog = await Catalog.open({
      ...disk,
      clock,
      random,
      settings,
      directory: DIRECTORY,
      nodeId: this.id,
      policy: 'group-commit' as const,
      tailCacheBytes: 1 << 20,
      clusterId: config.get('moldau.cluster.id'),
      bootstrapCheckpoint: () => bootstrapCheckpoint(clock.nowMs()),
      isOneOfSeveral: config.hasOtherNodes || awaitsCalls(config),
      onEvent: () => {},
      onOffline: onFatal
    })
    const partition = { topic: METADATA_TOPIC, partition: 0 }
    const log = await MetadataLog.open({
      log: await catalog.getOrCreate(partition, METADATA_TOPIC_ID, metadataLogConfig(config)),
      files,
      network,
      clock,
      random,
      logger,
      onFatal,
      nodeId: this.id,
      setup: quorumSetupOf(config, catalog.directoryId, advertisedControllers(config, [])),
      stalls: startedStalls(clock),
      isFormatted: catalog.clusterId !== null,
      wasUsedBefore: () => wasUsedBefore(files, DIRECTORY),
      bootstrapFiles: [`${DIRECTORY}/${BOOTSTRAP_SNAPSHOT}`, `${DIRECTORY}/bootstrap.checkpoint`],
      timeouts: { electionMs: 1000, fetchMs: 2000, backoffMaxMs: 1000 },
      requestTimeoutMs: () => 2000,
      fetchMaxBytes: () => config.get('controller.quorum.fetch.max.bytes'),
      snapshotMaxBytes: () => config.get('controller.quorum.fetch.snapshot.max.bytes'),
      clusterId: () => catalog.clusterId,
      configuredClusterId: config.get('moldau.cluster.id'),
      adoptClusterId: id => catalog.adoptClusterId(id),
      snapshotBytesMax: () => config.get('metadata.log.max.record.bytes.between.snapshots'),
      snapshotIntervalMs: () => Number.POSITIVE_INFINITY
    })
    services.controller = { metadataLog: log } as unknown as Services['controller']
    services.metadata = log.cache
    services.authorizer = { wouldAllow: () => true } as unknown as Services['authorizer']
    services.limits = limitsOf({ config, clock, logger })
    services.waitingRequests = new WaitingRequests(services.limits['waiting-requests'])
    dispatch = new Dispatch(services, handlers)
    for (const each of config.listeners) if (each.controller) await listeners.listen(each)
    this.log = log
    this.catalog = catalog
    await log.start({
      lead: () => this.#lead(log),
      resign: () => this.told.push('resign'),
      committed: () => {}
    })
  }

  #lead(log: MetadataLog): void {
    this.told.push(`lead ${log.leaderEpoch}`)
    if (log.cache.image.metadataVersion > 0) return
    const clusterId = log.namedClusterId ?? this.#process?.random.uuid() ?? ''
    const id = { resourceType: 4, resourceName: '', name: 'moldau.cluster.id', value: clusterId }
    log.append([
      recordAt(30, 'FeatureLevelRecord', { name: 'metadata.version', featureLevel: 30 }),
      ...(this.#world.isFormattedByKafka ? [] : [recordAt(30, 'ConfigRecord', id)])
    ])
  }

  /** Appends the record of a new topic. Only works on the leader. */
  append(name: string, partitions = 0): number {
    if (!this.log) throw new Error('not running')
    const topicId = Buffer.from(name.padStart(16, '.').slice(0, 16)).toString('base64url')
    const partition = { topicId, replicas: [1], isr: [1], leader: 1, leaderEpoch: 0, partitionEpoch: 0 }
    const parts = Array.from({ length: partitions }, (_, partitionId) =>
      recordAt(30, 'PartitionRecord', {
        ...partition,
        partitionId,
        removingReplicas: [],
        addingReplicas: [],
        directories: [topicId]
      })
    )
    return this.log.append([recordAt(30, 'TopicRecord', { name, topicId }), ...parts])
  }

  /** Formats the directory as an operator does: writes a meta.properties file with the cluster id and the node id. */
  async format(clusterId: string): Promise<void> {
    const meta = { version: 1, nodeId: this.id, clusterId, directoryId: this.#world.dice.uuid(), others: new Map() }
    const text = formatMetaProperties({ ...meta, version: 1 }, new Date(0))
    await this.withDisk(async files => {
      await files.mkdir(DIRECTORY)
      await files.writeFileAtomically(`${DIRECTORY}/bootstrap.checkpoint`, bootstrapCheckpoint(0))
      await files.writeFileAtomically(`${DIRECTORY}/meta.properties`, Buffer.from(text))
      await files.syncDirectory('/disk')
    })
  }

  names(directory: string): Promise<string[]> {
    return this.withDisk(files => files.readdir(directory))
  }

  read(file: string): Promise<Buffer | null> {
    return this.withDisk(files => files.readFile(file))
  }

  /** Gives `work` access to the disk. The node must not have a running process. */
  async withDisk<T>(work: (files: Files) => Promise<T>): Promise<T> {
    const world = this.#world
    const { agenda, trace, dice } = world
    const process = new SimProcess({ agenda, trace, dice: dice.of('operator'), skewMs: () => 0, id: 9 })
    const { files } = await world.until(this.disk.attach(process))
    const result = await world.until(work(files))
    process.end()
    this.disk.processDied()
    return result
  }

  /** Ends the process as kill -9 does. */
  kill(): void {
    if (!this.#process) return
    this.#end()
    this.disk.processDied()
  }

  /** Simulates a short power failure: data that was not synced is lost. */
  crash(kind: 'drop' | 'mixed' = 'drop'): void {
    this.#end()
    this.disk.powerLost(kind)
  }

  wipe(): void {
    this.kill()
    this.disk.wipe()
  }

  async stop(): Promise<void> {
    await this.log?.handOver()
    await this.catalog?.close({ brokerEpoch: -1 })
    this.kill()
  }

  #fail(process: SimProcess, error: Error): void {
    if (this.#process !== process) return
    this.failure = error
    this.kill()
  }

  #end(): void {
    const process = this.#process
    this.#process = null
    this.log = null
    this.catalog = null
    process?.end()
  }
}

/** Returns a cluster that has elected its first leader. */
export async function formed(o: ConstructorParameters<typeof QuorumWorld>[0] = {}): Promise<QuorumWorld> {
  const world = new QuorumWorld(o)
  await world.startAll()
  if (!(await world.waitFor(() => world.isInStep() && world.nodes.every(node => node.log?.isCaughtUp)))) {
    throw new Error(`no cluster: ${world.nodes.map(node => node.failure ?? node.told)}`)
  }
  return world
}

export const leaderOf = (world: QuorumWorld): QuorumNode => {
  if (!world.leader) throw new Error('no leader')
  return world.leader
}

/** With these settings, a few records are enough to cause a snapshot and the deletion of older records. */
export const SMALL = [
  'metadata.log.max.record.bytes.between.snapshots=2000',
  'internal.metadata.log.segment.bytes=2000',
  'controller.quorum.fetch.snapshot.max.bytes=700',
  'controller.quorum.fetch.max.bytes=600'
]
