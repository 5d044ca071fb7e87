// Runs on the active controller and detects dead brokers. Every request of a broker renews its session. When a broker's
// connection ends, the controller tries to connect to the broker's registered address. If that connection is refused,
// the session ends early; if the address does not respond, the session continues. Time in which the controller's own
// process is paused does not count against a session. The state is not stored: a new controller gives every broker a
// full session, and checks each address once.
//
// A dead broker is fenced only when the controller knows whether the other members of its in-sync sets run
// (replication/controller/elections/isr-departure.ts).
import type { BrokerId, Offset, Uuid } from '../../protocol/types.ts'
import { Sessions } from '../../replication/controller/brokers/sessions.ts'
import { type Report, reportsRefused } from '../../replication/controller/health/sick-replicas.ts'
import type { Partition } from '../../replication/metadata/partition.ts'
import { pause } from '../../storage/files/pause.ts'
import type { Address } from '../net/network.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Stalls } from '../runtime/stalls.ts'

/** The connection on which a broker sent its request. Null for the broker in this process. */
export interface Caller {
  readonly connectionId: number
  /** Aborted when the connection has ended. */
  readonly signal: AbortSignal
}

export interface BrokerSessionsOptions {
  /** The controller's own node. */
  readonly nodeId: BrokerId
  readonly clock: Clock
  readonly stalls: Stalls
  readonly logger: Logger
  readonly timeoutMs: () => number
  /** The address that a broker has registered for its inter-broker listener; null if the address is unknown. */
  readonly addressOf: (brokerId: BrokerId) => Address | null
  readonly probe: (address: Address) => Promise<'answered' | 'refused' | 'silent'>
  /** Whether the broker has to stay in an in-sync set until it is known if another member runs. */
  readonly mustDelayDeparture: (brokerId: BrokerId, awaitsContact: (brokerId: BrokerId) => boolean) => boolean
  /** Removes the broker from all leaderships and in-sync sets. */
  readonly fence: (brokerId: BrokerId, why: 'silent' | 'gone') => void
}

const TICK_MS = 500
/** How often to check whether a dead broker may be removed from its in-sync sets. */
const LEAVE_CHECK_MS = 20
/** The delay before each attempt to connect to a broker. When a process dies, the kernel closes its sockets one by one,
 *  so a listener may still accept for a moment. */
const LOOK_AGAIN_MS: readonly number[] = [0, 20, 100]

export class BrokerSessions {
  readonly #o: BrokerSessionsOptions
  readonly #sessions: Sessions
  readonly #callers = new Map<BrokerId, Caller | null>()
  /** Connections whose close event is already being watched. A broker may register several times on one connection. */
  readonly #watched = new WeakSet<AbortSignal>()
  /** For each broker, a number that changes with each of its requests. If the number changes during a check of the
   *  broker's address, the result of the check is ignored. */
  readonly #heard = new Map<BrokerId, number>()
  /** Brokers that have sent no request to this controller yet, but respond at their address. */
  readonly #reachable = new Set<BrokerId>()
  /** Brokers whose registered process is dead, but which are not fenced yet. */
  readonly #dead = new Set<BrokerId>()
  /** The full disks that each broker reported in its last heartbeat. */
  readonly #full = new Map<BrokerId, (partition?: Partition) => boolean>()
  readonly #unreadable = new Map<BrokerId, Report['unreadableReplicas']>()
  readonly #loads = new Map<BrokerId, number>()
  #signs = 0
  #timer: Timer | null = null
  #stalledMs = 0

  constructor(o: BrokerSessionsOptions) {
    this.#o = o
    this.#sessions = new Sessions(o.timeoutMs)
  }

  /** Starts the sessions of these brokers and checks the address of each. */
  begin(brokerIds: readonly BrokerId[]): void {
    const nowMs = this.#o.clock.monotonicMs()
    this.#stalledMs = this.#o.stalls.totalMs
    this.#scheduleTick()
    for (const brokerId of brokerIds) {
      this.#sessions.touch(brokerId, -1, nowMs)
      void this.#lookFor(brokerId)
    }
  }

