// One simulated process with its own copy of the client. It times the application's calls, and counts what the client
// does: connections, token requests, timers and log entries.
import crypto from 'node:crypto'
import net from 'node:net'
import zlib from 'node:zlib'
import type { Address } from '../../../../broker/net/network.ts'
import { simulatedRequire, type Timer } from '../../../../clients/simulate/world/simulated-require.ts'
import type { SimClient } from '../../../../clients/simulate/world/world.ts'
import { seconds } from '../checks/promises.ts'
import type { Cut } from '../plan/plan.ts'
import { RECOVERY_MS, type Site } from '../site.ts'
import { SimulatedSocket, type Sockets } from './socket.ts'

const CLOSED_PORT = 1
const SLOW_LINK_MS = 400
const WINDOW_MS = 15_000
/** In a window, for each client and broker. */
const MOST = { connections: 300, 'failed token requests': 20, writes: 3000 }
/** The client logs a repeated failure only once a minute. */
const LOG_MS = 75_000
const LASTING_MS = 9000
/** Any call settles after this long without a fault. */
const LONGEST_CALL_MS = 200_000
const SLACK_MS = 2500

export interface Expectation {
  /** The stated time. Its clock starts again at `progressMs`. */
  readonly limitMs?: (startedMs: number) => number
  readonly progressMs?: () => number
  /** True if the call may reject although the cluster and the network are well. */
  readonly mayFail?: ((error: Error) => boolean) | boolean | undefined
  /** True if the call cannot succeed without a broker. */
  readonly needsBroker?: boolean
}

interface Call extends Expectation {
  readonly name: string
  readonly startedMs: number
  frozenMs: number
}

export class Machine {
  readonly site: Site
  readonly name: string
  readonly host: SimClient
  /** The number of producers, consumers, admins, replays and queues that the process has created. */
  clientCount = 0
  /** True if the options cannot work, or let no connection succeed. */
  hasMistake = false
  cannotConnect = false
  needsToken = false
  hasLog = true
  /** For how long the client waits for a response that never comes. */
  silenceMs = 0
  /** Called with each warning and error in the client's log. */
  onLog: (entry: Record<string, unknown>) => void = () => {}
  cut: Cut | null = null
  readonly #timers = new Set<Timer>()
  readonly #sockets = new Set<SimulatedSocket>()
  readonly #calls = new Set<Call>()
  readonly #builtIns: Record<string, unknown>
  #cutMs = Number.NEGATIVE_INFINITY
  #silentMs = Number.NEGATIVE_INFINITY
  #unnoticedOutageMs = Number.NEGATIVE_INFINITY
  #loggedMs = Number.NEGATIVE_INFINITY
  #refusedSinceMs = Number.POSITIVE_INFINITY
  #counts = { sinceMs: 0, connections: 0, 'failed token requests': 0, writes: 0 }

  constructor(site: Site, name: string) {
    this.site = site
    this.name = name
    this.host = site.world.client(name)
    this.#builtIns = this.#modules()
  }

  get isDead(): boolean {
    return this.host.process.isDead
  }

  get net(): { connect(address: Address, onConnect?: () => void): SimulatedSocket } {
    return this.#builtIns.net as Machine['net']
  }

