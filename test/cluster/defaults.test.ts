// Nodes whose files name only ids, addresses and directories, under a producer and two groups without options. Each
// node in turn is killed and loses its disk. No acknowledged record may be lost, doubled or left unread.
import { rmSync, writeFileSync } from 'node:fs'
import type { Consumer } from 'kafkajs'
import { type Test, test } from 'tap'
import { Kafka, logLevel } from '../../clients/kafkajs/index.ts'
import { parseAddresses } from '../../clients/operations/requests/addresses.ts'
import { describeQuorum } from '../../clients/operations/requests/quorum.ts'
import { Remote } from '../../clients/operations/requests/remote.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { eventually, until } from '../harness/waiting.ts'
import { withSlashes } from '../systems.ts'
import { RoleNodes } from './role-nodes.ts'

const IDS = [1, 2, 3]
const TOPIC = 'orders'
const SENDERS = 8
const RECORDS_PER_STEP = 200
const LONG = { timeout: 400_000 }

class Cluster {
  readonly nodes: RoleNodes
  readonly kafka: Kafka

  constructor(t: Test, nodes: RoleNodes) {
    this.nodes = nodes
    this.kafka = new Kafka({ brokers: IDS.map(id => nodes.address(id, 'broker')), logLevel: logLevel.NOTHING })
    t.teardown(() => nodes.killAll())
  }

  async start(id: number, ...quorum: string[]): Promise<void> {
    const { nodes } = this
    const lines = [
      `node.id=${id}`,
      `listeners=PLAINTEXT://${nodes.address(id, 'broker')},CONTROLLER://${nodes.address(id, 'controller')}`,
      'controller.listener.names=CONTROLLER',
      `log.dirs=${withSlashes(nodes.directory(id))}`
    ]
    writeFileSync(nodes.file(id), [...lines, ...quorum].join('\n'))
    await nodes.start(id)
  }

  async loseDisk(id: number): Promise<void> {
    await this.nodes.end(id, 'SIGKILL')
    rmSync(this.nodes.directory(id), { recursive: true })
  }

  /** Waits until all three nodes are voters. */
  async voting(): Promise<void> {
    const remote = await Remote.connect({ addresses: parseAddresses(this.nodes.address(1, 'broker'), 'test') })
    const hasAll = async () => (await remote.persist(() => describeQuorum(remote))).voters.length === IDS.length
    await until(hasAll, 'three voters').finally(() => remote.close())
  }

  /** Waits until all partitions, also the internal ones, are in sync on all three nodes. */
  async replicated(): Promise<void> {
    const lacking = async (): Promise<string[]> => {
      const admin = this.kafka.admin()
      await admin.connect()
      const { topics } = await admin.fetchTopicMetadata().finally(() => admin.disconnect())
      return topics.filter(each => each.partitions.some(({ isr }) => isr.length < IDS.length)).map(each => each.name)
    }
    await eventually(lacking, names => names.length === 0, { pauseMs: 200 })
  }
}

class Group {
  readonly handled = new Set<string>()
  readonly #consumer: Consumer

  constructor(t: Test, kafka: Kafka, groupId: string) {
    this.#consumer = kafka.consumer({ groupId })
    t.teardown(() => this.stop())
  }

  async start(): Promise<void> {
    await this.#consumer.connect()
    await this.#consumer.subscribe({ topics: [TOPIC] })
    await this.#consumer.run({ eachMessage: async ({ message }) => void this.handled.add(String(message.value)) })
  }

  stop(): Promise<void> {
    return this.#consumer.disconnect()
  }
}

class Application {
  readonly #kafka: Kafka
  readonly #acknowledged: string[] = []
  readonly #running: Group
  /** Is stopped during the faults, so it depends on its committed offsets alone. */
  readonly #resting: Group
  #sending: Promise<unknown> = Promise.resolve()
  #isStopping = false
  #count = 0
  /** A new group starts at the end, so it owes only the records from this index on. */
  #firstOwed = 0

  constructor(t: Test, kafka: Kafka) {
    this.#kafka = kafka
    this.#running = new Group(t, kafka, 'shipping')
    this.#resting = new Group(t, kafka, 'billing')
    t.teardown(() => {
      this.#isStopping = true
    })
  }

  async start(): Promise<void> {
    const producer = this.#kafka.producer()
    await producer.connect()
    const send = async (): Promise<void> => {
      while (!this.#isStopping) {
        const value = String(this.#count++)
        // A rejected send may or may not be stored, but never twice.
        await producer.send({ topic: TOPIC, messages: [{ value }] }).then(
          () => this.#acknowledged.push(value),
          () => {}
        )
      }
    }
    this.#sending = Promise.all(Array.from({ length: SENDERS }, send)).finally(() => producer.disconnect())
    const groups = [this.#running, this.#resting]
    await Promise.all(groups.map(each => each.start()))
    await until(() => groups.every(each => each.handled.size > 0), 'both groups to read')
    this.#firstOwed = this.#count
    await this.#resting.stop()
  }

  /** Waits until more records are acknowledged, and the running group has read them. */
  async continues(): Promise<void> {
    const index = this.#acknowledged.length + RECORDS_PER_STEP
    await until(() => this.#running.handled.has(this.#acknowledged[index]!), 'more records to be written and read')
  }

  async check(t: Test): Promise<void> {
    await this.#resting.start()
    await this.continues()
    this.#isStopping = true
    await this.#sending
    const stored: string[] = []
    for await (const { message } of this.#kafka.replay({ topics: [TOPIC] })) stored.push(String(message.value))
    const groups = [this.#running, this.#resting]
    // The topic has one partition, so a group that has the last record will get no earlier one.
    await until(() => groups.every(each => each.handled.has(stored.at(-1)!)), 'both groups to reach the end')
    const distinct = new Set(stored)
    const owed = this.#acknowledged.filter(each => Number(each) >= this.#firstOwed)
    const result = {
      lost: this.#acknowledged.filter(each => !distinct.has(each)).length,
      doubled: stored.length - distinct.size,
      unread: owed.filter(value => groups.some(each => !each.handled.has(value))).length
    }
    t.strictSame(result, { lost: 0, doubled: 0, unread: 0 }, `of ${this.#acknowledged.length} acknowledged records`)
  }
}

async function loseEachDisk(cluster: Cluster, application: Application): Promise<void> {
  for (const id of IDS) {
    await cluster.replicated()
    await cluster.loseDisk(id)
    await application.continues()
    await cluster.nodes.start(id)
    await application.continues()
  }
  await cluster.replicated()
}

test('three nodes lose their disks in turn', LONG, async t => {
  const cluster = new Cluster(t, await RoleNodes.in(temporaryDirectory()))
  const voters = IDS.map(id => `${id}@${cluster.nodes.address(id, 'controller')}`)
  await Promise.all(IDS.map(id => cluster.start(id, `controller.quorum.voters=${voters}`)))
  const application = new Application(t, cluster.kafka)
  await application.start()
  await loseEachDisk(cluster, application)
  await application.check(t)
})

test('a cluster that has grown from one node loses its disks in turn', LONG, async t => {
  const cluster = new Cluster(t, await RoleNodes.in(temporaryDirectory()))
  await cluster.start(1)
  const application = new Application(t, cluster.kafka)
  await application.start()
  const controllers = IDS.map(id => cluster.nodes.address(id, 'controller'))
  for (const id of [2, 3]) {
    await cluster.start(id, `controller.quorum.bootstrap.servers=${controllers}`)
    await application.continues()
  }
  await cluster.voting()
  await loseEachDisk(cluster, application)
  await application.check(t)
})
