// The controller of one node on a disk in memory. The controller can be restarted. `Node` contains what survives a
// crash, and `Life` contains what does not.

import { Duplex } from 'node:stream'
import type { Test } from 'tap'
import { type BrokerConfig, loadConfig } from '../../../broker/config/config.ts'
import type { Caller } from '../../../broker/controller/broker-sessions.ts'
import type { Channel } from '../../../broker/controller/channel.ts'
import type { Controller } from '../../../broker/controller/controller.ts'
import { isWithoutQuorum, openChannel } from '../../../broker/controller/links.ts'
import { bootstrapCheckpoint, openController } from '../../../broker/controller/open.ts'
import { Registration } from '../../../broker/controller/registration.ts'
import { type Network, nodeNetwork } from '../../../broker/net/network.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { Stalls } from '../../../broker/runtime/stalls.ts'
import { errorName } from '../../../protocol/errors.ts'
import { encodeResponse } from '../../../protocol/frame.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import type { brokerHeartbeat } from '../../../protocol/messages/broker-heartbeat.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { Catalog } from '../../../storage/catalog/catalog.ts'
import { MemoryKeyStores } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { type SeededRandom, seededRandom } from '../../harness/random.ts'
import { settings } from '../../storage/catalog/fixture.ts'

const DIRECTORY = '/data'
export const METADATA = `${DIRECTORY}/__cluster_metadata-0`

/** What survives a restart: the disk, the clock and the random numbers. */
export class Node {
  files = new MemoryFiles()
  readonly clock = new RealTurnsClock()
  readonly random: SeededRandom
  readonly stores = new MemoryKeyStores()
  /** The network on which the controller checks whether brokers are reachable. */
  network: Network = nodeNetwork
  readonly lines: string[] = []
  readonly config: BrokerConfig
  readonly #bootstrap: () => Uint8Array

  constructor(o: { seed?: number; set?: string[]; bootstrap?: () => Uint8Array } = {}) {
    this.random = seededRandom(o.seed)
    this.config = loadConfig({ set: o.set ?? [] }).config
    this.#bootstrap = o.bootstrap ?? (() => bootstrapCheckpoint(this.clock.nowMs()))
  }

  async begin(): Promise<Life> {
    const { files, clock, random, config, network } = this
    const incarnationId = random.uuid()
    const logger = createLogger({ level: 'info', to: { write: line => this.lines.push(line) } })
    let controller: Controller | null = null
    const catalog = await Catalog.open({
      files,
      clock,
      random,
      settings,
      directory: DIRECTORY,
      nodeId: 1,
      clusterId: null,
      policy: 'page-cache',
      tailCacheBytes: 1 << 20,
      bootstrapCheckpoint: this.#bootstrap,
      openKeyStore: this.stores.open,
      onEvent: () => {},
      onOffline: error => controller?.stop(error)
    })
    const stalls = new Stalls(clock)
    stalls.start()
    controller = await openController({
      toBrokers: network,
      catalog,
      files,
      clock,
      random,
      config,
      logger,
      nodeId: 1,
      incarnationId,
      controllerEndPoints: [],
      settled: () => Promise.resolve(),
      network,
      stalls,
      onFatal: error => controller?.stop(error)
    })
    return new Life(this, catalog, controller, incarnationId)
  }

  /** Starts a process and registers its broker. */
  async start(): Promise<Life> {
    const life = await this.begin()
    await life.start()
    return life
  }

  async names(): Promise<string[]> {
    return (await this.files.readdir(METADATA)).sort()
  }
}

export class Life {
  readonly node: Node
  readonly catalog: Catalog
  readonly controller: Controller
  readonly channel: Channel
  readonly registration: Registration

  constructor(node: Node, catalog: Catalog, controller: Controller, incarnationId: string) {
    const { clock, config } = node
    const surroundings = { controller, network: nodeNetwork, clock, config }
    this.node = node
    this.catalog = catalog
    this.controller = controller
    const endpoint = { name: 'PLAINTEXT', host: 'localhost', port: 9092, securityProtocol: 0 }
    this.channel = openChannel({ ...surroundings, settled: () => Promise.resolve() })
    this.registration = new Registration({
      isBroker: true,
      isController: true,
      channel: this.channel,
      nodeId: 1,
      clusterId: () => catalog.clusterId,
      incarnationId,
      endpoints: [endpoint],
      controllerEndPoints: [],
      directories: { registered: [catalog.directoryId], offline: [], cordoned: [] },
      load: () => 0,
      sickness: () => ({ fullLogDirs: [], unreadableReplicas: [] }),
      metadataEndOffset: () => controller.metadata.endOffset,
      isAlone: () => isWithoutQuorum(surroundings),
      rack: null,
      machine: null,
      nameRules: () => Promise.resolve(0),
      previousBrokerEpoch: () => Promise.resolve(-1),
      clock,
      heartbeatIntervalMs: () => config.get('broker.heartbeat.interval.ms'),
      logger: createLogger({ level: 'silent' }),
      onRegistered: () => {}
    })
  }

