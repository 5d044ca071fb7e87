// The cluster as one caller sees it: connections with the rights of that caller, and all data that was read through
// these connections. On a broker without security, all pages share a single instance.
import { isDeepStrictEqual } from 'node:util'
import { type Address, type Network, nodeNetwork } from '../../../../broker/net/network.ts'
import type { Caller } from '../../../../broker/net/request-context.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { clusterState } from '../../../admin/brokers.ts'
import { checkAddresses } from '../../../admin/checks/addresses.ts'
import { diskFinding, diskForecasts } from '../../../admin/checks/disks.ts'
import { expiryFindings } from '../../../admin/checks/expiry.ts'
import type { Finding } from '../../../admin/checks/finding.ts'
import { checkPartitions } from '../../../admin/checks/partitions.ts'
import { checkTransactions } from '../../../admin/checks/transactions.ts'
import { unlessDenied } from '../../../remote/denied.ts'
import { Remote } from '../../../remote/remote.ts'
import { topicsOf } from '../../../remote/topics.ts'
import type { Certificate } from '../../contract/security.ts'
import { LiveFeeds } from '../records/live.ts'
import { Replays } from '../records/replays.ts'
import { Cached } from './cached.ts'
import { groupFindings } from './group-findings.ts'
import { Lags } from './lags.ts'
import { topicSizes } from './topic-sizes.ts'
import { Traffic } from './traffic.ts'

export interface ConsoleOptions {
  /** The address at which the console itself connects to this broker. */
  readonly address: Address
  /** The address for clients, as shown in the commands that the page suggests. */
  readonly bootstrap: string
  /** The address of a listener for clients with SASL_SSL and SCRAM-SHA-512, if there is one. */
  readonly scramAddress: string | null
  readonly version: string
}

/** What a broker with security sends to the console's thread with each request. */
export interface RequestSecurity {
  readonly caller: Caller
  readonly mayDescribeCluster: boolean
  readonly mayAlterCluster: boolean
  /** The client properties with which this broker logs in to brokers. They contain secrets. */
  readonly properties: readonly (readonly [string, string])[]
  readonly certificates: readonly Certificate[]
}

const MEASURE_MS = 5000
/** The pause after the first traffic measurement. It is short, because no rate can be shown before the second
 *  measurement. */
const FIRST_PAUSE_MS = 1000
/** Traffic measurement stops after this long without a request from a page. */
const UNWATCHED_MS = 30_000
const REQUEST_TIMEOUT_MS = 10_000
const API_TIMEOUT_MS = 15_000
const CHECKS = [checkPartitions, checkAddresses, checkTransactions]

export class ClusterAccess {
  readonly options: ConsoleOptions
  traffic = new Traffic()
  readonly feeds = new LiveFeeds()
  readonly replays = new Replays()
  readonly lags = new Lags()
  readonly state = new Cached(5000, async () => await clusterState(await this.remote()))
  readonly topics = new Cached(5000, async () => await topicsOf(await this.remote(), null))
  /** Null if the caller may not describe the cluster. */
  readonly sizes = new Cached(10_000, async () =>
    this.mayDescribeCluster ? await topicSizes(await this.remote()) : null
  )
  readonly disks = new Cached(30_000, async () =>
    this.mayDescribeCluster ? await diskForecasts(await this.remote()) : []
  )
  readonly #checked = new Cached(15_000, async () => await this.#check())
  readonly #lagging = new Cached(MEASURE_MS, async () => await this.#measureLags())
  #security: RequestSecurity | null = null
  #isClosed = false
  #remote: Promise<Remote> | null = null
  #watchedMs = Number.NEGATIVE_INFINITY
  #timer: NodeJS.Timeout | null = null
  #isMeasured = false
  #lagProblem: string | null = null

  constructor(options: ConsoleOptions) {
    this.options = options
  }

  get bootstrap(): string {
    return this.options.bootstrap
  }

  /** Null on a broker without security. */
  get caller(): Caller | null {
    return this.#security?.caller ?? null
  }

  get mayDescribeCluster(): boolean {
    return this.#security?.mayDescribeCluster ?? true
  }

  get mayAlterCluster(): boolean {
    return this.#security?.mayAlterCluster ?? true
  }

  /** The certificates of this broker. Empty if the caller may not describe the cluster. */
  get certificates(): readonly Certificate[] {
    return this.#security?.mayDescribeCluster ? this.#security.certificates : []
  }

  get isBusy(): boolean {
    return this.replays.running > 0
  }

