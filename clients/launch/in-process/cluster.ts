// Several real brokers in this JavaScript process, to test programs against broker failures. They use real sockets on
// free ports and real files. stop() ends the brokers and removes their temporary directory.
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import type { KafkaConfig } from 'kafkajs'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { pause } from '../../cluster/pause.ts'
import type { KafkaWithReplay } from '../../kafkajs/types.ts'
import { announceClock } from '../../queue/broker-clocks.ts'
import { freePorts } from '../processes/free-ports.ts'
import { becomesInSync, type PartitionsOfNode } from '../processes/in-sync.ts'
import { checkBrokers } from '../processes/layout.ts'
import { removeTemporaryDirectory } from '../temporary-directory.ts'
import { checkOptions, START_RULES } from './arguments.ts'
import { prepareFile } from './given-file.ts'
import { KafkaClients } from './kafka-clients.ts'
import { Links } from './links.ts'
import { durationOf, MovingClock } from './moving-clock.ts'
import { InProcessNode } from './node.ts'
import { type Access, accessTo, createTopicsIn, type Inspection, inspectionOf, registerSchemasIn } from './records.ts'
import { REGISTRY_DEFAULTS, type ServedRegistry, serveRegistryOf } from './registry.ts'
import { type Faults, RequestFaults } from './request-faults.ts'
import { runRetention } from './retention.ts'
import type { StartBrokerOptions } from './start-options.ts'

export interface StartClusterOptions extends StartBrokerOptions {
  /** From 1 to 9; the default is 3. All get the same `settings`. */
  readonly brokers?: number
}

export interface RunningCluster extends Inspection {
  /** `host:port,host:port,...` of all brokers. */
  readonly bootstrap: string
  /** The URL of the cluster's schema registry. It is served by a broker that is running. */
  readonly schemaRegistry: string
  /** As `kafka()` of a RunningBroker, for the whole cluster. */
  kafka(config?: Partial<KafkaConfig>): KafkaWithReplay
  readonly nodes: readonly InProcessNode[]
  node(nodeId: number): InProcessNode
  /** Kills the broker as kill -9 does: its sockets are reset. Resolves when the broker can be started again. */
  kill(nodeId: number): Promise<void>
  /** Pauses the broker as SIGSTOP does, until `resume` is called. */
  pause(nodeId: number): void
  resume(nodeId: number): void
  /** Stops the broker gracefully if it is running, and starts it again with its existing data. Resolves when the broker is
   *  in service. Rejects if the cluster is stopped before that. */
  restart(nodeId: number): Promise<void>
  /** Creates a network partition. Only nodes in the same group reach each other. This replaces the groups of an
   *  earlier call. Connections that were stopped by `cut` stay stopped. */
  partition(...groups: readonly (readonly number[])[]): void
  /** Blocks all traffic from one node to another. Data in the opposite direction still arrives. */
  cut(from: number, to: number): void
  /** Ends the effects of `partition` and of every `cut`. Data that was held back is then delivered. */
  heal(): void
  /** Makes the next client requests fail or wait, whichever broker receives them. */
  readonly faults: Faults
  /** As `advance()` of a RunningBroker, on all brokers. */
  advance(time: string | number): Promise<void>
  stop(): Promise<void>
}

const NOTICE_ROUNDS = 100
const NOTICE_PAUSE_MS = 5
const HOST = '127.0.0.1'

/** Resolves when all brokers are ready and their replicas are in sync. Rejects with a MoldauError for an invalid number
 *  of brokers, invalid settings or an unusable directory. */
export async function startCluster(options: StartClusterOptions = {}): Promise<RunningCluster> {
  checkOptions('startCluster', options, { brokers: ['a number', value => typeof value === 'number'], ...START_RULES })
  const brokers = options.brokers ?? 3
  checkBrokers('brokers', brokers)
  const applyFile = await prepareFile(options.apply)
  const ports = await freePorts(2 * brokers)
  const directory = options.dataDirectory ?? mkdtempSync(join(tmpdir(), 'moldau-'))
  const logger = createLogger({ level: options.logLevel ?? 'silent' })
  const links = new Links()
  const faults = new RequestFaults()
  const dataClock = new MovingClock()
  const nodes = Array.from({ length: brokers }, (_, index) => {
    const nodeId = index + 1
    const dataDirectory = join(directory, `data-${nodeId}`)
    const settings = settingsOf({ nodeId, brokers, ports, dataDirectory, more: options.settings ?? {} })
    const port = ports[index]!
    return new InProcessNode({
      nodeId,
      host: HOST,
      port,
      dataDirectory,
      isTemporary: options.dataDirectory === undefined,
      settings,
      links,
      dataClock,
      faults,
      logger: logger.child({ nodeId })
    })
  })
  const stop = async (): Promise<void> => {
    links.heal()
    for (const each of nodes) each.resume()
    await Promise.all(nodes.map(each => each.stop()))
    if (options.dataDirectory === undefined) removeTemporaryDirectory(directory)
  }
  try {
    await Promise.all(nodes.map(each => each.start()))
    await becomesInSync(() => nodes.map(partitionsAt))
    await createTopicsIn(accessOf(nodes), options.topics ?? [])
    await applyFile(nodes.flatMap(each => each.broker ?? []))
    await registerSchemasIn(accessOf(nodes), options.schemas)
    const registry = await serveRegistryOf(() => nodes.find(each => each.state === 'running')?.broker ?? null)
    return runningCluster({ nodes, links, faults, dataClock, registry, stop })
  } catch (error) {
    await Promise.all(nodes.map(each => each.kill()))
    if (options.dataDirectory === undefined) removeTemporaryDirectory(directory)
    throw error
  }
}

