// The partitions of several brokers in one process. Logs, followers, leaders and request handlers are the real ones.
// The disks are in memory, and the links between brokers can be cut. The controller's decisions are the real ones too,
// but its metadata is only in memory. The test decides when each broker receives new metadata. The clock advances by a
// millisecond in each turn of the event loop.

import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import { type BrokerConfig, loadConfig } from '../../../broker/config/config.ts'
import { followDynamicConfig } from '../../../broker/config/dynamic-config.ts'
import { FetchSessions } from '../../../broker/fetch/sessions.ts'
import { WokenFetches } from '../../../broker/fetch/woken.ts'
import type { Handler } from '../../../broker/handlers/base/handler.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { onDeleteRecords } from '../../../broker/handlers/records/delete-records.ts'
import { onFetch } from '../../../broker/handlers/records/fetch.ts'
import { onListOffsets } from '../../../broker/handlers/records/list-offsets.ts'
import { onOffsetForLeaderEpoch } from '../../../broker/handlers/records/offset-for-leader-epoch.ts'
import { onProduce } from '../../../broker/handlers/records/produce.ts'
import { onDescribeTopicPartitions } from '../../../broker/handlers/topics/describe-topic-partitions.ts'
import { limitsOf } from '../../../broker/limits/limits.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import type { FetcherLink } from '../../../broker/partitions/fetchers/leader-link.ts'
import type { Partition } from '../../../broker/partitions/partition/partition.ts'
import { Partitions } from '../../../broker/partitions/partitions.ts'
import { ReplicationThrottle } from '../../../broker/quotas/replication.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { Measures } from '../../../broker/runtime/measures.ts'
import { Authorizer } from '../../../broker/security/acls/authorizer.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { completed } from '../../../protocol/frame.ts'
import { alterPartition } from '../../../protocol/messages/alter-partition.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Api, RequestDraft, RequestOf, ResponseOf } from '../../../protocol/schema.ts'
import type { Decision } from '../../../replication/controller/decision.ts'
import { decideAlterPartition } from '../../../replication/controller/partitions/alter-partition.ts'
import { decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { MetadataRecord } from '../../../replication/metadata/records.ts'
import { Catalogs } from '../../../storage/catalog/catalogs.ts'
import { MemoryKeyStores } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { seededRandom } from '../../harness/random.ts'
import { type ControllerState, cluster, heartbeat, register, run } from '../../replication/controller/cluster.ts'
import { settings } from '../../storage/catalog/fixture.ts'
import { HeldSyncs } from './held-syncs.ts'
import { type Arrival, Link, type SentRequest } from './link.ts'

const HANDLERS = new Map<Api, Handler>(
  [onFetch, onListOffsets, onProduce, onDeleteRecords, onOffsetForLeaderEpoch, onDescribeTopicPartitions].map(each => [
    each.api,
    each as unknown as Handler
  ])
)

/** The free space that every broker keeps in reserve on its disk. The disks have much more free space, unless a test
 *  limits it. */
export const RESERVE_BYTES = 100_000

export class Node {
  readonly id: number
  readonly cluster: ReplicatingBrokers
  readonly config: BrokerConfig
  readonly held = new HeldSyncs()
  disk = new MemoryFiles()
  clock = new RealTurnsClock(1_000)
  fetchedBytes = 0
  brokerEpoch = -1
  /** If true, this broker receives no new metadata. */
  isDeaf = false
  hasSlowSyncs = false
  isUp = false
  lines: { level: string; msg: string }[] = []
  catalog!: Catalogs
  metadata!: MetadataCache
  partitions!: Partitions
  services!: Services
  readonly #links = new Set<Link>()
  #stores = new MemoryKeyStores()

  constructor(of: ReplicatingBrokers, id: number, set: readonly string[]) {
    this.cluster = of
    this.id = id
    this.config = loadConfig({ set: [`node.id=${id}`, ...set] }).config
  }

  /** Starts a new process. The process is not registered yet. */
  async open(): Promise<void> {
    const { clock, config, id } = this
    const random = seededRandom(id)
    const logger = createLogger({ level: 'info', to: { write: line => this.lines.push(JSON.parse(line)) } })
    this.catalog = await Catalogs.open({
      files: this.held.over(this.disk),
      directory: '/data',
      nodeId: id,
      clusterId: null,
      isOneOfSeveral: true,
      clock,
      random,
      settings: { ...settings, diskReserveBytes: RESERVE_BYTES },
      policy: config.get('moldau.log.flush.policy') as 'group-commit',
      tailCacheBytes: 1 << 22,
      bootstrapCheckpoint: () => Buffer.alloc(0),
      openKeyStore: this.#stores.open,
      onEvent: () => {},
      onOffline: () => this.partitions.storageFailed()
    })
    await this.catalog.ofMetadata.adoptClusterId('cluster')
    this.metadata = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
    followDynamicConfig(config, this.metadata, logger)
    const throttled = { nodeId: id, config, metadata: this.metadata, clock }
    this.partitions = new Partitions({
      nodeId: id,
      catalog: this.catalog,
      metadata: this.metadata,
      config,
      clock,
      logger,
      replication: {
        brokerEpoch: () => this.brokerEpoch,
        throttle: new ReplicationThrottle('follower', throttled),
        hasSlowSyncs: () => this.hasSlowSyncs,
        openLink: to => this.#open(to),
        onFetched: bytes => {
          this.fetchedBytes += bytes
        },
        alterPartition: request => this.cluster.alterPartition(this, request)
      }
    })
    await this.partitions.directories.caughtUp()
    const fetchSessions = new FetchSessions(
      () => config.get('max.incremental.fetch.session.cache.slots'),
      () => 1 + random.below(2 ** 30)
    )
    const { metadata, partitions, catalog } = this
    const wokenFetches = new WokenFetches(clock)
    const parts = {
      nodeId: id,
      config,
      clock,
      random,
      logger,
      metadata,
      partitions,
      catalog,
      fetchSessions,
      leaderThrottle: new ReplicationThrottle('leader', throttled),
      wokenFetches
    }
    this.services = {
      ...parts,
      limits: limitsOf(parts),
      measures: new Measures(),
      // No topic is tiered, so nothing reads from a store.
      tiering: { reads: null },
      produceChecks: {
        hasOutdatedMetadata: () => false,
        admit: () => ErrorCode.NONE,
        contentCheckOf: () => null,
        forwardingOf: () => null
      },
      authorizer: new Authorizer(parts)
    } as unknown as Services
    this.isUp = true
    this.hear()
    await this.partitions.settled()
  }

  /** Registers this process. From now on it may lead and follow. */
  async enter(): Promise<void> {
    this.brokerEpoch = this.cluster.on.image.brokers.get(this.id)?.brokerEpoch ?? -1
    this.partitions.allowLeading()
    this.hear()
    await this.partitions.settled()
  }

  hear(): void {
    if (this.isDeaf || !this.isUp) return
    const { records, on } = this.cluster
    const { endOffset } = this.metadata
    const news = endOffset === 0 ? [...on.image.records()] : records.slice(endOffset - this.cluster.firstOffset)
    if (news.length > 0) this.metadata.commit(news, on.endOffset)
  }

  partition(index = 0, topic = 'a'): Partition {
    const id = this.cluster.on.image.topicsByName.get(topic)?.topicId ?? ''
    return this.partitions.get(id, index) ?? assert.fail(`${topic}-${index} is not at broker ${this.id}`)
  }

  /** Sends a request as a client does. */
  async ask<A extends Api>(api: A, version: number, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    const signal = new AbortController().signal
    return await this.serve(api, version, request, signal)
  }

  async serve<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    signal: AbortSignal,
    arrival: Arrival = { connectionId: 0, correlationId: 1 }
  ): Promise<ResponseOf<A>> {
    const context = {
      apiVersion: version,
      clientId: 'test',
      principal: '',
      clientHost: '',
      signal,
      listenerName: 'PLAINTEXT',
      listener: 'broker',
      localAddress: '',
      localPort: 1,
      ...arrival
    } as RequestContext
    const decoded = completed(api.request, version, request) as RequestOf<Api>
    const response = await HANDLERS.get(api)?.handle(decoded, context, this.services)
    return completed(api.response, version, (response ?? {}) as never) as ResponseOf<A>
  }

  produce(value: string, o: { index?: number; acks?: number; timeoutMs?: number; topic?: string } = {}) {
    const { index = 0, acks = -1, timeoutMs = 30_000, topic = 'a' } = o
    const records = batchOf(value)
    const topicData = [{ name: topic, partitionData: [{ index, records }] }]
    return this.ask(onProduce.api, 12, { acks, timeoutMs, topicData }).then(
      ({ responses, nodeEndpoints }) => ({ ...responses[0]?.partitionResponses[0], nodeEndpoints }) as const
    )
  }

  #open(to: number): FetcherLink {
    const link = new Link(this, to)
    this.#links.add(link)
    return link
  }

  get links(): Iterable<Link> {
    return this.#links
  }

  /** Simulates a power failure: data that was not synced is lost. */
  async crash(): Promise<void> {
    this.isUp = false
    for (const link of this.#links) link.close()
    this.#links.clear()
    this.disk = this.disk.crash(seededRandom(this.id), 'drop')
    this.clock.forget()
    this.#stores.crash(count => count)
    const ms = this.clock.ms
    this.clock = new RealTurnsClock(ms)
    this.brokerEpoch = -1
    await turn()
  }

  async stop(): Promise<void> {
    if (!this.isUp) return
    this.isUp = false
    this.held.release()
    await this.partitions.stop()
    await this.catalog.close({ brokerEpoch: this.brokerEpoch })
  }
}

