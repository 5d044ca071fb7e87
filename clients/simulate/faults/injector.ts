// Injects the faults of a run. Chooses a suitable node for each fault, ends each fault at its time, and starts stopped
// processes again. After the disk of one node was damaged, no other disk is damaged until all data is on all disks
// again. If two of three copies were damaged, acknowledged records could be lost.
import type { Clock } from '../../../broker/runtime/clock.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type Fault, type FaultKind, isOfStore, isOfTopic, LOSES_A_COPY } from '../world/fault-kinds.ts'
import { OF_DISKS } from '../world/log-lines.ts'
import type { Struck } from '../world/statistics.ts'
import { Violation } from '../world/violation.ts'
import type { Arena, Death, LinkFault } from './arena.ts'

const DAMAGING = new Set<FaultKind>([...LOSES_A_COPY, 'disk-full'])
/** Delay before a process that ended by itself is started again. */
const RESTART_MS = 1000
/** If a node with a flipped bit fails to start this many times, it gets an empty disk. */
const HOPELESS_AFTER = 12
/** A fault without a duration, such as a reset of connections, counts as active for this time. */
const SHOCK_MS = 3000
const GRACEFUL_MS = 30_000
/** The age of an outdated file. */
const STALE_MS = 3000
const EXCUSED_MS = 60_000
const CLOCK_ERROR_HOURS = [2, 8, 30, 8 * 24, 55 * 24]

export class Injector {
  readonly struck: Struck[] = []
  /** Number of faults that were tried, including those without effect. */
  strikes = 0
  /** Number of faults that could not affect any node or had no effect, by kind. */
  readonly skipped = new Map<FaultKind, number>()
  /** How often a node got an empty disk because it could not start. */
  disksReplaced = 0
  readonly #arena: Arena
  readonly #clock: Clock
  readonly #beforeLoss: (node: number) => void
  /** For each condition of a node or link, such as a pause or a cut, the number of active faults that cause it. A
   *  condition ends when the last of its faults has ended. */
  readonly #kept = new Map<string, number>()
  /** Nodes that are starting, stopping, or down for a planned time. */
  readonly #busy = new Set<number>()
  readonly #excused = new Map<number, number>()
  /** Nodes with a flipped bit on their disk. */
  readonly #bent = new Set<number>()
  #withWrongClock: number | undefined
  #damaged = -1
  #active = 0
  /** Number of active faults that may damage a disk. */
  #damaging = 0
  #isHealing = false
  #hasSnapshot = false
  /** The faults that wait while a snapshot is restored. Null at other times. */
  #postponed: (() => void)[] | null = null

  constructor(arena: Arena, clock: Clock, beforeLoss: (node: number) => void) {
    this.#arena = arena
    this.#clock = clock
    this.#beforeLoss = beforeLoss
  }

  /** Index of the node with a damaged disk, or -1 if there is none. */
  get damaged(): number {
    return this.#damaged
  }

  /** Called when all data is on all disks again. */
  recovered(): void {
    if (this.#damaging > 0) return
    this.#damaged = -1
    this.#bent.clear()
  }

  get isHealing(): boolean {
    return this.#isHealing
  }

  get isQuiet(): boolean {
    return this.#active === 0 && this.#busy.size === 0
  }

  /** After this call no further fault begins. Active faults end at their scheduled time. */
  heal(): void {
    this.#isHealing = true
  }

  strike(fault: Fault, wanted = fault.node): void {
    if (this.#postponed !== null) {
      this.#postponed.push(() => this.strike(fault, wanted))
      return
    }
    const node = this.#isHealing ? -1 : this.#target(fault.kind, wanted)
    if (node < 0) {
      this.#skip(fault.kind)
      return
    }
    const fromMs = this.#clock.monotonicMs()
    this.#active++
    this.strikes++
    const isDamaging = DAMAGING.has(fault.kind)
    if (isDamaging) {
      this.#damaging++
      // A failed directory does not go through `#damage`, because `#damage` permits the broker to exit. A broker must
      // survive the failure of one directory.
      if (fault.kind === 'failed-directory') this.#damaged = node
      else this.#damage(node, fault.ms)
    }
    const begun: Struck = { kind: fault.kind, node, fromMs, toMs: Number.POSITIVE_INFINITY, fault }
    this.struck.push(begun)
    void this.#perform(fault, node).then(hasStruck => {
      this.#active--
      if (isDamaging) this.#damaging--
      if (!hasStruck) this.#skip(fault.kind)
      const toMs = Math.max(this.#clock.monotonicMs(), fromMs + SHOCK_MS)
      this.struck.splice(this.struck.indexOf(begun), 1, ...(hasStruck ? [{ ...begun, toMs }] : []))
    })
  }