function partitionsAt({ broker }: InProcessNode): PartitionsOfNode {
  return broker && [...broker.services.metadata.image.topicsById.values()].flatMap(topic => topic.partitions)
}

function accessOf(nodes: readonly InProcessNode[]): Access {
  return accessTo(nodes.flatMap(each => each.broker ?? []))
}

interface Parts {
  readonly nodes: readonly InProcessNode[]
  readonly links: Links
  readonly faults: RequestFaults
  readonly dataClock: MovingClock
  readonly registry: ServedRegistry
  readonly stop: () => Promise<void>
}

function runningCluster({ nodes, links, faults, dataClock, registry, stop }: Parts): RunningCluster {
  const node = (nodeId: number): InProcessNode => {
    const found = nodes.find(each => each.nodeId === nodeId)
    if (found === undefined)
      throw new RangeError(`there is no node ${inspect(nodeId)}; there are the nodes 1 to ${nodes.length}`)
    return found
  }
  const clients = new KafkaClients(nodes.flatMap(each => each.broker ?? []))
  const withdrawClock = announceClock(
    nodes.map(each => each.bootstrap),
    () => dataClock.nowMs()
  )
  let isOver = false
  return {
    bootstrap: nodes.map(each => each.bootstrap).join(','),
    schemaRegistry: registry.url,
    ...inspectionOf(accessOf(nodes)),
    kafka: config => clients.create(config),
    faults,
    async advance(time) {
      dataClock.advance(durationOf(time))
      await Promise.all(nodes.map(each => each.broker && runRetention(each.broker)))
    },
    nodes,
    node,
    async kill(nodeId) {
      await node(nodeId).kill()
      await untilNotController(nodeId, nodes)
    },
    pause: nodeId => node(nodeId).pause(),
    resume: nodeId => node(nodeId).resume(),
    async restart(nodeId) {
      await node(nodeId).stop()
      if (isOver) throw new Error(`the cluster was stopped before node ${nodeId} could start again`)
      await node(nodeId).start()
    },
    partition(...groups) {
      for (const nodeId of groups.flat()) node(nodeId)
      links.part(groups)
    },
    cut: (from, to) => links.cut(node(from).nodeId, node(to).nodeId),
    heal: () => links.heal(),
    async stop() {
      isOver = true
      withdrawClock()
      await clients.disconnect()
      await registry.close()
      await stop()
    }
  }
}

/** Waits until no running node reports this node as the controller. kafkajs asks the controller for its producer id,
 *  and gives up if the connection is refused. The wait has a timeout, because a node that is cut off from the others
 *  never learns of the new controller. */
async function untilNotController(nodeId: number, nodes: readonly InProcessNode[]): Promise<void> {
  const namesIt = ({ state, broker }: InProcessNode): boolean =>
    state === 'running' && broker?.services.controller.activeControllerId === nodeId
  for (let round = 0; round < NOTICE_ROUNDS && nodes.some(namesIt); round++) {
    await pause(NOTICE_PAUSE_MS)
  }
}

interface NodeFacts {
  readonly nodeId: number
  readonly brokers: number
  readonly ports: readonly number[]
  readonly dataDirectory: string
  readonly more: Readonly<Record<string, string | number | boolean>>
}

function settingsOf({ nodeId, brokers, ports, dataDirectory, more }: NodeFacts): string[] {
  const controllers = ports.slice(brokers)
  const settings = {
    'node.id': nodeId,
    'controller.quorum.voters': controllers.map((port, index) => `${index + 1}@${HOST}:${port}`).join(','),
    listeners: `PLAINTEXT://${HOST}:${ports[nodeId - 1]},CONTROLLER://${HOST}:${controllers[nodeId - 1]}`,
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': dataDirectory,
    'moldau.disk.shared': true,
    'group.initial.rebalance.delay.ms': 0,
    'moldau.http.listener': 'off',
    ...REGISTRY_DEFAULTS,
    ...more
  }
  return Object.entries(settings).map(([key, value]) => `${key}=${value}`)
}
