// What befalls a cluster with a back-up, and what its operator does about it. The usual faults go on meanwhile.

import { pause } from '../../../storage/files/pause.ts'
import type { Contents } from '../checkers/snapshots/contents.ts'
import { isLater } from '../checkers/snapshots/retained-snapshots.ts'
import { isWhole } from '../checkers/whole.ts'
import { type Frame, TICK_MS } from '../frame.ts'
import { SKEW_MS } from '../workloads/run-settings.ts'
import type { Disaster } from '../world/fault-kinds.ts'
import { demand } from '../world/violation.ts'
import type { SimClient } from '../world/world.ts'
import { Operator } from './operator.ts'
import type { Site, SiteCopy } from './site.ts'
import { checkRestored, SINGLES, TOPICS } from './topics.ts'

export const HISTORY_MS = 10_000
/** A mistake can be undone only within the history. */
const MISTAKE_MS = 4000

export class Disasters {
  readonly operator = new Operator()
  readonly sites: Site[] = []
  /** The cluster that counts, and that the faults hit. */
  current: Site
  readonly #frame: Frame
  readonly #room: SimClient
  readonly #newSite: (number: number, siteCopy?: SiteCopy) => Site

  constructor(frame: Frame, room: SimClient, newSite: (number: number, siteCopy?: SiteCopy) => Site) {
    this.#frame = frame
    this.#room = room
    this.#newSite = newSite
    this.current = this.#add()
  }

  /** The current cluster must have written a snapshot. */
  strike(disaster: Disaster): Promise<void> {
    switch (disaster) {
      case 'restore':
      case 'restore-earlier':
        return this.#loseCluster(disaster === 'restore-earlier')
      case 'take-over':
        return this.#takeOver()
      case 'old-disks':
        return this.#startOnOldDisks()
      case 'clone':
        return this.#clone()
      case 'lost-partition':
        return this.#losePartition()
      case 'deleted-topic':
        return this.#deleteTopic()
    }
  }