  /** Restarts a node as an operator would, unless the node is down or paused. */
  restart(node: number, downMs = 0): void {
    if (!this.#canStrike('restart', node)) return
    this.strikes++
    void this.#restart(node, downMs)
  }

  /** Starts a node that has never run. */
  join(node: number, afterMs: number): void {
    void this.#bringBack(node, afterMs)
  }

  /** Called periodically. Restarts a broker whose directory fault has ended, because a broker uses a failed directory
   *  again only after a restart. */
  repair(): void {
    const node = this.#damaged
    if (node >= 0 && this.#damaging === 0 && this.#arena.hasOfflineDirectory(node)) this.restart(node)
  }

  #skip(kind: FaultKind): void {
    this.skipped.set(kind, (this.skipped.get(kind) ?? 0) + 1)
  }

  /** Called when a broker has ended by itself. Throws if no fault of the broker's disk explains this. */
  ended(node: number, reason: Error): void {
    const excusedMs = this.#excused.get(node) ?? Number.NEGATIVE_INFINITY
    if (this.#clock.monotonicMs() > excusedMs || !isFailure(reason) || !OF_DISKS.has(reason.code)) {
      throw new Violation('healthy-broker', `node ${node + 1} ended: ${reason.message}`)
    }
    this.#arena.kill(node, 'kill')
    if (!this.#busy.has(node)) void this.#bringBack(node, RESTART_MS)
  }

  /** Remembers that the disk of this node is damaged. Because of the damage, the broker may end by itself during the
   *  next `ms` + EXCUSED_MS milliseconds. */
  #damage(node: number, ms: number): void {
    this.#damaged = node
    const untilMs = this.#clock.monotonicMs() + ms + EXCUSED_MS
    this.#excused.set(node, Math.max(this.#excused.get(node) ?? 0, untilMs))
  }

  /** Returns the index of the node to affect, or -1 if no node can be affected. */
  #target(kind: FaultKind, wanted: number): number {
    if (isOfStore(kind) || isOfTopic(kind)) return wanted
    const count = this.#arena.nodeCount
    if (DAMAGING.has(kind) && this.#damaged >= 0) return this.#canStrike(kind, this.#damaged) ? this.#damaged : -1
    for (let step = 0; step < count; step++) {
      const node = (wanted + step) % count
      if (this.#canStrike(kind, node)) return node
    }
    return -1
  }

  #canStrike(kind: FaultKind, node: number): boolean {
    const isRunning = this.#arena.isUp(node) && !this.#busy.has(node)
    switch (kind) {
      case 'cut':
      case 'cut-one-way':
      case 'isolate':
      case 'slow-link':
      case 'slow-disk':
      case 'hung-disk':
      case 'blocked-port':
      case 'overload':
      case 'clock-jump':
      case 'unclean-election':
      case 'power-loss-all':
      case 'power-loss-one-stays':
        return true
      case 'restart-all':
        return !this.#arena.isPaused(node)
      case 'old-snapshot':
        return isRunning && !this.#hasSnapshot
      case 'pause':
      case 'restart':
        return isRunning && !this.#arena.isPaused(node)
      case 'wipe':
      case 'flipped-bit':
        return true
      default:
        return isRunning
    }
  }

  /** Resolves with true when the fault has ended, or with false if it had no effect. */
  async #perform(fault: Fault, node: number): Promise<boolean> {
    const { kind, ms, other, dice } = fault
    if (isOfStore(kind)) return this.#during(ms, { begin: () => {}, end: this.#arena.failStore(kind, dice) })
    if (isOfTopic(kind)) return this.#arena.deleteTopic(fault)
    const machine = this.#arena.machineOf(node)
    switch (kind) {
      case 'kill':
        return this.#die(node, 'kill', ms)
      case 'power-loss':
        return this.#everyNode(each => this.#die(each, 'power-loss', ms), machine)
      case 'torn-write':
        return this.#everyNode(each => this.#die(each, 'crash', ms), machine)
      case 'power-loss-all':
        return this.#everyNode(each => this.#die(each, dice % 2 === 0 ? 'power-loss' : 'crash', ms + 300 * each))
      case 'power-loss-one-stays':
        return this.#everyNode(each =>
          this.#die(each, 'power-loss', machine.includes(each) ? ms : 300 + 200 * (each % 5))
        )
      case 'wipe':
      case 'flipped-bit':
        return this.#loseBytes(node, kind, ms)
      case 'old-snapshot':
        return this.#restoreSnapshot(node, fault)
      case 'restart':
        return this.#restart(node, ms)
      case 'restart-all':
        return this.#everyNode(each => this.#restart(each, ms))
      case 'reset':
        this.#arena.reset(node)
        await pause(this.#clock, SHOCK_MS)
        return true
      case 'unclean-election':
        return this.#killInTurn(ms)
      case 'hung-disk':
        return this.#during(ms, { begin: () => this.#arena.hangDisk(node, ms), end: () => {} })
      case 'damaged-records':
        return this.#arena.damageRecords(node)
      case 'damaged-side-file':
        return this.#damageSideFiles(node, ms, dice)
      case 'failed-sync':
        return this.#failSync(node, ms)
      case 'failed-directory':
        return this.#during(ms, { begin: () => {}, end: this.#arena.failDirectory(node) })
      default:
        return this.#during(ms, this.#condition(kind, node, other, dice))
    }
  }

