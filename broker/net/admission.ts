// Applies the connection limits. Beyond them there is a reserve for nodes and operators (compare KIP-402). A peer is known
// only by its first request, so every connection may enter the reserve, and is closed if it turns out to be a client's.
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'

export interface ConnectionLimits {
  /** The connection limit of the named listener, or of the whole broker if no name is given. */
  readonly maxConnections: (listenerName?: string) => number
  /** The number of sockets that the limit of open files allows, including the reserve. */
  readonly maxSockets: number
  readonly maxConnectionsPerIp: (address: string) => number
}

export interface Applicant {
  readonly address: string
  readonly listenerName: string
  /** 'claimed' is an operator, a forwarder, or a node that has not authenticated yet. */
  standing: 'unknown' | 'claimed' | 'node'
  close(): void
}

/** A node has about ten connections to each other node. */
const RESERVE_MAX = 512
const RESERVE_SHARE = 1 / 8
/** Apache Kafka is recognised only after a TLS handshake, which is wasted on a client. */
const UNKNOWN_HANDSHAKES_PER_SECOND = 10
const REFUSALS_QUIET_MS = 10_000
const RECENT_MS = 60_000

export class Admission {
  /** Since the start. */
  refusedCount = 0
  isStopping = false
  readonly #limits: ConnectionLimits
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #logger: Pick<Logger, 'warn'>
  readonly #withinLimits = new Set<Applicant>()
  /** Oldest first, each with the limit that it exceeds. */
  readonly #reserve = new Map<Applicant, string>()
  readonly #reserveMax: number
  readonly #perListener = new Map<string, number>()
  readonly #perAddress = new Map<string, number>()
  #outgoing = 0
  #handshakes = { second: -1, count: 0 }
  #logged = { limit: '', atMs: Number.NEGATIVE_INFINITY, refusedCount: 0 }

  constructor(limits: ConnectionLimits, clock: Pick<Clock, 'monotonicMs'>, logger: Pick<Logger, 'warn'>) {
    this.#limits = limits
    this.#clock = clock
    this.#logger = logger
    this.#reserveMax = Math.min(RESERVE_MAX, Math.floor(limits.maxSockets * RESERVE_SHARE))
  }

  /** The limit at which clients were refused in about the last minute, or null. */
  get refusingLimit(): string | null {
    return this.#clock.monotonicMs() - this.#logged.atMs < RECENT_MS ? this.#logged.limit : null
  }

  /** May close this connection, or an older one in the reserve. */
  add(applicant: Applicant): void {
    const limit = this.#exceededBy(applicant)
    if (limit === null) {
      this.#withinLimits.add(applicant)
      this.#count(applicant, 1)
      return
    }
    const replaced = this.#replacedBy(applicant)
    this.#reserve.set(applicant, limit)
    if (replaced !== null) this.expel(replaced)
  }

  remove(applicant: Applicant): void {
    this.#reserve.delete(applicant)
    if (this.#withinLimits.delete(applicant)) this.#count(applicant, -1)
  }

  isInReserve(applicant: Applicant): boolean {
    return this.#reserve.has(applicant)
  }

  /** Closes the connection if it is in the reserve. */
  expel(applicant: Applicant): void {
    const limit = this.#reserve.get(applicant)
    if (limit === undefined) return
    this.#reserve.delete(applicant)
    applicant.close()
    this.#tellRefused(applicant.address, limit)
  }

  /** Called before a TLS handshake. May close the connection. */
  limitHandshake(applicant: Applicant): void {
    if (applicant.standing !== 'unknown' || !this.isInReserve(applicant)) return
    const second = Math.floor(this.#clock.monotonicMs() / 1000)
    if (second !== this.#handshakes.second) this.#handshakes = { second, count: 0 }
    if (++this.#handshakes.count > UNKNOWN_HANDSHAKES_PER_SECOND) this.expel(applicant)
  }

  /** Counts a socket that this broker opens for an established client. Such sockets may take the descriptors of half of the
   *  reserve, and any number during a shutdown. Returns false if none is left. */
  takeOutgoing(): boolean {
    if (!this.isStopping && this.#freeDescriptors + this.#reserveMax / 2 <= 0) return false
    this.#outgoing++
    return true
  }

  giveOutgoing(): void {
    this.#outgoing--
  }

  get #freeDescriptors(): number {
    return this.#limits.maxSockets - this.#reserveMax - this.#withinLimits.size - this.#outgoing
  }

  #exceededBy({ address, listenerName: name }: Applicant): string | null {
    const limits = this.#limits
    if (this.#withinLimits.size >= limits.maxConnections()) return 'max.connections'
    if ((this.#perListener.get(name) ?? 0) >= limits.maxConnections(name)) return `max.connections of ${name}`
    if (this.#freeDescriptors <= 0) return 'open files (ulimit -n)'
    if ((this.#perAddress.get(address) ?? 0) >= limits.maxConnectionsPerIp(address)) return 'max.connections.per.ip'
    return null
  }

  /** The connection to close for one that enters the reserve, which may be that one itself. */
  #replacedBy(applicant: Applicant): Applicant | null {
    // With overrides, a limit of 0 is how an operator allows only certain addresses.
    if (this.#limits.maxConnectionsPerIp(applicant.address) === 0) return applicant
    if (this.#reserve.size < this.#reserveMax + Math.min(0, this.#freeDescriptors)) return null
    // The larger group gives way, so that a new node has time for its first request.
    const all = [...this.#reserve.keys()]
    const unknown = all.filter(each => each.standing === 'unknown')
    const claimed = all.filter(each => each.standing === 'claimed')
    return (claimed.length > unknown.length ? claimed : unknown)[0] ?? applicant
  }

  #count({ address, listenerName }: Applicant, change: 1 | -1): void {
    addTo(this.#perAddress, address, change)
    addTo(this.#perListener, listenerName, change)
  }

  /** Clients reconnect repeatedly, so one log line covers all connections that were refused since the previous line. */
  #tellRefused(address: string, limit: string): void {
    const atMs = this.#clock.monotonicMs()
    const refusedCount = ++this.refusedCount
    if (atMs < this.#logged.atMs + REFUSALS_QUIET_MS) return
    this.#logger.warn({ address, limit, refused: refusedCount - this.#logged.refusedCount }, 'connection-refused')
    this.#logged = { limit, atMs, refusedCount }
  }
}

function addTo(counts: Map<string, number>, key: string, change: number): void {
  const count = (counts.get(key) ?? 0) + change
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}
