// One of the clusters that use the store in the course of a run, with its own network, clients and faults.

import type { Backup } from '../../../broker/features/backup/backup.ts'
import type { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { pause } from '../../../storage/files/pause.ts'
import { Contents } from '../checkers/snapshots/contents.ts'
import type { RetainedSnapshots } from '../checkers/snapshots/retained-snapshots.ts'
import type { StoredSnapshot } from '../checkers/snapshots/stored-snapshot.ts'
import { Injector } from '../faults/injector.ts'
import { WorldArena } from '../faults/world-arena.ts'
import { ArchiveAdmin } from '../models/archives/archive-admin.ts'
import { raiseOffsets } from '../models/high-offsets.ts'
import { TopicDeleter } from '../models/topic-deleter.ts'
import { Courier, type Room } from '../world/courier.ts'
import { BROKER_PORT } from '../world/layout.ts'
import type { Statistics } from '../world/statistics.ts'
import type { SimStore } from '../world/store.ts'
import { Violation } from '../world/violation.ts'
import { type SimClient, SimulatedCluster, type SimulatedClusterOptions } from '../world/world.ts'
import { Acknowledged } from './acknowledged.ts'
import { Clients } from './clients.ts'
import { checkConsistent, SINGLES, TOPIC_SETTINGS, TOPICS } from './topics.ts'

const CLIENT_HOST = 'applications'
const STEP_MS_MAX = 30

export interface SiteParts {
  readonly store: SimStore
  readonly kept: RetainedSnapshots
  readonly statistics: Statistics
  readonly fail: (error: unknown) => void
}

export interface SiteCopy {
  readonly disks: readonly MemoryFiles[]
  readonly acknowledged: Acknowledged
}

export class Site {
  readonly cluster: SimulatedCluster
  readonly room: Room & SimClient
  readonly acknowledged: Acknowledged
  readonly clients: Clients
  readonly injector: Injector
  readonly deleter: TopicDeleter
  /** Those that it has written, oldest first. */
  readonly snapshots: Contents[] = []
  /** The store has a snapshot that this cluster knows nothing of, so it must change nothing there. */
  isBehind = false
  /** Another cluster has used the store, and its writes may still arrive. */
  hadRival = false
  readonly #o: SiteParts
  readonly #admin: ArchiveAdmin
  readonly #slowed = new WeakSet<Backup>()

  constructor(o: SiteParts, options: SimulatedClusterOptions, siteCopy?: SiteCopy) {
    this.#o = o
    const cluster = new SimulatedCluster({
      ...options,
      tieringOf: process => o.store.optionsFor(process, (kind, key) => this.#changes(kind, key))
    })
    this.cluster = cluster
    for (const [at, disk] of siteCopy?.disks.entries() ?? []) cluster.nodes[at]!.disk.replaceBy(disk)
    const bootstrap = new Map(cluster.nodes.map(({ id, host }) => [id, { host, port: BROKER_PORT }]))
    this.room = { ...cluster.client(CLIENT_HOST), bootstrap }
    this.acknowledged = siteCopy?.acknowledged ?? new Acknowledged()
    this.clients = new Clients(this.room, this.acknowledged, o.statistics)
    this.#admin = new ArchiveAdmin(new Courier(this.room, 'admin'))
    const arena = new WorldArena(cluster, [CLIENT_HOST], new Map(), o.store)
    this.deleter = new TopicDeleter({
      nodes: cluster.nodes,
      newRoom: () => this.room,
      // A rival may have the topic too, or keep this cluster from writing.
      objects: () => (this.hadRival ? [] : o.store.bucket.objects),
      wasDiskFull: () => false,
      onFailed: o.fail
    })
    arena.deleter = this.deleter
    this.injector = new Injector(arena, this.room.clock, () => {})
    cluster.onEnded = ({ failure }) => {
      if (failure !== null) o.fail(failure)
    }
  }

  async start(): Promise<void> {
    await Promise.all(this.cluster.nodes.map(each => each.start()))
  }

  async createTopics(): Promise<void> {
    const created = TOPICS.map(topic => {
      const replicas = SINGLES.includes(topic) ? 1 : this.cluster.layout.replicationFactor
      return this.#admin.create(topic, replicas, { 'internal.segment.bytes': 2000, ...TOPIC_SETTINGS[topic] })
    })
    await Promise.all(created)
  }

  /** The checks count the orders by their offsets, so these begin at 0. */
  async raiseOffsets(): Promise<void> {
    const topics = TOPICS.filter(each => each !== 'orders')
    await Promise.all(topics.map(topic => raiseOffsets(this.cluster.nodes, this.room, topic)))
  }

  startClients(): void {
    this.clients.run().catch(this.#o.fail)
  }

  siteCopy(): SiteCopy {
    return { disks: this.cluster.nodes.map(each => each.disk.snapshot()), acknowledged: this.acknowledged.copy() }
  }

  end(): void {
    this.injector.heal()
    this.room.process.end()
    this.cluster.end()
  }

  /** Called after every event. */
  look(): void {
    for (const { services } of this.cluster.active.splice(0))
      if (services !== null && !this.#slowed.has(services.backup)) this.#slowSteps(services.backup)
  }

  /** Computing takes no simulated time. Without these delays, no commit or election would fit between two steps. */
  #slowSteps(backup: Backup): void {
    const { random } = this.room
    const answer = backup.answer.bind(backup)
    this.#slowed.add(backup)
    backup.answer = async (request, job) => {
      if (['hold', 'offsets', 'ends'].includes(request.kind)) {
        this.clients.hurry()
        if (random.isOneIn(12)) this.#moveLeader()
        if (random.isOneIn(2)) await pause(backup.parts.clock, random.below(STEP_MS_MAX))
      }
      return await answer(request, job)
    }
  }

  #moveLeader(): void {
    const topic = this.room.random.pick(TOPICS.filter(each => !SINGLES.includes(each)))
    this.#admin.move({ topic, replicationFactor: this.cluster.layout.replicationFactor }).catch(this.#o.fail)
  }

  #changes(kind: 'put' | 'delete', key: string): void {
    if (this.isBehind) this.#o.fail(new Violation('one-writer', `a cluster on old disks sends a ${kind} of ${key}`))
    if (kind === 'put') this.#o.kept.sent(key, snapshot => this.#check(snapshot))
  }

  #check(snapshot: StoredSnapshot): void {
    const contents = new Contents(snapshot)
    checkConsistent(contents)
    this.acknowledged.check(contents)
    this.snapshots.push(contents)
    this.snapshots.sort((one, other) => one.snapshot.name.number - other.snapshot.name.number)
  }
}