  /** Returns functions that begin and end a condition, such as a paused node or a full disk. If several faults cause
   *  the same condition, it lasts until all of them have ended. */
  #condition(kind: FaultKind, node: number, other: number, dice: number): { begin: () => void; end: () => void } {
    const arena = this.#arena
    const key = `${kind} ${node}`
    switch (kind) {
      case 'pause':
        return {
          begin: () => this.#again(key, () => arena.pause(node)),
          end: () => this.#letGo(key, () => arena.resume(node))
        }
      case 'disk-full':
        return this.#state(key, isOn => arena.setDiskFull(node, isOn))
      case 'slow-disk':
        return this.#state(key, isOn => arena.setDiskSlow(node, isOn))
      case 'blocked-port':
        return this.#state(key, isOn => arena.setPortBlocked(node, isOn))
      case 'overload':
        return this.#state(kind, isOn => arena.setOverloaded(isOn))
      case 'unreadable-disk':
        return this.#state(key, isOn => arena.setDiskUnreadable(node, isOn))
      case 'clock-jump': {
        if (arena.survivesWrongClock && dice % 3 !== 0) return this.#wrongClock(node, dice)
        const jumpMs = (dice % 2 === 0 ? 1 : -1) * (1000 + (dice % 600_000))
        return { begin: () => arena.jumpClock(node, jumpMs), end: () => arena.jumpClock(node, -jumpMs) }
      }
      default: {
        const way = kind === 'slow-link' ? 'slow' : 'cut'
        const links = this.#linksOf(kind, node, other)
        return { begin: () => this.#close(links, way), end: () => this.#open(links, way) }
      }
    }
  }

