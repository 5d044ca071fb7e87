// One simulated process with its own copy of the client. It times the application's calls, and counts what the client
// does: connections, token requests, timers and log entries.
import crypto from 'node:crypto'
import net from 'node:net'
import zlib from 'node:zlib'
import type { Address } from '../../../../broker/net/network.ts'
import { simulatedRequire, type Timer } from '../../../../clients/simulate/world/simulated-require.ts'
import type { SimClient } from '../../../../clients/simulate/world/world.ts'
import { coveredMs, type Period } from '../checks/faults.ts'
import { TICK_MS } from '../checks/group.ts'
import { seconds } from '../checks/promises.ts'
import { Transfer } from '../checks/transfer.ts'
import type { Cut } from '../plan/plan.ts'
import { KEEP_ALIVE_MS } from '../plan/times.ts'
import { fileOf, type Program } from '../programs.ts'
import { RECOVERY_MS, type Site } from '../site.ts'
import { FetchRate } from './kafka-quota.ts'
import { Link } from './link.ts'
import { SimulatedSocket, type Sockets } from './socket.ts'

const CLOSED_PORT = 1
const SLOW_LINK_MS = 400
const WINDOW_MS = 15_000
/** In a window, for each client and broker. */
const MOST = { connections: 300, 'failed token requests': 20, writes: 3000 }
/** A smaller response to a fetch has no record. */
const ONE_BATCH_BYTES = 140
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
  /** Faults excuse a rejection only if they have lasted for the call's retries, or for its deadline together with the
   *  wait for a lost response. */
  readonly retriesMs?: number | (() => number)
  readonly deadlineMs?: number
  /** True if the call cannot succeed without a broker. */
  readonly needsBroker?: boolean
}

/** In bytes per second. */
export interface Bandwidth {
  readonly up?: number
  readonly down?: number
}

interface Call extends Expectation {
  readonly name: string
  readonly startedMs: number
  /** The time in which the process was frozen, or had to wait for its link or its quota. */
  excusedMs: number
}

const isSilent = (cut: Cut | null): boolean => cut === 'silent' || cut === 'one-way' || cut === 'slow-link'

/** Whether a call has rejected for lack of a response, and not because a broker has refused it. */
export const isGivingUp = ({ name }: Error): boolean => /Connection|Timeout|RetriesExceeded/.test(name)

export class Machine {
  readonly site: Site
  readonly name: string
  readonly slotName: string
  readonly host: SimClient
  readonly startedMs: number
  readonly transfer = new Transfer()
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
  onFetch: () => void = () => {}
  /** True if the options make the consumer read a backlog with one fetch for each batch. */
  fetchesSingleBatches = false
  cut: Cut | null = null
  readonly #distanceMs: number
  readonly #uplink: Link
  readonly #downlink: Link
  /** By broker. */
  readonly #fetchRates = new Map<string, FetchRate>()
  /** Its cuts, each with its recovery. */
  readonly #faults: Period[] = []
  #limitedMs = Number.NEGATIVE_INFINITY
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

  constructor(site: Site, slotName: string, number: number, distanceMs = 0) {
    this.site = site
    this.slotName = slotName
    this.name = `${slotName}.${number}`
    this.host = site.world.client(this.name)
    this.startedMs = site.nowMs
    this.#distanceMs = distanceMs
    const owner = {
      nowMs: () => site.nowMs,
      after: (ms: number, run: () => void) => void this.host.clock.after(ms, run)
    }
    this.#uplink = new Link({ ...owner, isCut: () => this.cut === 'silent' })
    this.#downlink = new Link({ ...owner, isCut: () => this.cut === 'silent' || this.cut === 'one-way' })
    this.#builtIns = this.#modules()
    this.#setLatency(distanceMs)
  }

  get isDead(): boolean {
    return this.host.process.isDead
  }

  get net(): { connect(address: Address, onConnect?: () => void): SimulatedSocket } {
    return this.#builtIns.net as Machine['net']
  }