  get image() {
    return this.controller.metadata.image
  }

  async start(): Promise<void> {
    await this.controller.start()
    await this.registration.register()
    await this.registration.unfence()
  }

  async stop(): Promise<void> {
    await this.registration.stop()
    this.channel.close()
    this.controller.stop()
    await this.catalog.close({ brokerEpoch: this.registration.brokerEpoch })
  }

  /** Simulates a power failure. */
  crash(kind: 'keep' | 'drop' | 'mixed' = 'drop'): void {
    const { node } = this
    node.files = node.files.crash({ below: node.random.below }, kind)
    node.clock.forget()
    node.stores.crash(count => count)
  }

  async create(name: string, numPartitions = 1): Promise<string> {
    const topic = { name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }
    const [made] = await this.controller.createTopics({ topics: [topic], validateOnly: false })
    return errorName(made?.errorCode ?? -2)
  }

  async remove(name: string): Promise<string> {
    const [gone] = await this.controller.deleteTopics([{ name, topicId: ZERO_UUID }])
    return errorName(gone?.errorCode ?? -2)
  }
}

/** Waits for some turns of the event loop, so that pending work in this process continues. */
export const turns = async (count = 5): Promise<void> => {
  for (let turn = 0; turn < count; turn++) await new Promise<void>(resolve => setImmediate(resolve))
}

/** Registers another broker, which stays fenced. */
export async function otherBroker(t: Test, life: Life, brokerId: number): Promise<number> {
  const response = await life.controller.registerBroker(registrationOf(life, brokerId), connection())
  t.equal(errorName(response.errorCode), 'NONE')
  return response.brokerEpoch
}

/** The registration request of another broker. */
export function registrationOf(life: Life, brokerId: number, host = 'elsewhere') {
  const self = life.image.brokers.get(1)
  return {
    brokerId,
    clusterId: life.catalog.clusterId ?? '',
    incarnationId: life.node.random.uuid(),
    rack: null,
    machine: null,
    nameRules: 0,
    features: self?.features ?? [],
    isMigratingZkBroker: false,
    previousBrokerEpoch: -1,
    listeners: [{ name: 'PLAINTEXT', host, port: 9092, securityProtocol: 0 }],
    logDirs: [life.node.random.uuid()]
  }
}

/** A connection that stays open until the test ends it. */
export function connection(connectionId = 7): Caller & { readonly end: () => void } {
  const abort = new AbortController()
  return { connectionId, signal: abort.signal, end: () => abort.abort() }
}

/** Sends a heartbeat for another broker. The heartbeat says that this other broker has read all metadata. */
export function signOfLife(
  { controller }: Life,
  wish: { brokerId: number; brokerEpoch: number } & Partial<RequestOf<typeof brokerHeartbeat>>,
  caller: Caller | null = null
) {
  const nothing = {
    wantFence: false,
    wantShutDown: false,
    offlineLogDirs: [],
    cordonedLogDirs: null,
    load: 0,
    metadataBytesMax: 0,
    logEnds: [],
    clockMs: 0,
    spareBytes: 0,
    shortPartitions: [],
    health: [],
    degraded: [],
    controllerEpoch: 0,
    fullLogDirs: [],
    unreadableReplicas: []
  }
  const currentMetadataOffset = controller.metadata.endOffset - 1
  return controller.heartbeat({ ...nothing, currentMetadataOffset, ...wish }, caller)
}

/** A network in which only these hosts accept connections. */
export function listening(hosts: readonly string[]): Network {
  const connect = (host: string) => {
    const answer = Buffer.concat(encodeResponse(apiVersions, 0, 0, {}))
    const stream = new Duplex({
      read() {},
      write(_request, _encoding, done) {
        if (hosts.includes(host)) stream.push(answer)
        done()
      }
    })
    const refusal = Object.assign(new Error(host), { code: 'ECONNREFUSED' })
    setImmediate(() => (hosts.includes(host) ? stream.emit('connect') : stream.emit('error', refusal)))
    return stream as unknown as ReturnType<Network['connect']>
  }
  return { ...nodeNetwork, connect }
}