  /** Only one node of a run ever has such a clock, because the others remember it for a while. */
  #wrongClock(wanted: number, dice: number): { begin: () => void; end: () => void } {
    this.#withWrongClock ??= wanted
    const node = this.#withWrongClock
    const errorMs = (dice % 2 === 0 ? 1 : -1) * CLOCK_ERROR_HOURS[dice % CLOCK_ERROR_HOURS.length]! * 3_600_000
    const isForGood = dice % 3 === 1
    return {
      begin: () => this.#arena.setClockError(node, errorMs),
      end: () => this.#arena.setClockError(node, isForGood ? errorMs : 0)
    }
  }

  #state(key: string, set: (isOn: boolean) => void): { begin: () => void; end: () => void } {
    return { begin: () => this.#again(key, () => set(true)), end: () => this.#letGo(key, () => set(false)) }
  }

  /** Returns the affected directions of links as pairs [from, to] of node indexes. An index equal to the number of
   *  nodes stands for all clients. */
  #linksOf(kind: FaultKind, node: number, other: number): [number, number][] {
    if (kind === 'cut-one-way') return other === node ? [] : [[node, other]]
    const ends = Array.from({ length: this.#arena.nodeCount + 1 }, (_, index) => index)
    const others = kind === 'isolate' ? ends.filter(each => each !== node) : other === node ? [] : [other]
    return others.flatMap((each): [number, number][] => [
      [node, each],
      [each, node]
    ])
  }

  #close(links: readonly [number, number][], way: LinkFault): void {
    for (const [from, to] of links) this.#keep(`${from} ${to} ${way}`, () => this.#arena.setLink(from, to, way, true))
  }

  #open(links: readonly [number, number][], way: LinkFault): void {
    for (const [from, to] of links) this.#letGo(`${from} ${to} ${way}`, () => this.#arena.setLink(from, to, way, false))
  }

  /** Calls `begin` even if another fault has already caused the same condition. The condition may have ended since,
   *  because the process was restarted or the disk was replaced. */
  #again(key: string, begin: () => void): void {
    this.#keep(key, () => {})
    begin()
  }

  #keep(key: string, begin: () => void): void {
    const count = this.#kept.get(key) ?? 0
    this.#kept.set(key, count + 1)
    if (count === 0) begin()
  }

  #letGo(key: string, end: () => void): void {
    const count = this.#kept.get(key) ?? 0
    this.#kept.set(key, count - 1)
    if (count === 1) end()
  }

  async #during(ms: number, { begin, end }: { begin: () => void; end: () => void }): Promise<true> {
    begin()
    await pause(this.#clock, ms)
    end()
    return true
  }

  async #failSync(node: number, ms: number): Promise<boolean> {
    const end = this.#arena.failSync(node)
    await pause(this.#clock, ms)
    return end()
  }

  async #everyNode(
    act: (node: number) => Promise<boolean>,
    nodes = [...Array(this.#arena.nodeCount).keys()]
  ): Promise<boolean> {
    const results = await Promise.all(nodes.map(act))
    return results.includes(true)
  }

  /** Ends a node and starts it again later. If the node is already down, the downtime is not extended, but the node's
   *  machine can still lose unsynced data. */
  async #die(node: number, death: Death, ms: number): Promise<boolean> {
    const wasUp = this.#arena.isUp(node)
    this.#arena.kill(node, death)
    await this.#stayDead(node, ms)
    return wasUp
  }

  async #killInTurn(ms: number): Promise<boolean> {
    const pair = this.#arena.uncleanPair()
    if (pair === null) return false
    const returned = this.#die(pair.follower, 'kill', ms + RESTART_MS / 10)
    await pause(this.#clock, ms)
    return (await Promise.all([returned, this.#die(pair.leader, 'kill', ms + RESTART_MS)])).includes(true)
  }

  /** Ends the node's process, and then damages its disk. */
  async #loseBytes(node: number, kind: 'wipe' | 'flipped-bit', ms: number): Promise<boolean> {
    this.#arena.kill(node, 'kill')
    this.#beforeLoss(node)
    let isLost = true
    if (kind === 'wipe') this.#wipe(node)
    else {
      isLost = this.#arena.flipBit(node)
      if (isLost) this.#bent.add(node)
    }
    await this.#stayDead(node, ms)
    return isLost
  }

  /** An old disk is noticed only by comparison, and the cluster waits a bounded time for the other nodes. So other faults
   *  may strike while the snapshot ages, but not while it is restored. */
  async #restoreSnapshot(node: number, { ms, dice }: Fault): Promise<boolean> {
    const restore = this.#arena.snapshot(node)
    const wasBent = this.#bent.has(node)
    this.#hasSnapshot = true
    await pause(this.#clock, ms)
    const postponed: (() => void)[] = []
    this.#postponed = postponed
    do await pause(this.#clock, SHOCK_MS)
    while (this.#active > 1 || this.#busy.size > 0)
    const isFullOutage = dice % 3 !== 0
    const downMs = (dying: number): number =>
      dying === node ? RESTART_MS : RESTART_MS + ((dice >> dying) % RESTART_MS)
    const outage = this.#everyNode(dying => this.#die(dying, 'kill', downMs(dying)), isFullOutage ? undefined : [node])
    this.#damage(node, 0)
    this.#beforeLoss(node)
    restore()
    if (wasBent) this.#bent.add(node)
    await outage
    await pause(this.#clock, SHOCK_MS)
    this.#hasSnapshot = false
    this.#postponed = null
    for (const strike of postponed) strike()
    return true
  }

  #wipe(node: number): void {
    this.#arena.wipe(node)
    this.#bent.delete(node)
  }

  #stayDead(node: number, ms: number): Promise<void> {
    return this.#busy.has(node) ? pause(this.#clock, ms) : this.#bringBack(node, ms)
  }

  /** Leaves out a node with other damage, which only these files might reveal. */
  async #damageSideFiles(node: number, ms: number, dice: number): Promise<boolean> {
    const damage = this.#arena.prepareSideFileDamage(node, dice)
    await pause(this.#clock, STALE_MS)
    if (!this.#canStrike('restart', node)) return false
    const whenDown = (): void => {
      if (node !== this.#damaged) damage()
    }
    if (dice % 2 === 0) return this.#restart(node, ms, whenDown)
    this.#arena.kill(node, 'kill')
    whenDown()
    await this.#bringBack(node, ms)
    return true
  }

  async #restart(node: number, ms: number, whenDown?: () => void): Promise<boolean> {
    if (this.#busy.has(node) || !this.#arena.isUp(node) || this.#arena.isPaused(node)) return false
    this.#busy.add(node)
    const isStopped = await Promise.race([
      this.#arena.stop(node).then(() => true),
      pause(this.#clock, GRACEFUL_MS).then(() => false)
    ])
    // A broker that does not stop in time is killed. Service managers do the same.
    if (!isStopped) this.#arena.kill(node, 'kill')
    whenDown?.()
    this.#busy.delete(node)
    await this.#bringBack(node, ms)
    return true
  }

  async #bringBack(node: number, ms: number): Promise<void> {
    this.#busy.add(node)
    await pause(this.#clock, ms)
    for (let failures = 0; !(await this.#start(node)); failures++) {
      if (failures >= HOPELESS_AFTER && this.#bent.has(node)) {
        this.#damage(node, 0)
        this.#beforeLoss(node)
        this.#wipe(node)
        this.disksReplaced++
      }
      await pause(this.#clock, RESTART_MS)
    }
    this.#busy.delete(node)
  }

  /** Returns false if the broker refused to start, or ended before it was in service. */
  async #start(node: number): Promise<boolean> {
    if (this.#arena.isUp(node)) return true
    return this.#arena.start(node)
  }
}
