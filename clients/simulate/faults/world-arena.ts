// Causes faults in a simulated cluster.
import type { Fault as DiskFault } from '../../../storage/files/disk-faults.ts'
import { unixPath } from '../../../storage/files/files-memory.ts'
import { checkFailedAlone } from '../checkers/replicas/directories.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import { type Fault, LEAST_FOR_LOSS, type StoreFault } from '../world/fault-kinds.ts'
import { BROKER_PORT, DATA_DIRECTORY } from '../world/layout.ts'
import type { SimNode } from '../world/node.ts'
import type { Dice } from '../world/random.ts'
import type { SimStore } from '../world/store.ts'
import type { SimulatedCluster } from '../world/world.ts'
import type { Arena, Death, LinkFault } from './arena.ts'
import { damageRecords } from './damaged-records.ts'
import { prepareSideFileDamage } from './damaged-side-files.ts'
import { overload } from './overload.ts'

/** The value of moldau.disk.reserve.bytes for all brokers. A run writes less than this. */
export const DISK_RESERVE_BYTES = 20_000_000
const WHOLE_DISK = '/'
const SLOWNESS = 100
const SLOW_LINK_MS = 1500
const SYNCED_ENDS_BYTES_MAX = 65_536
const OF_REMOTE_RECORDS = /\/(leader-epoch|log-start-offset)-checkpoint$/
const SYNCED_ENDS = 'moldau-synced-end-checkpoint'

export class WorldArena implements Arena {
  /** Null in a run that deletes no topics. */
  deleter: { readonly lack: string | null; strike(fault: Fault): Promise<boolean> } | null = null
  /** The topic that has the hot partition in an overload. */
  hotTopic: string | null = null
  readonly #world: SimulatedCluster
  readonly #clientHosts: readonly string[]
  readonly #dice: Dice
  readonly #store: SimStore | null
  readonly #ledgers: ReadonlyMap<string, Ledger>
  /** The fault that makes reads fail, for each node with an unreadable disk. */
  readonly #unreadable = new Map<number, DiskFault>()
  /** The free space of each node whose disk is full. */
  readonly #freeBytes = new Map<number, number>()
  /** For each killed process, the recovery points of its partitions. The keys have the form `node/process`. */
  readonly #recoveryPoints = new Map<string, ReadonlyMap<string, number>>()
  /** The damaged node's faulty directories, including those whose fault has ended. */
  #faulty: string[] = []
  #endOverload: (() => void) | null = null

  constructor(
    world: SimulatedCluster,
    clientHosts: readonly string[],
    ledgers: ReadonlyMap<string, Ledger>,
    store: SimStore | null = null
  ) {
    this.#store = store
    this.#world = world
    this.#ledgers = ledgers
    this.#clientHosts = clientHosts
    this.#dice = world.dice.of('arena')
  }

  get nodeCount(): number {
    return this.#world.nodes.length
  }

  async deleteTopic(fault: Fault): Promise<boolean> {
    return (await this.deleter?.strike(fault)) ?? false
  }

  isUp(index: number): boolean {
    return this.#node(index).process !== null
  }

  machineOf(index: number): number[] {
    const { machine } = this.#node(index).plan
    return this.#world.nodes.filter(({ plan }) => plan.machine === machine).map(({ id }) => id - 1)
  }

  isPaused(index: number): boolean {
    return this.#node(index).process?.isPaused === true
  }

  kill(index: number, death: Death): void {
    const node = this.#node(index)
    if (node.services !== null) {
      const logs = [...node.services.catalog.all()]
      const name = ({ topicPartition: { topic, partition } }: (typeof logs)[number]): string => `${topic}-${partition}`
      this.#recoveryPoints.set(`${index}/${node.lives}`, new Map(logs.map(log => [name(log), log.recoveryPoint])))
    }
    if (death === 'kill') node.kill()
    else if (death === 'crash') node.crash('mixed')
    else node.powerOff('drop')
  }

