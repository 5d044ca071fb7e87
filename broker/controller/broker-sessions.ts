// Runs on the active controller and detects dead brokers. Every request of a broker renews its session. When a broker's
// connection ends, the controller tries to connect to the broker's registered address. If that connection is refused,
// the session ends early; if the address does not respond, the session continues. Time in which the controller's own
// process is paused does not count against a session. The state is not stored: a new controller gives every broker a
// full session, and checks each address once.
//
// If a broker stops responding while no other member of one of its in-sync sets has contacted this controller, the
// controller delays fencing it (replication/controller/delayed-registration.ts).
import type { BrokerId, Offset, Uuid } from '../../protocol/types.ts'
import { Sessions } from '../../replication/controller/sessions.ts'
import { type Report, reportsRefused } from '../../replication/controller/sick-replicas.ts'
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
  readonly clock: Clock
  readonly stalls: Stalls
  readonly logger: Logger
  readonly timeoutMs: () => number
  /** The address that a broker has registered for its inter-broker listener; null if the address is unknown. */
  readonly addressOf: (brokerId: BrokerId) => Address | null
  readonly probe: (address: Address) => Promise<'answered' | 'refused' | 'silent'>
  /** Whether the broker's node is a controller too, and its controller listener accepts connections. */
  readonly isControllerListening: (brokerId: BrokerId) => Promise<boolean>
  /**
   * Returns true if this broker is in an in-sync set in which no other member has contacted this controller yet. The
   * broker must then stay in that set for now.
   */
  readonly isLastLiveIsrMember: (brokerId: BrokerId, awaitsContact: (brokerId: BrokerId) => boolean) => boolean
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
  /** Brokers whose registered process is dead, but which cannot be removed from their in-sync sets yet. */
  readonly #over = new Set<BrokerId>()
  /** Those of `#over` of which a new process is known. */
  readonly #returned = new Set<BrokerId>()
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

  /** Starts the sessions of these brokers and checks the address of each. Resolves when the brokers that are certainly
   *  dead are fenced. */
  async begin(brokerIds: readonly BrokerId[]): Promise<void> {
    const nowMs = this.#o.clock.monotonicMs()
    this.#stalledMs = this.#o.stalls.totalMs
    this.#scheduleTick()
    const looks = brokerIds.map(brokerId => {
      this.#sessions.touch(brokerId, -1, nowMs)
      return this.#lookFor(brokerId)
    })
    await Promise.all(looks)
  }

  /** Called when another node has become the controller. This node does not fence brokers any more. */
  end(): void {
    this.#timer?.cancel()
    this.#timer = null
    for (const brokerId of [...this.#heard.keys()]) this.remove(brokerId)
    for (const brokerId of this.#sessions.expired(Number.POSITIVE_INFINITY)) this.remove(brokerId)
  }

  /** Called for each request that a broker has sent with the current broker epoch. */
  touch(brokerId: BrokerId, metadataOffset: Offset, caller: Caller | null): void {
    this.#sessions.touch(brokerId, metadataOffset, this.#o.clock.monotonicMs())
    this.#heard.set(brokerId, ++this.#signs)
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

  /** Called when a new process of this broker has started. Returns true if the broker may leave its in-sync sets,
   *  because other brokers in these sets are alive. A broker counts as alive if it has sent a request or, unless
   *  `needsHeartbeat` is set, has responded to a probe. */
  mayLeave(brokerId: BrokerId, needsHeartbeat: boolean): boolean {
    this.#returned.add(brokerId)
    return this.#mayEnd(brokerId, needsHeartbeat)
  }

  /** A broker that refuses connections may be starting, or may never return. The controller awaits its contact until it
   *  returns, so that the last member of an in-sync set is one that has returned. */
  #mayEnd(brokerId: BrokerId, needsHeartbeat: boolean): boolean {
    const isNews = !this.#over.has(brokerId)
    this.#over.add(brokerId)
    const awaitsContact = (id: BrokerId): boolean =>
      this.isValid(id) &&
      !this.#heard.has(id) &&
      !this.#returned.has(id) &&
      (needsHeartbeat || !this.#reachable.has(id))
    const waits = this.#o.isLastLiveIsrMember(brokerId, awaitsContact)
    if (waits && isNews) this.#o.logger.info({ brokerId }, 'broker-waits-for-others')
    return !waits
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
    this.#over.delete(brokerId)
    this.#returned.delete(brokerId)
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
    const { clock, logger, probe, addressOf, fence } = this.#o
    const heard = this.#heard.get(brokerId)
    for (const ms of LOOK_AGAIN_MS) {
      if (ms > 0) await pause(clock, ms)
      const address = addressOf(brokerId)
      if (!address || this.#isCancelled(brokerId, heard)) return
      const found = await probe(address).catch(() => 'silent' as const)
      // A starting node keeps its broker's port closed. It will register soon, so nodes that are down go first.
      const isStarting = found === 'refused' && heard === undefined && (await this.#o.isControllerListening(brokerId))
      if (this.#isCancelled(brokerId, heard)) return
      if (found === 'answered') this.#reachable.add(brokerId)
      if (found !== 'refused' || isStarting) continue
      logger.warn({ brokerId, host: address.host, port: address.port }, 'broker-gone')
      await this.#untilItMayLeave(brokerId, heard)
      if (this.#isCancelled(brokerId, heard)) return
      this.remove(brokerId)
      fence(brokerId, 'gone')
      return
    }
  }

  async #untilItMayLeave(brokerId: BrokerId, heard: number | undefined): Promise<void> {
    while (!this.#isCancelled(brokerId, heard) && !this.#mayEnd(brokerId, false)) {
      await pause(this.#o.clock, LEAVE_CHECK_MS)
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

  #tick(): void {
    const { clock, stalls, fence } = this.#o
    const { totalMs } = stalls
    if (totalMs > this.#stalledMs) this.#sessions.credit(totalMs - this.#stalledMs)
    this.#stalledMs = totalMs
    // A fenced broker is removed from its in-sync sets, except that the last member of a set stays in it. The brokers
    // in `#returned` have restarted already, so they are the most likely to lead again. Fence them last, so that these
    // brokers stay in the in-sync sets.
    const expired = this.#sessions.expired(clock.monotonicMs())
    const returned = expired.filter(id => this.#returned.has(id))
    for (const brokerId of [...expired.filter(id => !returned.includes(id)), ...returned]) {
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
