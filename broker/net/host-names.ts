// Keeps the last addresses of the hosts to which a broker connects, so that a slow or failing name service does not
// separate the nodes. Each new connection still asks for a look-up, because a pod returns with another address. If the
// answer does not come at once, the connection uses the last addresses, and is unconfirmed: its refusal proves nothing,
// and it is closed if the answer turns out to be another address.
import type { LookupAddress } from 'node:dns'
import { isIP } from 'node:net'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import {
  type ByteStream,
  type FindAddresses,
  type Names,
  type NameTrouble,
  type NodeHost,
  plainAddress,
  systemCode
} from './network.ts'

/** The code of an error that replaces ECONNREFUSED if the address may no longer be that of the name. */
export const OLD_ADDRESS = 'EOLDADDRESS'

/** How long a connection waits for a look-up before it uses the last addresses. */
const WAIT_MS = 200
/** A look-up that takes this long is reported. */
const SLOW_MS = 500
/** At this interval, at most one look-up begins that no connection has asked for. */
const TICK_MS = 1000
/** The name of each node is resolved in the background at most this often. */
const REFRESH_MS = 10_000
/** A name that belongs to no node is forgotten when it has had no connection for this long. */
const UNUSED_MS = 600_000

export interface HostNamesOptions {
  readonly clock: Clock
  readonly logger: Logger
  readonly lookUp: FindAddresses
}

/** One connection to a name. */
interface Use {
  /** Empty while the connection waits for a look-up. */
  addresses: readonly LookupAddress[]
  /** `recent`: the addresses are from a look-up that had ended just before the connection was opened. */
  trust: 'confirmed' | 'recent' | 'unconfirmed'
  isConnected: boolean
}

class Name {
  readonly host: string
  readonly uses = new Map<ByteStream, Use>()
  addresses: readonly LookupAddress[] = []
  /** The look-up in progress. Never rejects. */
  running: Promise<void> | null = null
  beganMs = 0
  usedMs = 0
  // Of the last look-up that has ended.
  endedMs = Number.NEGATIVE_INFINITY
  tookMs = 0
  failure: Error | null = null
  /** The trouble that the log has named last. */
  logged: 'slow' | 'failing' | null = null

  constructor(host: string) {
    this.host = host
  }

  /** The duration of the last look-up, or the age of the running one if that is more. */
  delayMs(nowMs: number): number {
    return Math.max(this.tookMs, this.running === null ? 0 : nowMs - this.beganMs)
  }

  /** Empty if the name has several addresses of one family. They may be those of a load balancer, which serves other nodes
   *  at the same addresses, and gives only some of them each time. */
  get ownAddresses(): string[] {
    const families = new Set(this.addresses.map(each => each.family))
    return families.size < this.addresses.length ? [] : this.addresses.map(each => each.address)
  }

  has(address: string): boolean {
    return this.addresses.some(each => each.address === address)
  }
}

export class HostNames implements Names {
  readonly #o: HostNamesOptions
  readonly #names = new Map<string, Name>()
  #nodes: () => readonly NodeHost[] = () => []
  #timer: Timer | null = null
  #isRefreshing = false
  #isStopped = false

  constructor(options: HostNamesOptions) {
    this.#o = options
  }