  /** Resolves when the current cluster has written a snapshot that it has taken after the call. */
  async nextSnapshot(): Promise<void> {
    const site = this.current
    const sinceMs = this.#room.clock.nowMs()
    const isRefused = (): boolean =>
      site.hadRival && site.cluster.nodes.some(each => each.services?.tiering.access.health?.failure?.isRefusal)
    await this.#frame.finish(
      'a snapshot is written',
      this.#claimUntil(() => hasSnapshotSince(site, sinceMs), isRefused)
    )
  }

  async #claimUntil(isDone: () => boolean, isRefused: () => boolean): Promise<void> {
    for (; !isDone(); await pause(this.#room.clock, TICK_MS)) if (isRefused()) await this.operator.claim(this.current)
  }

  #add(siteCopy?: SiteCopy): Site {
    const site = this.#newSite(this.sites.length, siteCopy)
    this.sites.push(site)
    return site
  }

  async #start(site: Site): Promise<Site> {
    await this.#frame.finish('another cluster has started', site.start())
    return site
  }

  async #loseCluster(goesBack: boolean): Promise<void> {
    const { clock, random } = this.#room
    const { snapshots } = this.current
    const kept = snapshots.filter(each => each.snapshot.name.takenMs > clock.nowMs() - HISTORY_MS + SKEW_MS)
    const wanted = goesBack && kept.length > 0 ? random.pick(kept) : snapshots.at(-1)!
    this.current.end()
    this.current = await this.#start(this.#add())
    await this.#restore(this.current, wanted, goesBack)
  }

  async #restore(site: Site, { snapshot: wanted }: Contents, goesBack: boolean): Promise<void> {
    const check = async (key: string): Promise<void> => {
      const contents = this.sites.flatMap(each => each.snapshots).find(each => each.snapshot.key === key)
      demand(
        contents !== undefined && (goesBack ? key === wanted.key : !isLater(wanted.name, contents.snapshot.name)),
        'cut-restorable',
        () => `the restore has taken ${key}, not ${wanted.key}`
      )
      site.acknowledged.restored(contents)
      // Retention would overtake the reader of `expiring`. The next snapshot shows what that topic has.
      const reads = TOPICS.filter(topic => topic !== 'expiring').map(async topic =>
        checkRestored(contents, topic, await site.clients.read(topic, contents.startOf(topic)))
      )
      await Promise.all(reads)
    }
    const atMs = goesBack ? wanted.name.takenMs : undefined
    await this.#frame.finish('the restore has finished', this.operator.restore(site, atMs, check))
    site.startClients()
  }

  async #takeOver(): Promise<void> {
    const mistaken = await this.#start(this.#add())
    await this.#restore(mistaken, this.current.snapshots.at(-1)!, false)
    this.#room.clock.after(2 * MISTAKE_MS, () => mistaken.end())
    await this.#frame.advance(this.#room.random.below(MISTAKE_MS))
    this.current.hadRival = true
    await this.nextSnapshot()
    mistaken.end()
  }

  /** A cluster on the disks as they were `ageMs` ago. It is not started. */
  async #copy(ageMs: number): Promise<Site> {
    const sinceMs = this.#room.clock.nowMs()
    const copy = this.#add(this.current.siteCopy())
    await this.#frame.advance(ageMs)
    copy.isBehind = hasSnapshotSince(this.current, sinceMs)
    copy.hadRival = true
    copy.startClients()
    return copy
  }

  async #startOnOldDisks(): Promise<void> {
    const old = await this.#copy(MISTAKE_MS)
    this.current.end()
    this.current = await this.#start(old)
    await this.#frame.advance(MISTAKE_MS)
    old.isBehind = false
  }

  /** Of a cluster and a fresh clone, either may keep the store, or neither. */
  async #clone(): Promise<void> {
    const clone = await this.#copy(this.#room.random.pick([0, 0, MISTAKE_MS]))
    this.current.hadRival ||= !clone.isBehind
    void clone.start()
    await this.#frame.advance(2 * MISTAKE_MS)
    clone.end()
  }

  /** The topic stays deleted until no snapshot has it. */
  async #deleteTopic(): Promise<void> {
    const { deleter, snapshots } = this.current
    const victim = (await this.#frame.finish('the topic is undeleted', deleter.deleteFor(HISTORY_MS + MISTAKE_MS)))!
    await this.nextSnapshot()
    const last = snapshots.at(-1)!
    const saved = new Map(last.recordsOf(victim.name).map(each => [each.offset, each.value]))
    for (const [offset, value] of victim.acked)
      demand(
        saved.get(offset) === value,
        'cut-complete',
        () => `${last.snapshot.key} lacks offset ${offset} of the undeleted ${victim.name}`
      )
    await this.#frame.finish('the topic is purged', deleter.purge(victim))
  }

  async #losePartition(): Promise<void> {
    const { cluster, injector, acknowledged, snapshots } = this.current
    const isHealthy = (): boolean => injector.isQuiet && cluster.nodes.every(isWhole)
    await this.#frame.expect('the other partitions can lose a replica', isHealthy)
    const { topicsByName } = cluster.node(1).services!.metadata.image
    const homeOf = (topic: string): number => topicsByName.get(topic)!.partitions[0]!.replicas[0]!
    const id = homeOf(this.#room.random.pick(SINGLES))
    for (const topic of SINGLES)
      if (homeOf(topic) === id) acknowledged.lost(topic, snapshots.at(-1)!, this.#room.clock.nowMs())
    injector.strike({ kind: 'wipe', atMs: 0, node: id - 1, other: 0, ms: TICK_MS, dice: 0 })
    await this.#frame.expect('the empty disk is filled', isHealthy)
    injector.recovered()
  }
}

function hasSnapshotSince({ snapshots }: Site, sinceMs: number): boolean {
  return (snapshots.at(-1)?.snapshot.name.takenMs ?? 0) > sinceMs + SKEW_MS
}