  async start(index: number): Promise<boolean> {
    return (await this.#node(index).start()) === 'up'
  }

  async stop(index: number): Promise<void> {
    await this.#node(index).stop()
  }

  pause(index: number): void {
    this.#node(index).pause()
  }

  resume(index: number): void {
    this.#node(index).resume()
  }

  setLink(from: number, to: number, how: LinkFault, isOn: boolean): void {
    const { network } = this.#world
    for (const one of this.#hosts(from)) {
      for (const other of this.#hosts(to)) {
        if (how === 'slow') network.delay(one, other, isOn ? this.#dice.between(20, SLOW_LINK_MS) : 0)
        else if (isOn) network.cut(one, other)
        else network.heal(one, other)
      }
    }
  }

  setOverloaded(isOn: boolean): void {
    this.#endOverload?.()
    this.#endOverload = isOn ? overload(this.#world, this.#dice, this.#dice.isOneIn(3) ? null : this.hotTopic) : null
  }

  reset(index: number): void {
    const { network, nodes } = this.#world
    const { host } = this.#node(index)
    for (const other of [...nodes.map(each => each.host), ...this.#clientHosts]) {
      if (other !== host) network.reset(host, other)
    }
  }

  setDiskFull(index: number, isFull: boolean): void {
    const { disk } = this.#node(index)
    const freeBytes = this.#freeBytes.get(index) ?? this.#drawFreeBytes()
    if (isFull) {
      this.#freeBytes.set(index, freeBytes)
      this.#faulty.push(WHOLE_DISK)
      disk.fill(freeBytes)
    } else {
      this.#freeBytes.delete(index)
      disk.makeRoom()
    }
  }

  /** Chooses how much space a full disk still has. In half of the cases the free space is less than the broker's
   *  reserve, and the broker continues. In the other cases there is almost no space, so the broker's next writes fail
   *  and the broker ends. */
  #drawFreeBytes(): number {
    if (this.#dice.isOneIn(2)) return DISK_RESERVE_BYTES / 2
    return this.#dice.isOneIn(2) ? 0 : this.#dice.below(20_000)
  }

  setDiskUnreadable(index: number, isUnreadable: boolean): void {
    const { disk } = this.#node(index)
    const fault = this.#unreadable.get(index) ?? { operation: 'read', path: '.log', code: 'EIO' }
    this.#unreadable.set(index, fault)
    this.#faulty.push(WHOLE_DISK)
    if (isUnreadable) disk.inject(fault)
    else disk.withdraw(fault)
  }

  setDiskSlow(index: number, isSlow: boolean): void {
    this.#node(index).disk.slowness = isSlow ? SLOWNESS : 1
  }

  hangDisk(index: number, ms: number): void {
    this.#node(index).disk.stall(ms)
  }

  setPortBlocked(index: number, isBlocked: boolean): void {
    const { network, nodes } = this.#world
    const { host } = this.#node(index)
    for (const other of nodes) if (other.host !== host) network.setBlocked(other.host, host, BROKER_PORT, isBlocked)
  }

  failSync(index: number): () => boolean {
    const { disk } = this.#node(index)
    const path = this.#dice.pick(['.log', 'journal', '', DATA_DIRECTORY])
    // The next sync is seldom one that overlaps another. The last two paths also match the journal's other syncs.
    const needsOverlap = path === 'journal' && disk.syncSpeed.isSlow
    const fault: DiskFault = { operation: 'sync', path, code: 'EIO', times: 1, needsOverlap }
    this.#faulty.push(WHOLE_DISK)
    disk.inject(fault)
    return () => disk.withdraw(fault)
  }

  failDirectory(index: number): () => void {
    const { disk, plan } = this.#node(index)
    if (plan.directories.length === 1) return () => {}
    const directory = this.#dice.pick(plan.directories.slice(1))
    const repair = disk.failDirectory(directory)
    this.#faulty.push(directory)
    return () => {
      repair()
      if (!this.hasOfflineDirectory(index) || this.#dice.isOneIn(2)) return
      for (const ledger of this.#ledgers.values()) ledger.mirrors.get(plan.id)?.keepDurable(ledger.end)
      disk.replaceAtStart(directory)
    }
  }

  hasOfflineDirectory(index: number): boolean {
    return this.#node(index).offlineDirectories.length > 0
  }

  /** Checks that only faulty directories are offline. `damaged` is the index of the only node that has had disk faults
   *  since the cluster last recovered. It is -1 if no node has had any. */
  checkDirectories(damaged: number): void {
    if (damaged < 0) this.#faulty = []
    for (const [index, { id, status, services, offlineDirectories }] of this.#world.nodes.entries()) {
      if (status !== 'up' || services === null || offlineDirectories.length === 0) continue
      const logs = [...services.catalog.all()].filter(log => log.isOffline).map(log => log.directory)
      checkFailedAlone(id, [...offlineDirectories, ...logs], index === damaged ? this.#faulty : [])
    }
  }

  wipe(index: number): void {
    this.#node(index).wipe()
  }

  snapshot(index: number): () => void {
    const { disk } = this.#node(index)
    const snapshot = disk.snapshot()
    return () => disk.replaceBy(snapshot)
  }

  /** Changes a bit between the recovery point and the recorded synced end, because recovery can detect the damage
   *  there. Recovery does not read records before the recovery point, and damage after the synced end looks like a torn
   *  write. */
  flipBit(index: number): boolean {
    const { disk, id, lives, plan } = this.#node(index)
    this.#faulty.push(WHOLE_DISK)
    const directory = plan.directories[lives % plan.directories.length]!
    if (this.#store !== null && this.#dice.isOneIn(2)) return this.#damageCheckpoints(index, directory)
    const text = Buffer.alloc(SYNCED_ENDS_BYTES_MAX)
    const synced = recordedEnds(text.toString('utf8', 0, disk.readAt(`${directory}/${SYNCED_ENDS}`, text, 0)))
    const places = [...this.#ledgers.values()]
      .flatMap(({ name, mirrors }) => {
        const from = this.#recoveryPoints.get(`${index}/${lives}`)?.get(name)
        const to = synced.get(name)
        return from === undefined || to === undefined ? [] : (mirrors.get(id)?.placesWithin(from, to) ?? [])
      })
      .filter(({ path }) => unixPath(path).startsWith(directory))
    if (places.length === 0 || this.#dice.isOneIn(4)) {
      return disk.flipBit(this.#dice.pick(['.index', '.timeindex', '.snapshot'])) !== null
    }
    const { path, position } = this.#dice.pick(places)
    // The checksum does not cover the offset and the epoch. So the bit to flip is chosen after these fields.
    return disk.flipBitAt(path, position + 17 + this.#dice.below(50))
  }

  damageRecords(index: number): boolean {
    return damageRecords(this.#node(index), this.#ledgers.values(), this.#dice)
  }

  prepareSideFileDamage(index: number, choice: number): () => void {
    return prepareSideFileDamage(this.#node(index), choice, this.#dice)
  }

  /** The disk has no other record of the log start and the epochs of records that are only in the store. */
  #damageCheckpoints(index: number, directory: string): boolean {
    const { disk } = this.#node(index)
    const files = disk.filesUnder(directory).filter(each => OF_REMOTE_RECORDS.test(each) && !each.includes('/__'))
    return files.filter(each => disk.flipBitAt(each, 0)).length > 0
  }

  jumpClock(index: number, ms: number): void {
    this.#node(index).jumpClock(ms)
  }

  get survivesWrongClock(): boolean {
    return this.#world.layout.replicationFactor >= LEAST_FOR_LOSS
  }

  setClockError(index: number, ms: number): void {
    this.#node(index).setClockError(ms)
  }

  uncleanPair(): { leader: number; follower: number } | null {
    const pairs = this.#world.nodes.flatMap(({ id, services }) =>
      [...(services?.partitions.all() ?? [])]
        .filter(({ log, leadership }) => log.config.uncleanLeaderElectionEnable && leadership?.followers.size === 1)
        .map(({ leadership }) => ({ leader: id - 1, follower: [...leadership!.followers.keys()][0]! - 1 }))
    )
    return pairs.length === 0 ? null : this.#dice.pick(pairs)
  }

  failStore(kind: StoreFault, dice: number): () => void {
    return (this.#store as SimStore).fail(kind, dice)
  }

  #node(index: number): SimNode {
    return this.#world.nodes[index]!
  }

  #hosts(index: number): readonly string[] {
    return index < this.nodeCount ? [this.#node(index).host] : this.#clientHosts
  }
}

/** Parses a checkpoint file: a version, a count, and `topic partition offset` in each line. */
function recordedEnds(text: string): Map<string, number> {
  const ends = new Map<string, number>()
  for (const line of text.split('\n').slice(2)) {
    const [topic, partition, offset] = line.split(' ')
    if (offset !== undefined) ends.set(`${topic}-${partition}`, Number(offset))
  }
  return ends
}