  load(name: string): unknown {
    return simulatedRequire(name, { ...this.host, builtIns: this.#builtIns, timers: this.#timers })
  }

  /** Never resolves after the end of the process. */
  wait(ms: number): Promise<void> {
    return new Promise(resolve => this.host.clock.after(ms, resolve))
  }

  isCalmSince(sinceMs: number): boolean {
    const troubledMs = Math.max(this.#cutMs, this.#lastLossMs)
    return this.cut === null && troubledMs + RECOVERY_MS < sinceMs && this.site.isCalmSince(sinceMs)
  }

  get isCutOff(): boolean {
    return this.cut !== null || this.site.nowMs < this.#lastLossMs
  }

  /** A power cut closes no connection, and a cut link loses the resets of a node that ends. Only a failover or a timeout
   *  then ends the requests that were open. */
  get #lastLossMs(): number {
    return Math.max(this.site.blackoutMs, this.#unnoticedOutageMs) + this.silenceMs
  }

  /** Whether a request may have got no response at all. */
  wasSilentSince(sinceMs: number): boolean {
    const silentMs = Math.max(this.#silentMs, this.#lastLossMs)
    return this.cut === 'silent' || this.cut === 'slow-link' || silentMs >= sinceMs || this.site.hasHungSince(sinceMs)
  }

  log(entry: Record<string, unknown>): void {
    if (this.isDead) return
    this.#loggedMs = this.site.nowMs
    this.site.trace(`${this.name} logs ${JSON.stringify({ ...entry, timestamp: undefined, stack: undefined })}`)
    this.onLog(entry)
  }

  async token(): Promise<{ value: string }> {
    await this.wait(20)
    if (this.cut === 'no-tokens') {
      this.#counts['failed token requests']++
      throw new Error('the token service is down')
    }
    const now = Math.floor(this.host.clock.nowMs() / 1000)
    const parts = [{ alg: 'none' }, { sub: this.name, iat: now - 60, exp: now + 3600 }]
    return { value: `${parts.map(each => Buffer.from(JSON.stringify(each)).toString('base64url')).join('.')}.` }
  }

  /** Makes a call of the application, and rejects as the call does. */
  async call<T>(name: string, expectation: Expectation, work: () => T | Promise<T>): Promise<T> {
    const { site } = this
    const call = { ...expectation, name, startedMs: site.nowMs, frozenMs: 0 }
    this.#calls.add(call)
    // The application may commit each record of a backlog.
    this.#counts.writes--
    site.trace(`${this.name} calls ${name}`)
    try {
      return await work()
    } catch (thrown) {
      const error = thrown as Error
      const { mayFail } = expectation
      site.trace(`${this.name}: ${name} rejects with ${error}`)
      const isExcused = this.isDead || this.hasMistake || (typeof mayFail === 'function' ? mayFail(error) : mayFail)
      if (!isExcused && this.isCalmSince(call.startedMs))
        site.fail('calls-succeed', `${name} of ${this.name} has rejected with ${error}`)
      throw error
    } finally {
      this.#calls.delete(call)
    }
  }

  /** Does nothing during another cut. */
  interrupt(kind: Cut, ms: number): void {
    if (this.cut !== null || this.isDead || (kind === 'no-tokens' && !this.needsToken)) return
    const { world } = this.site
    const hosts = world.nodes.map(each => each.host)
    const links = hosts.flatMap(each => [world.network.link(this.name, each), world.network.link(each, this.name)])
    this.cut = kind
    if (kind === 'frozen') this.host.process.pause()
    else if (kind === 'silent') for (const each of links) each.cut()
    else if (kind === 'slow-link') for (const each of links) each.delayUs = SLOW_LINK_MS * 1000
    else for (const each of hosts) world.network.reset(this.name, each)
    this.site.after(ms, () => {
      for (const each of links) each.delayUs = 0
      if (kind === 'silent') for (const each of links) each.heal()
      if (kind === 'silent' && !this.site.isCalmSince(this.site.nowMs)) this.#unnoticedOutageMs = this.site.nowMs
      if (kind === 'silent' || kind === 'slow-link') this.#silentMs = this.site.nowMs
      if (kind === 'frozen') for (const each of this.#calls) each.frozenMs += ms
      this.host.process.resume()
      this.cut = null
      this.#cutMs = this.site.nowMs
    })
  }

  /** `isConsuming` means that the process needs a broker also between its calls. */
  check(isConsuming: boolean): void {
    if (this.cut === 'frozen') this.#refusedSinceMs = Number.POSITIVE_INFINITY
    else {
      for (const each of this.#calls) this.#checkCall(each)
      if (this.hasLog) this.#checkLog(isConsuming)
    }
    this.#checkAttempts()
  }

  #checkCall({ name, startedMs, frozenMs, limitMs, progressMs }: Call): void {
    const { site } = this
    const sinceMs = Math.max(startedMs, progressMs?.() ?? 0)
    const statedMs = this.hasMistake ? Number.POSITIVE_INFINITY : (limitMs?.(startedMs) ?? Number.POSITIVE_INFINITY)
    const isOverdue = site.nowMs - sinceMs - frozenMs > statedMs + SLACK_MS
    const calmSinceMs = site.nowMs - LONGEST_CALL_MS
    if (isOverdue || (sinceMs < calmSinceMs && this.isCalmSince(calmSinceMs) && !this.cannotConnect))
      site.fail('calls-settle', `${name} of ${this.name} is open after ${seconds(site.nowMs - startedMs)}`)
  }

  #checkLog(isConsuming: boolean): void {
    const { site, cut } = this
    const isRefused = cut === 'refused' || cut === 'closed' || cut === 'no-tokens'
    const isFailing =
      (isRefused && !site.hasHungSince(site.nowMs)) || (!this.isCutOff && (this.cannotConnect || site.refusesAll))
    const needsBroker = isConsuming || [...this.#calls].some(each => each.needsBroker)
    this.#refusedSinceMs =
      isFailing && needsBroker ? Math.min(this.#refusedSinceMs, site.nowMs) : Number.POSITIVE_INFINITY
    if (site.nowMs - this.#refusedSinceMs > LASTING_MS && site.nowMs - this.#loggedMs > LOG_MS)
      site.fail(
        'failure-logged',
        `${this.name} has failed for ${seconds(site.nowMs - this.#refusedSinceMs)} in silence`
      )
  }

  #checkAttempts(): void {
    const { site } = this
    for (const what of Object.keys(MOST) as (keyof typeof MOST)[]) {
      const count = this.#counts[what]
      if (count > MOST[what] * site.plan.brokers * this.clientCount && !(what === 'writes' && this.hasMistake))
        site.fail('attempts-bounded', `${this.name} has made ${count} ${what} within ${seconds(WINDOW_MS)}`)
    }
    if (site.nowMs - this.#counts.sinceMs < WINDOW_MS) return
    this.#counts = { sinceMs: site.nowMs, connections: 0, 'failed token requests': 0, writes: 0 }
  }

  /** What would keep a real process from exiting. */
  leftovers(): string[] {
    const sockets = [...this.#sockets].filter(each => each.keepsAlive && !each.destroyed)
    const timers = [...this.#timers].filter(each => each.keepsAlive)
    return [
      ...sockets.map(() => 'a socket'),
      ...timers.map(each => `a timer for ${String(each.callback).slice(0, 80)}`)
    ]
  }

  #modules(): Record<string, unknown> {
    const { clock, random, network } = this.host
    const sockets: Sockets = {
      open: ({ host, port }, socket) => {
        if (this.isDead) return undefined
        this.#counts.connections++
        this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)))
        if (this.cut === 'closed') socket.ending ??= {}
        return network.connect(host, this.cut === 'refused' ? CLOSED_PORT : port)
      },
      noteWrite: () => this.#counts.writes++,
      after: (ms, run) => clock.after(ms, run)
    }
    class Socket extends SimulatedSocket {
      protected get sockets(): Sockets {
        return sockets
      }
    }
    const connect = (address: Address, onConnect?: () => void) => new Socket().connect(address, onConnect)
    // No listener has TLS, so each closes the connection during the handshake.
    const error = Object.assign(new Error('the socket was closed during the TLS handshake'), { code: 'ECONNRESET' })
    const connectTls = (address: Address) => Object.assign(new Socket(), { ending: { error } }).connect(address)
    const now = () => clock.monotonicMs()
    const randomBytes = (length: number) => Buffer.from(Array.from({ length }, () => random.below(256)))
    // The thread pool would finish at a different event in each run.
    const inline = (run: (bytes: Buffer) => Buffer) => (bytes: Buffer, done: (error: null, result: Buffer) => void) =>
      done(null, run(bytes))
    return {
      net: { ...net, Socket, connect },
      tls: { connect: connectTls },
      perf_hooks: { performance: { now, eventLoopUtilization: () => ({ idle: now(), active: 0 }) } },
      crypto: { ...crypto, randomBytes, randomInt: (limit: number) => random.below(limit) },
      zlib: { ...zlib, gzip: inline(zlib.gzipSync), unzip: inline(zlib.unzipSync) }
    }
  }
}