  /** Returns the caller's client of the cluster. If connecting fails, the next call tries again. */
  remote(): Promise<Remote> {
    if (this.#remote !== null) return this.#remote
    const connecting = this.#connect()
    this.#remote = connecting
    connecting.catch(() => {
      if (this.#remote === connecting) this.#remote = null
    })
    return connecting
  }

  async #connect(): Promise<Remote> {
    if (this.#isClosed) throw new MoldauError('ERR_CLOSED', 'the console has closed the connections of this caller')
    return await Remote.connect({
      addresses: [this.options.address],
      clientId: 'moldau-console',
      network: await networkFor(this.#security),
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      apiTimeoutMs: API_TIMEOUT_MS
    })
  }

  #disconnect(): void {
    this.#remote?.then(
      remote => remote.close(),
      () => {}
    )
    this.#remote = null
  }

  /** Opens a separate client for reading many records. A broker answers the requests of a connection in order, so a
   *  long read on the shared client would delay all other requests. */
  async another(): Promise<Remote> {
    return await (await this.remote()).another()
  }

  /** Called for each request from a page. Keeps the traffic measurement running until the requests stop for
   *  UNWATCHED_MS. */
  beginRequest(security: RequestSecurity | null): void {
    const before = this.#security
    this.#security = security
    // Reconnects and drops cached data if the broker's own password or certificate was replaced, or if the caller's
    // right to describe the cluster has changed.
    if (!isDeepStrictEqual(before, security)) {
      this.#disconnect()
      this.changed()
      this.disks.forget()
      this.traffic = new Traffic()
    }
    if (!this.mayDescribeCluster) return
    this.#watchedMs = performance.now()
    this.#timer ??= setTimeout(() => void this.#measure(), 0)
  }

  /** Returns the lags of all groups, cached for a few seconds. If the lags cannot be read, for example because a
   *  coordinator is unavailable, the previous lags are returned and the overview reports the problem. */
  async measuredLags(): Promise<Lags> {
    await this.#lagging.get()
    return this.lags
  }

  /** Invalidates cached data after a change, so that the next request shows the change. */
  changed(): void {
    for (const each of [this.state, this.topics, this.sizes, this.#checked, this.#lagging]) each.forget()
  }

  close(): void {
    this.#isClosed = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#watchedMs = Number.NEGATIVE_INFINITY
    this.#disconnect()
  }

  async #measure(): Promise<void> {
    try {
      const { brokers } = await this.state.get()
      const running = brokers.filter(each => each.state === 'running').map(each => each.id)
      await this.traffic.measure(await this.remote(), running)
    } catch (error) {
      if (!isFailure(error)) throw error
    }
    const pauseMs = this.#isMeasured ? MEASURE_MS : FIRST_PAUSE_MS
    this.#isMeasured = true
    const isWatched = performance.now() - this.#watchedMs < UNWATCHED_MS
    this.#timer = isWatched ? setTimeout(() => void this.#measure(), pauseMs) : null
    if (!isWatched) this.#isMeasured = false
  }

  async #measureLags(): Promise<void> {
    try {
      await this.lags.measure(await this.remote())
      this.#lagProblem = null
    } catch (error) {
      if (!isFailure(error)) throw error
      this.#lagProblem = error.message
    }
  }

  /** Returns the findings, the most urgent first. Findings about groups are not cached, so that they agree with the
   *  list of groups. */
  async findings(): Promise<readonly Finding[]> {
    const [checked, lags] = await Promise.all([this.#checked.get(), this.measuredLags()])
    const ofGroups: readonly Finding[] =
      this.#lagProblem === null
        ? groupFindings(lags)
        : [{ level: 'problem', text: `the positions of the groups cannot be read: ${this.#lagProblem}` }]
    const rank = { problem: 0, warning: 1, ok: 2 }
    return [...checked, ...ofGroups, ...expiryFindings(this.certificates, Date.now())].sort(
      (a, b) => rank[a.level] - rank[b.level]
    )
  }

  async #check(): Promise<readonly Finding[]> {
    const remote = await this.remote()
    const found = await Promise.all([
      ...CHECKS.map(async check => {
        try {
          return await unlessDenied(check(remote), [])
        } catch (error) {
          if (!isFailure(error)) throw error
          return [{ level: 'problem' as const, text: error.message }]
        }
      }),
      this.disks.get().then(disks => disks.map(diskFinding))
    ])
    return found.flat()
  }
}

/** Each connection logs in as this broker and then acts for the caller, so the brokers apply the caller's ACLs. */
async function networkFor(security: RequestSecurity | null): Promise<Network> {
  if (security === null) return nodeNetwork
  const { actingFor, clientNetwork } = await import('../../../../broker/security/client-network.ts')
  return actingFor(await clientNetwork(new Map(security.properties)), security.caller)
}
