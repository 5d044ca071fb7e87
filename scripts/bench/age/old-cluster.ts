// A simulated broker with a tiered topic, whose partitions have uploaded a segment every minute for any length of time.
import assert from 'node:assert/strict'
import type { Services } from '../../../broker/handlers/base/services.ts'
import type { Partition } from '../../../broker/partitions/partition/partition.ts'
import { connect } from '../../../clients/connection.ts'
import { JOB } from '../../../clients/simulate/models/admin/broker-jobs.ts'
import { BROKER_PORT } from '../../../clients/simulate/world/layout.ts'
import { type SimClient, SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { formatRemoteLog } from '../../../protocol/cluster/remote-log.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { REMOTE_LOG, resourceOf } from '../../../replication/metadata/store-state.ts'
import { partitionFolder } from '../../../storage/remote/keys.ts'
import { batchOf, ComputedLog, LIST_SEGMENTS, MINUTE_MS, TOPIC } from './computed-log.ts'
import { ComputedStore } from './computed-store.ts'

/** In simulated time. It only ends a task that hangs. */
const LIMIT_MS = 30 * 86_400_000
const STEP_LIMIT_MS = 10 * MINUTE_MS

type Settings = Readonly<Record<string, string | number>>

export interface Size {
  readonly partitions: number
  readonly segments: number
  /** With fewer lists than a broker's 64, a younger log has the large lists of an old one. */
  readonly listsMax: number
}

export interface Variant {
  readonly settings?: Settings
  /** Retention keeps the log at its age, instead of keeping everything. */
  readonly expires?: boolean
}

export class OldCluster {
  readonly size: Size
  readonly log: ComputedLog
  readonly store: ComputedStore
  /** Runs the events, also those of a cluster that has taken its place. */
  readonly world: SimulatedCluster
  topicId = ''
  readonly #settings: Settings
  #current: SimulatedCluster
  #client: SimClient

  static async start(size: Size, variant: Variant): Promise<OldCluster> {
    const cluster = new OldCluster(size, variant.settings ?? {})
    await cluster.world.start()
    await cluster.#createTopic(variant.expires ? (size.segments + 1) * MINUTE_MS : -1)
    await cluster.#addSegments()
    await cluster.restart()
    await cluster.uploadToEach()
    if (cluster.services.config.get('moldau.remote.backup.interval.ms') > 0)
      await cluster.run(cluster.services.backup.takeSnapshot('checked', JOB))
    return cluster
  }

  private constructor(size: Size, settings: Settings) {
    this.size = size
    this.#settings = settings
    this.world = this.#clusterOf('old')
    this.#current = this.world
    this.#client = this.world.client('operator')
    this.log = new ComputedLog(size.segments, Math.floor(this.#client.clock.nowMs()))
    this.store = new ComputedStore(this.#client.clock, this.log)
  }

  #clusterOf(seed: string, beside?: SimulatedCluster): SimulatedCluster {
    const listLimits = { inlineMax: 12, listSegments: LIST_SEGMENTS, listsMax: this.size.listsMax }
    // Any waiting record is uploaded in the next round, so one record a minute gives one segment a minute.
    const uploads = { 'moldau.remote.store': 'file:///computed', 'moldau.remote.upload.max.age.ms': 1 }
    const settings = { ...uploads, 'log.local.retention.ms': MINUTE_MS, ...this.#settings }
    const tieringOf = () => ({ store: this.store, listLimits })
    return new SimulatedCluster({ seed, settings, tieringOf, ...(beside && { beside }) })
  }

  async #createTopic(retentionMs: number): Promise<void> {
    const configs = [
      { name: 'remote.storage.enable', value: 'true' },
      { name: 'retention.ms', value: String(retentionMs) }
    ]
    const topic = { name: TOPIC, numPartitions: this.size.partitions, replicationFactor: 1, configs }
    const [created] = (await this.send(createTopics, 7, { topics: [topic], timeoutMs: 60_000 })).topics
    assert.equal(created!.errorMessage, null)
    this.topicId = created!.topicId
  }

  /** A leader whose log ends before its remote log continues from the end of that. */
  async #addSegments(): Promise<void> {
    const value = formatRemoteLog(await this.log.entryWith(this.size.listsMax))
    const commits = Array.from({ length: this.size.partitions }, (_, partition) => {
      const id = { topicId: this.topicId, partition }
      this.store.fill(partitionFolder(id))
      const change = { resource: resourceOf(id), name: REMOTE_LOG, value, expectedSequence: 0, leaderEpoch: 0 }
      return this.services.tiering.state.commit(change)
    })
    assert((await this.run(Promise.all(commits))).every(Boolean), 'the controller accepts the entries')
  }

  get services(): Services {
    return this.#current.node(1).services!
  }

  /** Waits until the broker leads all partitions of the topic. */
  async leaders(topic = TOPIC): Promise<Partition[]> {
    const found = (): (Partition | null)[] =>
      Array.from(
        { length: this.size.partitions },
        (_, at) => this.services.partitions.locate(topic, null, at).partition
      )
    await this.until(`the leaders of ${topic}`, () => found().every(Boolean))
    return found() as Partition[]
  }

  async restart(): Promise<void> {
    this.#current.node(1).kill()
    await this.run(this.#current.node(1).start())
  }

  /** The cluster is lost, and an empty one with the same store takes its place. */
  async replace(): Promise<void> {
    this.#current.node(1).kill()
    this.#current = this.#clusterOf('new', this.world)
    this.#client = this.#current.client('operator')
    await this.run(this.#current.node(1).start())
  }

  async writeToEach(): Promise<Partition[]> {
    const leaders = await this.leaders()
    for (const each of leaders) each.append(batchOf(0, Math.floor(this.#client.clock.nowMs())))
    return leaders
  }

  async uploadToEach(): Promise<void> {
    const leaders = await this.writeToEach()
    await this.until('the uploads', () => leaders.every(each => each.remote.endOffset === each.logEndOffset))
  }

  /** Writes a record to each partition every minute. */
  async work(minutes: number): Promise<void> {
    for (let minute = 0; minute < minutes; minute++) {
      await this.writeToEach()
      await this.world.run(MINUTE_MS)
    }
  }

  async send<A extends Api>(api: A, version: number, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    const connection = await this.run(connect(this.#current.node(1).host, BROKER_PORT, this.#client))
    return await this.run(connection.send(api, version, request)).finally(() => connection.destroy())
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.world.until(work, LIMIT_MS)
  }

  /** Looks once a second, because a look after each event would cost more than the broker's work. */
  async until(what: string, holds: () => boolean, limitMs = STEP_LIMIT_MS): Promise<void> {
    for (const endMs = this.world.nowMs + limitMs; !holds(); await this.world.run(1000))
      assert(this.world.nowMs < endMs, `never happened: ${what}`)
  }

  end(): void {
    this.world.end()
    this.#current.end()
  }
}