  load(program: Program, ownBuiltIns: Record<string, unknown> = {}): unknown {
    const builtIns = { ...this.#builtIns, ...ownBuiltIns }
    return simulatedRequire(fileOf(program, this.site.tree), { ...this.host, builtIns, timers: this.#timers })
  }

  setBandwidth({ up = Number.POSITIVE_INFINITY, down = Number.POSITIVE_INFINITY }: Bandwidth): void {
    this.#uplink.bytesPerSecond = up
    this.#downlink.bytesPerSecond = down
    this.#passTime(0)
  }

  /** Whether a bandwidth or a quota has applied since that time. */
  wasLimitedSince(sinceMs: number): boolean {
    return this.#limitedMs + TICK_MS >= sinceMs
  }

  #passTime(ms: number): void {
    const { site } = this
    const {
      produce = Number.POSITIVE_INFINITY,
      fetch = Number.POSITIVE_INFINITY,
      hasKafkasRule
    } = site.plan.quotas ?? {}
    // Most processes have the same client id, and so share the brokers' quotas.
    const sharers = Math.max(1, site.processCount)
    const quota = Math.min(produce / sharers, hasKafkasRule ? fetch : fetch / sharers)
    const rate = Math.min(this.#uplink.bytesPerSecond, this.#downlink.bytesPerSecond, quota)
    this.transfer.pass(ms, rate, site.storedBytes)
    if (!this.isCalmSince(site.nowMs)) this.transfer.restart()
    if (Number.isFinite(rate)) this.#limitedMs = site.nowMs
    if (this.transfer.isExcused && this.cut !== 'frozen') for (const each of this.#calls) each.excusedMs += ms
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

  /** For how long faults have affected the process since that time. */
  faultyMsSince(sinceMs: number, others: readonly Period[] = []): number {
    return coveredMs([...this.site.faults, ...this.#faults, ...others], sinceMs, this.site.nowMs)
  }

  /** The same, with the wait for the responses that they have lost. */
  silentMsSince(sinceMs: number): number {
    return this.faultyMsSince(sinceMs, [{ fromMs: this.#lastLossMs - this.silenceMs, toMs: this.#lastLossMs }])
  }

  #mayHaveGivenUp({ startedMs, retriesMs = 0, deadlineMs = Number.POSITIVE_INFINITY }: Call): boolean {
    if (this.isCalmSince(startedMs)) return false
    return (
      this.site.hasChangedSince(startedMs) ||
      this.faultyMsSince(startedMs) >= (typeof retriesMs === 'function' ? retriesMs() : retriesMs) - SLACK_MS ||
      this.silentMsSince(startedMs) >= deadlineMs - SLACK_MS
    )
  }

  /** Whether a request may have got no response at all. */
  wasSilentSince(sinceMs: number): boolean {
    const silentMs = Math.max(this.#silentMs, this.#lastLossMs)
    return isSilent(this.cut) || silentMs >= sinceMs || this.site.hasHungSince(sinceMs)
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
    const call = { ...expectation, name, startedMs: site.nowMs, excusedMs: 0 }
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
      if (!isExcused && !this.#mayHaveGivenUp(call)) {
        const times = `${seconds(site.nowMs - call.startedMs)}, ${seconds(this.faultyMsSince(call.startedMs))} with faults`
        site.fail('calls-succeed', `${name} of ${this.name} has rejected after ${times}: ${error}`)
      }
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
    const isLossy = kind === 'silent' || kind === 'one-way'
    const links = this.#links().filter(each => kind === 'silent' || each.to === this.name)
    const period = { fromMs: this.site.nowMs, toMs: this.site.nowMs + ms + RECOVERY_MS }
    this.#faults.push(period)
    this.cut = kind
    if (kind === 'frozen') this.host.process.pause()
    else if (isLossy) for (const each of links) each.cut()
    else if (kind === 'slow-link') this.#setLatency(SLOW_LINK_MS)
    else for (const each of hosts) world.network.reset(this.name, each)
    this.site.after(ms, () => {
      this.#setLatency(this.#distanceMs)
      if (isLossy) for (const each of links) each.heal()
      if (isLossy && !this.site.isCalmSince(this.site.nowMs)) this.#unnoticedOutageMs = this.site.nowMs
      if (isSilent(kind)) this.#silentMs = this.site.nowMs
      if (kind === 'frozen') for (const each of this.#calls) each.excusedMs += ms
      this.host.process.resume()
      this.cut = null
      this.#cutMs = this.site.nowMs
    })
  }

  #links() {
    const { nodes, network } = this.site.world
    return nodes.flatMap(({ host }) => [network.link(this.name, host), network.link(host, this.name)])
  }

  #setLatency(ms: number): void {
    for (const each of this.#links()) each.delayUs = ms * 1000
  }

  /** `isConsuming` means that the process needs a broker also between its calls. */
  check(isConsuming: boolean): void {
    this.#passTime(TICK_MS)
    if (this.cut === 'frozen') this.#refusedSinceMs = Number.POSITIVE_INFINITY
    else {
      for (const each of this.#calls) this.#checkCall(each)
      if (this.hasLog) this.#checkLog(isConsuming)
    }
    this.#checkAttempts()
  }

  #checkCall({ name, startedMs, excusedMs, limitMs, progressMs }: Call): void {
    const { site } = this
    const sinceMs = Math.max(startedMs, progressMs?.() ?? 0)
    const statedMs = this.hasMistake ? Number.POSITIVE_INFINITY : (limitMs?.(startedMs) ?? Number.POSITIVE_INFINITY)
    const isOverdue = site.nowMs - sinceMs - excusedMs > statedMs + SLACK_MS
    const calmSinceMs = site.nowMs - LONGEST_CALL_MS
    if (isOverdue || (sinceMs + excusedMs < calmSinceMs && this.isCalmSince(calmSinceMs) && !this.cannotConnect))
      site.fail('calls-settle', `${name} of ${this.name} is open after ${seconds(site.nowMs - startedMs)}`)
  }

  #checkLog(isConsuming: boolean): void {
    const { site, cut } = this
    const isRefused = cut === 'refused' || cut === 'closed' || cut === 'no-tokens'
    // A JoinGroup may take longer than a request's timeout, so only a keep-alive probe shows that it is lost.
    const isUnaware = this.isCutOff || (isConsuming && site.nowMs < site.blackoutMs + KEEP_ALIVE_MS)
    const isFailing =
      (isRefused && !site.hasHungSince(site.nowMs)) || (!isUnaware && (this.cannotConnect || site.refusesAll))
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

  #socketsOwner(): Sockets {
    const { site } = this
    const { clock, network } = this.host
    return {
      uplink: this.#uplink,
      downlink: this.#downlink,
      open: ({ host, port }, socket) => {
        if (this.isDead) return undefined
        this.#counts.connections++
        this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)))
        if (this.cut === 'closed') socket.ending ??= {}
        return network.connect(host, this.cut === 'refused' ? CLOSED_PORT : port)
      },
      fetchRateAt: host => {
        const { fetch, hasKafkasRule } = site.plan.quotas ?? {}
        if (fetch === undefined || !hasKafkasRule) return undefined
        if (!this.#fetchRates.has(host)) this.#fetchRates.set(host, new FetchRate(fetch, () => site.nowMs))
        return this.#fetchRates.get(host)
      },
      onFrame: (moment, api, bytes) => {
        if (moment === 'request') this.#counts.writes++
        if (moment === 'request' && api === 'Fetch') this.onFetch()
        const hasBatch = moment === 'response' && api === 'Fetch' && bytes >= ONE_BATCH_BYTES
        if (hasBatch && this.fetchesSingleBatches) this.#counts.writes--
        return site.aim.reach(this.slotName, moment, api, bytes)
      },
      after: (ms, run) => clock.after(ms, run)
    }
  }

  #modules(): Record<string, unknown> {
    const { clock, random } = this.host
    const sockets = this.#socketsOwner()
    class Socket extends SimulatedSocket {
      protected sockets(): Sockets {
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