  /** Called when another node has become the controller. This node does not fence brokers any more. */
  end(): void {
    this.#timer?.cancel()
    this.#timer = null
    for (const brokerId of [...this.#heard.keys(), ...this.#dead]) this.remove(brokerId)
    for (const brokerId of this.#sessions.expired(Number.POSITIVE_INFINITY)) this.remove(brokerId)
  }

  /** Called for each request that a broker has sent with the current broker epoch. */
  touch(brokerId: BrokerId, metadataOffset: Offset, caller: Caller | null): void {
    this.#sessions.touch(brokerId, metadataOffset, this.#o.clock.monotonicMs())
    this.#heard.set(brokerId, ++this.#signs)
    this.#dead.delete(brokerId)
    const known = this.#callers.get(brokerId)
    if (known === caller || (known && known.signal === caller?.signal)) return
    this.#callers.set(brokerId, caller)
    if (caller === null) return
    const { signal } = caller
    if (signal.aborted) this.#ended(signal)
    else if (!this.#watched.has(signal)) {
      this.#watched.add(signal)
      signal.addEventListener('abort', () => this.#ended(signal), { once: true })
    }
  }

  reportedDisk(brokerId: BrokerId, isFull: (partition?: Partition) => boolean): void {
    this.#full.set(brokerId, isFull)
  }

  reportedUnreadable(brokerId: BrokerId, replicas: Report['unreadableReplicas']): void {
    this.#unreadable.set(brokerId, replicas)
  }

  /** True if the broker's last heartbeat has named a refused log, or has gone to another controller. */
  mayHaveRefused(brokerId: BrokerId): boolean {
    return this.#unreadable.get(brokerId)?.some(each => each.isRefused) ?? true
  }

  isRefused(brokerId: BrokerId, topicId: Uuid, partitionId: number): boolean {
    return reportsRefused(this.#unreadable.get(brokerId) ?? [], topicId, partitionId)
  }

  reportedLoad(brokerId: BrokerId, load: number): void {
    this.#loads.set(brokerId, Math.max(0, load))
  }

  loadOf(brokerId: BrokerId): number {
    return this.#loads.get(brokerId) ?? 0
  }

  hasRoom(brokerId: BrokerId, partition?: Partition): boolean {
    return !this.#full.get(brokerId)?.(partition)
  }

  /** The brokers that are dead or overdue, but not fenced yet. */
  downBrokers(): ReadonlySet<BrokerId> {
    this.#creditStalls()
    return new Set([...this.#dead, ...this.#sessions.overdue(this.#o.clock.monotonicMs())])
  }

  /** Called when the broker's registered process is known to be dead. Returns true if the broker may leave its in-sync
   *  sets at once. */
  mayLeave(brokerId: BrokerId): boolean {
    const isNews = !this.#dead.has(brokerId)
    this.#dead.add(brokerId)
    // If this node has restarted, all may have. What responds at an address may then be a node that runs on an old disk.
    const trustsAddresses = brokerId !== this.#o.nodeId
    const isRunning = (id: BrokerId): boolean => this.#heard.has(id) || (trustsAddresses && this.#reachable.has(id))
    const waits = this.#o.mustDelayDeparture(brokerId, id => !isRunning(id))
    if (waits && isNews) this.#o.logger.info({ brokerId }, 'broker-waits-for-others')
    return !waits
  }

  /** Fences a broker whose registered process is dead, as soon as it may leave its in-sync sets. */
  async fenceDead(brokerId: BrokerId): Promise<void> {
    while (!this.mayLeave(brokerId)) {
      await pause(this.#o.clock, LEAVE_CHECK_MS)
      if (!this.#dead.has(brokerId)) return
    }
    this.remove(brokerId)
    this.#o.fence(brokerId, 'gone')
  }

  /** Called for a new registration. Everything known about the previous process is discarded. */
  registered(brokerId: BrokerId, caller: Caller | null): void {
    this.remove(brokerId)
    this.touch(brokerId, -1, caller)
  }

  /** Called when the broker has shut down cleanly, is fenced, or is no longer a member. */
  remove(brokerId: BrokerId): void {
    this.#sessions.remove(brokerId)
    this.#callers.delete(brokerId)
    this.#heard.delete(brokerId)
    this.#full.delete(brokerId)
    this.#unreadable.delete(brokerId)
    this.#loads.delete(brokerId)
    this.#reachable.delete(brokerId)
    this.#dead.delete(brokerId)
  }

  isValid(brokerId: BrokerId): boolean {
    return this.#sessions.isValid(brokerId, this.#o.clock.monotonicMs())
  }

  /** Returns true if the broker's connection is open. */
  isConnected(brokerId: BrokerId): boolean {
    const caller = this.#callers.get(brokerId)
    return caller === null || caller?.signal.aborted === false
  }

  /** Called when another process wants to register with the id of a broker that still has a valid session. Returns true
   *  if the registered process is certainly dead: its connection has ended, and either the new process has the same
   *  address or nothing listens at the old address. */
  async isSucceeded(brokerId: BrokerId, newcomer: Address | null): Promise<boolean> {
    if (this.isConnected(brokerId)) return false
    const address = this.#o.addressOf(brokerId)
    if (!address) return false
    if (newcomer && newcomer.host === address.host && newcomer.port === address.port) return true
    const heard = this.#heard.get(brokerId)
    return (await this.#o.probe(address)) === 'refused' && this.#heard.get(brokerId) === heard
  }

  shutdownBegan(brokerId: BrokerId, lastOffset: Offset): void {
    this.#sessions.shutdownBegan(brokerId, lastOffset)
  }

  shutdownOffset(brokerId: BrokerId): Offset | null {
    return this.#sessions.shutdownOffset(brokerId)
  }

  lowestOffsetBut(brokerId: BrokerId, counts: (brokerId: BrokerId) => boolean): Offset {
    return this.#sessions.lowestOffsetBut(brokerId, counts)
  }

  /** Called when a connection from a broker has closed. */
  #ended(signal: AbortSignal): void {
    if (this.#timer === null) return
    for (const [brokerId, caller] of this.#callers) if (caller?.signal === signal) void this.#lookFor(brokerId)
  }

  /** Tries a few times to connect to a broker's registered address. If the connection is refused and the broker has
   *  sent no request since, the broker's session ends. */
  async #lookFor(brokerId: BrokerId): Promise<void> {
    const { clock, logger, probe, addressOf } = this.#o
    const heard = this.#heard.get(brokerId)
    for (const ms of LOOK_AGAIN_MS) {
      if (ms > 0) await pause(clock, ms)
      const address = addressOf(brokerId)
      if (!address || this.#isCancelled(brokerId, heard)) return
      const found = await probe(address).catch(() => 'silent' as const)
      if (this.#isCancelled(brokerId, heard)) return
      if (found === 'answered') this.#reachable.add(brokerId)
      if (found !== 'refused') continue
      logger.warn({ brokerId, host: address.host, port: address.port }, 'broker-gone')
      return await this.fenceDead(brokerId)
    }
  }

  #isCancelled(brokerId: BrokerId, heard: number | undefined): boolean {
    return this.#timer === null || this.#heard.get(brokerId) !== heard || !this.isValid(brokerId)
  }

  #scheduleTick(): void {
    const { clock, stalls } = this.#o
    const timer = clock.after(TICK_MS, () =>
      stalls.afterPoll(() => {
        if (this.#timer === timer) this.#tick()
      })
    )
    this.#timer = timer
  }

  #creditStalls(): void {
    const { totalMs } = this.#o.stalls
    if (totalMs > this.#stalledMs) this.#sessions.credit(totalMs - this.#stalledMs)
    this.#stalledMs = totalMs
  }

  #tick(): void {
    const { clock, fence } = this.#o
    this.#creditStalls()
    for (const brokerId of this.#sessions.expired(clock.monotonicMs())) {
      this.remove(brokerId)
      fence(brokerId, 'silent')
    }
    this.#scheduleTick()
  }
}

/** The endpoint of the inter-broker listener, or the first endpoint if no listener has this name. */
export function interBrokerAddress(
  endPoints: readonly { readonly name: string; readonly host: string; readonly port: number }[],
  listenerName: string
): Address | null {
  return endPoints.find(each => each.name === listenerName) ?? endPoints[0] ?? null
}