export class ReplicatingBrokers {
  readonly on: ControllerState
  readonly records: MetadataRecord[] = []
  readonly firstOffset: number
  readonly nodes: Node[]
  /** The directions in which links are cut, written as `from>to`. */
  readonly cuts = new Set<string>()
  /** The requests that followers have sent. */
  readonly requests: SentRequest[] = []
  /** Changes the responses to followers. By default, returns them unchanged. A test can replace this function. */
  onWire: <A extends Api>(api: A, response: ResponseOf<A>) => ResponseOf<A> = (_api, response) => response
  /** Called before each request to the controller. A test can replace this function with a function that throws. The
   *  controller then does not get the request. */
  onAlter: () => void = () => {}

  constructor(ids: readonly number[], set: readonly string[] = []) {
    this.on = cluster(ids)
    this.firstOffset = this.on.endOffset
    const { image } = this.on
    const apply = image.apply.bind(image)
    image.apply = (record, delta) => {
      this.records.push(record)
      apply(record, delta)
    }
    this.nodes = ids.map(id => new Node(this, id, set))
  }

  static async start(ids: readonly number[], set: readonly string[] = []): Promise<ReplicatingBrokers> {
    const made = new ReplicatingBrokers(ids, set)
    for (const node of made.nodes) {
      await node.open()
      await node.enter()
    }
    return made
  }

