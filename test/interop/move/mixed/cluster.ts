// A cluster under an exactly-once load, whose nodes run either program. It is changed in steps. After each step, every
// broker must be in sync, lead its partitions and reach the controller, and the load must go on.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { clientNetwork } from '../../../../broker/security/client-network.ts'
import { Remote } from '../../../../clients/operations/requests/remote.ts'
import { METADATA_TOPIC } from '../../../../protocol/constants.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import { alterPartitionReassignments } from '../../../../protocol/messages/alter-partition-reassignments.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { describeQuorum } from '../../../../protocol/messages/describe-quorum.ts'
import { electLeaders } from '../../../../protocol/messages/elect-leaders.ts'
import { findCoordinator } from '../../../../protocol/messages/find-coordinator.ts'
import { incrementalAlterConfigs } from '../../../../protocol/messages/incremental-alter-configs.ts'
import { initProducerId } from '../../../../protocol/messages/init-producer-id.ts'
import { unregisterBroker } from '../../../../protocol/messages/unregister-broker.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../../protocol/schema.ts'
import { kafkaJars, launchJava } from '../../../../scripts/kafka/java-program.ts'
import { run } from '../../../../scripts/kafka/process.ts'
import type { Tools } from '../../../../scripts/kafka/tools.ts'
import { errorsIn } from '../../../broker/permissions/users.ts'
import { CLI } from '../../../harness/processes.ts'
import { Disks } from '../../frame/disks.ts'
import { Links } from '../../frame/links.ts'
import { until } from '../../frame/suite.ts'
import { move } from '../move.ts'
import { MovedGroups } from '../move-groups.ts'
import { type Layout, MovedNodes, type Program, propertiesText } from '../move-nodes.ts'
import { COPY, Load, PARTITIONS, SHARE_GROUP, SOURCE } from './load.ts'
import { allowLoad, expectOnlyOwnTopics, FIRST_USERS, securedClientSettings, securedNodeSettings } from './security.ts'

const LIMIT_MS = 120_000
const GROUP_RESOURCE = 32
const PREFERRED = 0
const TRANSACTION_KEY = 1
/** Errors that pass by themselves. A busy machine can cause an election or fence a broker at any time. */
const PASSING = [
  'INVALID_REPLICATION_FACTOR',
  'NOT_CONTROLLER',
  'REQUEST_TIMED_OUT',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE'
]
const QUORUM = { topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }] }

export interface Setup extends Layout {
  /** Brokers that are neither formatted nor started at first. */
  readonly spares?: readonly number[]
  readonly isSecured?: boolean
  readonly hasLinks?: boolean
  readonly hasDisks?: boolean
  /** The protocol of the copy's group. The default is classic. */
  readonly groupProtocol?: 'consumer'
  readonly hasShareConsumer?: boolean
  /** Members of consumer, share and streams groups, and share state, must outlast every step. */
  readonly hasGroups?: boolean
  readonly settings?: Record<string, string>
}

export class MixedCluster {
  readonly nodes: MovedNodes
  readonly links = new Links()
  readonly disks = new Disks()
  /** The programs that were the active controller while a node ran the other one. */
  readonly mixedControllers = new Set<Program>()
  /** The longest silences of all steps. */
  readonly longestMs = { producer: 0, copy: 0 }
  readonly #tools: Tools
  readonly #home: string
  readonly #setup: Setup
  readonly #groups = new MovedGroups()
  #load: Load | null = null
  #steps = 0

  constructor(tools: Tools, home: string, setup: Setup) {
    const format = [...(setup.format ?? []), ...(setup.isSecured ? FIRST_USERS : [])]
    this.nodes = new MovedNodes(tools.program, home, { ...setup, format })
    this.#tools = tools
    this.#home = home
    this.#setup = setup
  }