  follow(nodes: () => readonly NodeHost[]): void {
    this.#nodes = () => nodes().filter(({ host }) => host !== '' && isIP(host) === 0)
    this.#timer ??= this.#o.clock.after(TICK_MS, () => this.#tick())
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  connect(host: string, open: (find: FindAddresses) => ByteStream): ByteStream {
    if (isIP(host) !== 0) return open(this.#o.lookUp)
    const name = this.#named(host)
    const use: Use = { addresses: [], trust: 'unconfirmed', isConnected: false }
    const stream = open(() => this.#addressesFor(name, use))
    name.uses.set(stream, use)
    stream.once('connect', () => {
      use.isConnected = true
    })
    // This is the first listener, so all others see the changed error.
    stream.on('error', error => {
      if (systemCode(error) !== 'ECONNREFUSED' || use.trust === 'confirmed') return
      const why = this.troubleOf(host) ?? `the lookup of ${host} has not ended`
      Object.assign(error, { code: OLD_ADDRESS, message: `its last known address refuses connections, and ${why}` })
    })
    stream.once('close', () => {
      name.uses.delete(stream)
      name.usedMs = this.#o.clock.monotonicMs()
    })
    return stream
  }

  troubleOf(host: string): string | null {
    const name = this.#names.get(host)
    if (name === undefined) return null
    if (name.failure !== null) return `the lookup of ${host} fails (${systemCode(name.failure) ?? 'no code'})`
    const delayMs = name.delayMs(this.#o.clock.monotonicMs())
    if (delayMs < SLOW_MS) return null
    return `the lookup of ${host} takes ${delayMs > name.tookMs ? 'over ' : ''}${(delayMs / 1000).toFixed(1)} s`
  }

  get troubles(): NameTrouble[] {
    const nodeIds = new Map(this.#nodes().map(({ host, nodeId }) => [host, nodeId]))
    return [...this.#names.values()].flatMap(({ host, addresses, uses }) => {
      const text = nodeIds.has(host) || uses.size > 0 ? this.troubleOf(host) : null
      return text === null ? [] : [{ host, nodeId: nodeIds.get(host) ?? -1, text, hasAddress: addresses.length > 0 }]
    })
  }

  check(): Promise<void> {
    const all = this.#nodes().map(({ host }) => this.#lookUp(this.#named(host)))
    // A timer can fire a moment before its time.
    return this.#within(SLOW_MS + 10, Promise.all(all))
  }

  #named(host: string): Name {
    const name = this.#names.get(host) ?? new Name(host)
    this.#names.set(host, name)
    name.usedMs = this.#o.clock.monotonicMs()
    return name
  }

  async #addressesFor(name: Name, use: Use): Promise<readonly LookupAddress[]> {
    const { clock } = this.#o
    const running = this.#lookUp(name)
    if (name.addresses.length === 0) await running
    else if (name.delayMs(clock.monotonicMs()) < WAIT_MS) await this.#within(WAIT_MS, running)
    if (name.addresses.length === 0) throw name.failure
    use.addresses = name.addresses
    if (name.failure !== null) return use.addresses
    if (name.running !== running) use.trust = 'confirmed'
    else if (clock.monotonicMs() - name.endedMs < TICK_MS) use.trust = 'recent'
    return use.addresses
  }

  #within(limitMs: number, work: Promise<unknown>): Promise<void> {
    return new Promise(resolve => {
      const timer = this.#o.clock.after(limitMs, resolve)
      void work.then(() => {
        timer.cancel()
        resolve()
      })
    })
  }

  /** The answer is kept even if the connection that has asked for it is gone by then. */
  #lookUp(name: Name): Promise<void> {
    if (name.running !== null) return name.running
    name.beganMs = this.#o.clock.monotonicMs()
    name.running = this.#o.lookUp(name.host).then(
      addresses => this.#ended(name, addresses, null),
      error => this.#ended(name, name.addresses, error)
    )
    return name.running
  }

  #ended(name: Name, addresses: readonly LookupAddress[], failure: Error | null): void {
    const hasChanged = addresses.length !== name.addresses.length || addresses.some(each => !name.has(each.address))
    name.running = null
    name.endedMs = this.#o.clock.monotonicMs()
    name.tookMs = name.endedMs - name.beganMs
    name.failure = failure
    name.addresses = addresses
    if (this.#isStopped) return
    this.#log(name)
    if (failure === null) this.#confirm(name)
    if (hasChanged) this.#closeMisdirected()
  }

  /** Compares the connections with a new answer. A connection that was opened to a confirmed address stays, because a
   *  name may give only some of its addresses each time. */
  #confirm(name: Name): void {
    for (const [stream, use] of name.uses) {
      if (use.addresses.length === 0) continue
      const used = use.isConnected ? [plainAddress(stream.remoteAddress)] : use.addresses.map(each => each.address)
      const isRight = used.some(each => name.has(each))
      if (!isRight && (!use.isConnected || use.trust === 'unconfirmed')) closeOld(stream, name)
      // A connection that still tries the old addresses could be refused by them, and never try a new one.
      else if (use.isConnected || name.addresses.every(each => used.includes(each.address))) use.trust = 'confirmed'
    }
  }

  /** Closes the connections to an address and port that have passed from one node to another. A name server's cache can
   *  give the old address for some time, so confirmed connections are among them. */
  #closeMisdirected(): void {
    const nodes = this.#nodes()
    const taken = new Set(
      nodes.flatMap(({ host, port }) => this.#names.get(host)?.ownAddresses.map(each => `${each} ${port}`) ?? [])
    )
    for (const name of new Set(nodes.flatMap(({ host }) => this.#names.get(host) ?? []))) {
      for (const [stream, { isConnected }] of name.uses) {
        const address = isConnected ? plainAddress(stream.remoteAddress) : ''
        if (taken.has(`${address} ${stream.remotePort}`) && !name.has(address)) closeOld(stream, name)
      }
    }
  }

  #log(name: Name): void {
    const { host } = name
    const reason = this.troubleOf(host)
    const trouble = reason === null ? null : name.failure === null ? 'slow' : 'failing'
    if (trouble === name.logged) return
    name.logged = trouble
    const lastAddresses = name.addresses.map(each => each.address)
    if (trouble === null) this.#o.logger.info({ host }, 'name-look-up-recovered')
    else if (trouble === 'slow') this.#o.logger.warn({ host, reason, lastAddresses }, 'name-look-up-slow')
    else this.#o.logger.warn({ host, reason, lastAddresses }, 'name-look-up-failing')
  }

  #tick(): void {
    const nowMs = this.#o.clock.monotonicMs()
    this.#timer = this.#o.clock.after(TICK_MS, () => this.#tick())
    const ofNodes = new Set(this.#nodes().map(({ host }) => this.#named(host)))
    let next: Name | null = null
    for (const name of this.#names.values()) {
      if (name.running !== null) this.#log(name)
      else if (name.uses.size === 0 && nowMs - name.usedMs > UNUSED_MS) this.#names.delete(name.host)
      else if (isDue(name, ofNodes.has(name), nowMs) && (next === null || name.endedMs < next.endedMs)) next = name
    }
    if (next === null || this.#isRefreshing) return
    this.#isRefreshing = true
    void this.#lookUp(next).then(() => {
      this.#isRefreshing = false
    })
  }
}

function isDue({ uses, endedMs }: Name, isOfNode: boolean, nowMs: number): boolean {
  if (isOfNode && nowMs - endedMs >= REFRESH_MS) return true
  return [...uses.values()].some(each => each.trust === 'unconfirmed')
}

function closeOld(stream: ByteStream, { host }: Name): void {
  stream.destroy(Object.assign(new Error(`${host} has another address`), { code: OLD_ADDRESS }))
}