  node(id: number): Node {
    return this.nodes.find(each => each.id === id) ?? assert.fail(`no broker ${id}`)
  }

  /** Applies a decision of the controller. All brokers that receive metadata get the change. */
  decide<T>(decision: Decision<T>): T {
    const response = run(this.on, decision)
    for (const node of this.nodes) node.hear()
    return response
  }

  async create(topic: string, replicas: readonly (readonly number[])[], configs: Record<string, string> = {}) {
    const { on } = this
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds: [...brokerIds] }))
    const wanted = {
      name: topic,
      numPartitions: -1,
      replicationFactor: -1,
      assignments,
      configs: Object.entries(configs).map(([name, value]) => ({ name, value }))
    }
    this.decide(decideCreateTopics(on.image, { topics: [wanted], validateOnly: false }, on.rules))
    await this.settled()
  }

  async settled(): Promise<void> {
    for (const node of this.nodes) if (node.isUp) await node.partitions.settled()
  }

  async alterPartition(by: Node, request: RequestDraft<typeof alterPartition>) {
    await turn()
    this.onAlter()
    if (!by.isUp) throw new MoldauError('ERR_CLOSED', 'dead')
    const decoded = completed(alterPartition.request, 3, request)
    return completed(
      alterPartition.response,
      3,
      this.decide(decideAlterPartition(this.on.image, decoded, this.on.rules))
    )
  }

  registered(topic = 'a', index = 0) {
    return this.on.image.topicsByName.get(topic)?.partitions[index] ?? assert.fail('no partition')
  }

  /** Starts the broker again and registers it. The registration removes the broker from all in-sync sets. */
  async restart(id: number): Promise<void> {
    const node = this.node(id)
    await node.open()
    register(this.on, id, { incarnationId: seededRandom(this.on.endOffset).uuid() })
    for (const each of this.nodes) each.hear()
    await node.enter()
    this.unfence(id)
    await this.settled()
  }

  unfence(id: number): void {
    heartbeat(this.on, id)
    for (const each of this.nodes) each.hear()
  }

  /** Fences a broker, as if its session had expired. */
  fence(id: number): void {
    heartbeat(this.on, id, { wantFence: true })
    for (const each of this.nodes) each.hear()
  }

  async until(holds: () => boolean, what = 'the condition was not met in time', limit = 20_000): Promise<void> {
    for (let i = 0; i < limit; i++) {
      if (holds()) return
      await this.pass(1)
    }
    assert.fail(what)
  }

  async pass(ms: number): Promise<void> {
    await turn()
    for (const { clock } of this.nodes) clock.advance(ms)
    await turn()
  }

  async stop(): Promise<void> {
    for (const node of this.nodes) await node.stop()
  }
}

export function batchOf(...values: string[]): Buffer {
  return buildBatch({ records: values.map(value => ({ timestamp: 1_000, key: null, value: Buffer.from(value) })) })
}