  get load(): Load {
    assert.ok(this.#load)
    return this.#load
  }

  /** The brokers that run. */
  get brokers(): number[] {
    return this.nodes.withRole('broker').filter(nodeId => this.nodes.programOf(nodeId))
  }

  /** Starts Apache Kafka on all nodes, and the load. */
  async start(): Promise<void> {
    const { nodes } = this
    const { spares = [], hasLinks, hasDisks, groupProtocol = 'classic', hasShareConsumer = false } = this.#setup
    const first = nodes.ids.filter(nodeId => !spares.includes(nodeId))
    mkdirSync(this.#home, { recursive: true })
    await nodes.configure(this.#nodeSettings(), hasLinks ? (nodeId, port) => this.links.proxy(nodeId, port) : undefined)
    if (hasDisks) for (const nodeId of nodes.ids) await this.disks.create(nodes.folderOf(nodeId))
    const [jars] = await Promise.all([kafkaJars(this.#tools), nodes.format(first)])
    for (const nodeId of first) nodes.startNode(nodeId, 'kafka')
    await this.inSync()
    await this.#prepare()
    this.#load = new Load({ jars, properties: this.#clientFile('load'), groupProtocol, hasShareConsumer })
    await this.#load.continues()
    await this.#continueGroups()
    // A single voter is an obstacle.
    if (nodes.withRole('controller').length > 1) await this.#moldau('move-in', 'check')
  }

  /** Runs `change`, checks the cluster, and prints the silences. */
  async step(name: string, change: () => Promise<void>): Promise<void> {
    const startMs = performance.now()
    this.load.begin()
    await change()
    await this.inSync()
    await this.#electPreferred()
    await this.load.continues()
    const { producer, copy } = this.load.longestSilencesMs
    this.longestMs.producer = Math.max(this.longestMs.producer, producer)
    this.longestMs.copy = Math.max(this.longestMs.copy, copy)
    this.#steps++
    for (const nodeId of this.brokers) await this.#useBroker(nodeId)
    await this.#continueGroups()
    const active = await this.activeController()
    const program = this.nodes.programOf(active) as Program
    if (this.nodes.ids.some(id => (this.nodes.programOf(id) ?? program) !== program)) this.mixedControllers.add(program)
    const silences = `silence ${seconds(producer)}, of the copy ${seconds(copy)}`
    console.log(`#   ${name}: ${seconds(performance.now() - startMs)}, ${silences}; controller ${active} (${program})`)
    for (const failure of this.load.failures.splice(0)) console.log(`#     new clients for the ${failure}`)
  }

  /** Replaces the program of a node in place. */
  async replace(nodeId: number, program: Program): Promise<void> {
    await this.step(`${program} on node ${nodeId}`, async () => {
      await this.nodes.endNode(nodeId, 'SIGTERM')
      this.nodes.startNode(nodeId, program)
    })
    const back = program === 'kafka' ? ['--back'] : []
    const text = await this.#moldau('move-in', 'status', ...back, '--wait', '60s', '-o', 'json')
    const { nodes } = JSON.parse(text) as { nodes: { nodeId: number; program: Program }[] }
    assert.deepEqual(
      nodes.map(each => [each.nodeId, each.program]),
      this.nodes.ids.filter(id => this.nodes.programOf(id)).map(id => [id, this.nodes.programOf(id)])
    )
  }

  /** Reassigns all replicas of a broker to another, as Kafka's tool does. Then stops and unregisters the broker. */
  async drain(from: number, to: number): Promise<void> {
    const topicsOf = async (remote: Remote) => (await remote.metadata(null)).topics
    const topics = (await this.#with(to, 'admin', topicsOf)).map(({ name, partitions }) => ({
      name: name ?? '',
      partitions: partitions.map(({ partitionIndex, replicaNodes }) => {
        // A topic that was created after `to` has joined may have a replica there already.
        const successor = [to, ...this.brokers].find(id => !replicaNodes.includes(id)) as number
        return { partitionIndex, replicas: replicaNodes.map(id => (id === from ? successor : id)) }
      })
    }))
    await this.#send(to, alterPartitionReassignments, { topics })
    await this.#until(`broker ${from} has no replicas`, to, async remote => {
      const partitions = (await topicsOf(remote)).flatMap(each => each.partitions)
      return partitions.every(each => !each.replicaNodes.includes(from)) || undefined
    })
    await this.nodes.endNode(from, 'SIGTERM')
    await this.#send(to, unregisterBroker, { brokerId: from })
  }

  /** Runs a Java program to its end, with the bootstrap servers as its first argument. It must succeed. */
  async runJava(name: string, ...words: string[]): Promise<string> {
    const output = join(this.#home, `${name}.out`)
    const child = launchJava(name, await kafkaJars(this.#tools), [this.nodes.bootstrap, ...words], { output })
    const [code] = await once(child, 'exit')
    const text = readFileSync(output, 'utf8').trim()
    assert.equal(code, 0, text.slice(-2000))
    return text
  }

  ask<A extends Api>(nodeId: number, api: A, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    return this.#with(nodeId, 'admin', remote => remote.any(api, request))
  }

  async activeController(): Promise<number> {
    return (await this.#quorum(this.brokers[0] as number)).leaderId
  }

  /** Resolves when no other broker lists this one. */
  async fenced(nodeId: number): Promise<void> {
    for (const other of this.brokers.filter(each => each !== nodeId)) {
      await this.#until(`broker ${nodeId} is fenced`, other, async remote => {
        return (await remote.metadata([])).brokers.every(each => each.nodeId !== nodeId) || undefined
      })
    }
  }

  /** Resolves when every broker that runs sees exactly these brokers and all replicas in sync, and every voter has all
   *  metadata. */
  async inSync(): Promise<void> {
    for (const nodeId of this.brokers) {
      await this.#until(`broker ${nodeId} sees all replicas in sync`, nodeId, async remote => {
        const { brokers, topics } = await remote.metadata(null)
        const partitions = topics.flatMap(each => each.partitions)
        const isInSync = partitions.every(
          each => each.leaderId >= 0 && each.isrNodes.length === each.replicaNodes.length
        )
        return (isInSync && `${brokers.map(each => each.nodeId).sort()}` === `${this.brokers}`) || undefined
      })
    }
    // The leader also remembers the fetches of a process that has ended, so only later ones count.
    const sinceMs = Date.now()
    const { highWatermark } = await this.#quorum(this.brokers[0] as number)
    await until('all voters have caught up', LIMIT_MS, async () => {
      const { currentVoters } = await this.#quorum(this.brokers[0] as number)
      const isCurrent = (each: (typeof currentVoters)[number]) =>
        each.logEndOffset >= highWatermark && each.lastFetchTimestamp > sinceMs
      return currentVoters.every(isCurrent) || undefined
    })
  }

  /** Runs a command of moldau as the administrator. It must succeed. */
  async #moldau(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await run(
      process.execPath,
      [CLI, ...words, '--config', this.#clientFile('admin')],
      {
        limitMs: LIMIT_MS
      }
    )
    assert.equal(code, 0, `moldau ${words.join(' ')}\n${stdout}${stderr}`)
    return stdout
  }

  async close(): Promise<void> {
    this.#load?.close()
    await Promise.all(this.nodes.ids.map(nodeId => this.nodes.endNode(nodeId, 'SIGKILL')))
    this.links.close()
    this.disks.close()
  }

  #nodeSettings(): Record<string, string> {
    const { spares = [], isSecured, settings } = this.#setup
    const count = this.nodes.withRole('broker').length - spares.length
    const replicas = String(count)
    const inSync = String(count - 1)
    return {
      ...move.settings,
      'default.replication.factor': replicas,
      'min.insync.replicas': inSync,
      'offsets.topic.replication.factor': replicas,
      'transaction.state.log.replication.factor': replicas,
      'transaction.state.log.min.isr': inSync,
      'share.coordinator.state.topic.replication.factor': replicas,
      'share.coordinator.state.topic.min.isr': inSync,
      // Each program reads snapshots of the other.
      'metadata.log.max.record.bytes.between.snapshots': '4096',
      ...(isSecured ? securedNodeSettings(this.#home) : {}),
      ...settings
    }
  }

  #clientSettings(user: 'admin' | 'load'): Record<string, string> {
    return this.#setup.isSecured ? securedClientSettings(this.#home, user) : {}
  }

  #clientFile(user: 'admin' | 'load'): string {
    const file = join(this.#home, `${user}.properties`)
    writeFileSync(file, propertiesText({ 'bootstrap.servers': this.nodes.bootstrap, ...this.#clientSettings(user) }))
    return file
  }

  async #prepare(): Promise<void> {
    const nodeId = this.brokers[0] as number
    const topics = [SOURCE, COPY, 'plain'].map(name => ({ name, numPartitions: PARTITIONS, replicationFactor: -1 }))
    await this.#send(nodeId, createTopics, { topics, timeoutMs: LIMIT_MS })
    if (this.#setup.isSecured) await this.#with(nodeId, 'admin', allowLoad)
    if (this.#setup.hasShareConsumer)
      await this.#set(nodeId, GROUP_RESOURCE, SHARE_GROUP, 'share.auto.offset.reset', 'earliest')
    await this.inSync()
  }

  /** Sends requests that a new client needs or that the broker forwards, each in the newest version that the broker offers. */
  async #useBroker(nodeId: number): Promise<void> {
    const topics = [{ name: `step-${this.#steps}-${nodeId}`, numPartitions: 1, replicationFactor: -1 }]
    await this.#send(nodeId, createTopics, {
      topics,
      timeoutMs: LIMIT_MS,
      validateOnly: nodeId !== this.brokers.at(-1)
    })
    await this.#send(nodeId, alterPartitionReassignments, { topics: [] })
    await this.#send(nodeId, findCoordinator, { keyType: TRANSACTION_KEY, coordinatorKeys: ['load-producer'] })
    await this.#send(nodeId, initProducerId, { transactionalId: null })
    if (this.#setup.isSecured) await this.#with(nodeId, 'load', expectOnlyOwnTopics)
  }

  async #continueGroups(): Promise<void> {
    if (!this.#setup.hasGroups) return
    await this.#groups.continueWith((api, request) =>
      Promise.all(this.brokers.map(nodeId => this.ask(nodeId, api, request)))
    )
  }

  /** Gives each broker its share of the leaders and coordinators. */
  async #electPreferred(): Promise<void> {
    await this.#until('the preferred replicas lead', this.brokers[0] as number, async remote => {
      const partitions = (await remote.metadata(null)).topics.flatMap(each => each.partitions)
      if (partitions.every(each => each.leaderId === each.replicaNodes[0])) return true
      await remote.any(electLeaders, { electionType: PREFERRED, topicPartitions: null })
      return undefined
    })
  }

  #quorum(through: number) {
    return this.#until('the quorum has a leader', through, async remote => {
      const response = await remote.any(describeQuorum, QUORUM)
      return errorsIn(response).length === 0 ? response.topics[0]?.partitions[0] : undefined
    })
  }

  #set(nodeId: number, resourceType: number, resourceName: string, name: string, value: string): Promise<void> {
    const resources = [{ resourceType, resourceName, configs: [{ name, value }] }]
    return this.#send(nodeId, incrementalAlterConfigs, { resources })
  }

  /** A request that is repeated may be carried out twice. */
  async #send<A extends Api>(nodeId: number, api: A, request: RequestDraft<A>): Promise<void> {
    await until(`${api.name} through broker ${nodeId}`, LIMIT_MS, async () => {
      const errors = errorsIn(await this.ask(nodeId, api, request))
      if (errors.some(name => PASSING.includes(name))) return undefined
      const others = errors.filter(name => name !== 'TOPIC_ALREADY_EXISTS')
      assert.deepEqual(others, [], `${api.name} through broker ${nodeId}: ${others}`)
      return true
    })
  }

  /** Asks a broker that may still be starting. */
  #until<T>(what: string, nodeId: number, ask: (remote: Remote) => Promise<T | undefined>): Promise<T> {
    return until(what, LIMIT_MS, async () => {
      this.nodes.checkRunning()
      try {
        return await this.#with(nodeId, 'admin', ask)
      } catch (error) {
        if (!isFailure(error)) throw error
        return undefined
      }
    })
  }

  async #with<T>(nodeId: number, user: 'admin' | 'load', use: (remote: Remote) => Promise<T>): Promise<T> {
    const [host = '', port] = this.nodes.brokers.find(each => each.nodeId === nodeId)?.address.split(':') ?? []
    const network = await clientNetwork(new Map(Object.entries(this.#clientSettings(user))))
    const remote = await Remote.connect({ addresses: [{ host, port: Number(port) }], network, silenceMs: 30_000 })
    try {
      return await use(remote)
    } finally {
      remote.close()
    }
  }
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
