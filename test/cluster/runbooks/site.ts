// A cluster of real processes on which a test follows a runbook, and the application that runs meanwhile: the soak's
// idempotent producer and kafkajs group, whose ledger is compared with the logs at the end.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { keepingAlive } from '../../../broker/runtime/clock.ts'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { Dice } from '../../../clients/simulate/world/random.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { checkPartition } from '../../../scripts/soak/check.ts'
import { Notes, SoakConsumer, SoakProducer, TOPIC } from '../../../scripts/soak/load.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { CLI } from '../../harness/processes.ts'
import { eventually, LIMIT_MS, until } from '../../harness/waiting.ts'
import { moldau, RoleNodes } from '../role-nodes.ts'

export const PARTITIONS = [0, 1, 2]
const SETTINGS = [
  'offsets.topic.num.partitions=1',
  'transaction.state.log.num.partitions=1',
  'group.initial.rebalance.delay.ms=0',
  'auto.create.topics.enable=false'
]

/** A test, or whatever else ends the nodes and clients. */
interface Owner {
  teardown(cleanUp: () => Promise<void>): void
}

/** Runs a command that must succeed, and returns its output. */
export async function must(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(process.execPath, [CLI, ...words], { env: { NODE_OPTIONS: '' } })
  assert.equal(code, 0, `moldau ${words.join(' ')}: ${stdout}${stderr}`)
  return stdout
}

export class Site {
  readonly nodes: RoleNodes
  readonly ids: readonly number[]
  readonly settings: readonly string[]

  private constructor(nodes: RoleNodes, count: number, more: readonly string[]) {
    this.nodes = nodes
    this.ids = Array.from({ length: count }, (_, index) => index + 1)
    this.settings = [
      ...SETTINGS,
      `default.replication.factor=${count}`,
      `min.insync.replicas=${Math.min(2, count)}`,
      ...more
    ]
  }

  /** Starts static voters. */
  static async start(t: Owner, count: number, ...more: string[]): Promise<Site> {
    const site = await Site.configure(t, count, ...more)
    await site.start(...site.ids)
    return site
  }

  static async configure(t: Owner, count: number, ...more: string[]): Promise<Site> {
    const site = new Site(await RoleNodes.in(temporaryDirectory()), count, more)
    const { nodes, ids, settings } = site
    t.teardown(() => nodes.killAll())
    const voters = `controller.quorum.voters=${ids.map(id => `${id}@${nodes.address(id, 'controller')}`)}`
    for (const id of ids) nodes.configure(id, 'broker,controller', [], voters, ...settings)
    return site
  }

  get brokers(): string[] {
    return this.ids.map(id => this.nodes.address(id, 'broker'))
  }

  get kafka(): Kafka {
    return new Kafka({ brokers: this.brokers, logLevel: logLevel.NOTHING, connectionTimeout: LIMIT_MS })
  }

  start(...ids: number[]): Promise<string[]> {
    return Promise.all(ids.map(id => this.nodes.start(id)))
  }

  async kill(...ids: number[]): Promise<void> {
    await Promise.all(ids.map(id => this.nodes.end(id, 'SIGKILL')))
  }

  async loseDisks(...ids: number[]): Promise<void> {
    await this.kill(...ids)
    for (const id of ids) rmSync(this.nodes.directory(id), { recursive: true })
  }

  /** The words of `line` are separated by spaces. */
  run(line: string): Promise<string> {
    return must(...line.split(' '), '-b', this.brokers.join())
  }

  /** Waits until `moldau doctor` reports this, and returns the matching text. */
  async diagnosis(pattern: RegExp): Promise<string> {
    const doctor = () => moldau('doctor', '-b', this.brokers.join())
    return pattern.exec(await eventually(doctor, text => pattern.test(text)))![0]
  }

  /** Waits until each partition has these in-sync replicas. */
  async inSync(...ids: number[]): Promise<void> {
    const isrs = async (): Promise<string[]> => {
      const admin = this.kafka.admin()
      await admin.connect()
      const { topics } = await admin.fetchTopicMetadata().finally(() => admin.disconnect())
      return topics.flatMap(topic => topic.partitions.map(each => each.isr.toSorted().join()))
    }
    await eventually(isrs, all => all.every(each => each === ids.join()), { pauseMs: 200 })
  }

  /** The record id at each offset of each partition. */
  async logs(): Promise<number[][]> {
    const logs = PARTITIONS.map((): number[] => [])
    for await (const { partition, message } of this.kafka.replay({ topics: [TOPIC] }))
      logs[partition]![Number(message.offset)] = Number(message.value)
    return logs
  }
}

export class Application {
  readonly notes: Notes
  readonly #site: Site
  readonly #producer: SoakProducer
  readonly #consumer: SoakConsumer
  readonly #producing: Promise<void>

  private constructor(site: Site, notes: Notes) {
    const layout = site.ids.map(nodeId => ({ nodeId, host: '127.0.0.1', port: site.nodes.port(nodeId, 'broker') }))
    this.notes = notes
    this.#site = site
    // A producer that continues a ledger needs record ids of its own.
    this.#producer = new SoakProducer({
      index: notes.ackedBatches,
      layout,
      partitions: PARTITIONS.length,
      notes,
      random: new Dice('runbook')
    })
    this.#consumer = new SoakConsumer('runbook', layout, notes)
    this.#producing = this.#producer.run()
  }

  /** With `notes`, the application continues that ledger in an existing topic. */
  static async start(t: Owner, site: Site, notes?: Notes): Promise<Application> {
    if (notes === undefined) await site.run(`topic create ${TOPIC} -p ${PARTITIONS.length}`)
    const application = new Application(site, notes ?? new Notes(PARTITIONS.length))
    t.teardown(() => application.#abandon())
    await application.#consumer.start()
    await application.continues()
    return application
  }

  /** Waits until each partition has accepted another batch, and the group has read it. */
  async continues(): Promise<void> {
    const { acked, consumed, wrong } = this.notes
    const counts = acked.map(each => each.length)
    const hasRead = (partition: number) =>
      consumed[partition]!.has(acked[partition]![counts[partition]!]?.baseOffset ?? -1)
    await until(() => wrong.length > 0 || PARTITIONS.every(hasRead), 'the application continues')
    assert.deepEqual(wrong, [])
  }

  /** Loses all disks while the producer runs. The consumer stops first, because kafkajs cannot stop without a broker. */
  async loseCluster(): Promise<void> {
    await this.#consumer.stop()
    await this.#site.loseDisks(...this.#site.ids)
    await this.#abandon()
  }

  async #abandon(): Promise<void> {
    this.#producer.abandon()
    await keepingAlive(Promise.all([this.#producing, this.#consumer.stop()]))
  }

  /** Stops, and returns each difference between the ledger and the logs. */
  async finish(): Promise<string[]> {
    const { notes } = this
    await this.continues()
    this.#producer.stop()
    await this.#producing
    const logs = await this.#site.logs()
    await until(
      () => logs.every((ids, partition) => notes.consumed[partition]!.has(ids.length - 1)),
      'the group is at the end'
    )
    await this.#consumer.stop()
    return [...notes.wrong, ...logs.flatMap((ids, partition) => checkPartition(partition, ids, notes))]
  }
}
