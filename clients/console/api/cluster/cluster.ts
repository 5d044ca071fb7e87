// The cluster as one caller sees it: connections with the permissions of that caller, and all data that was read through
// these connections. On a broker without security, all pages share a single instance.

import { isDeepStrictEqual } from 'node:util'
import { consoleClientFor } from '../../../../broker/audit/console-client.ts'
import { type Address, type Network, nodeNetwork } from '../../../../broker/net/network.ts'
import type { Caller } from '../../../../broker/net/request-context.ts'
import { DOCTOR_CLIENT_ID } from '../../../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { clusterState } from '../../../operations/checks/cluster-state.ts'
import { diskFindings, diskForecasts } from '../../../operations/checks/disks.ts'
import { expiryFindings } from '../../../operations/checks/expiry.ts'
import { type NamedFinding, named, unchecked } from '../../../operations/checks/finding.ts'
import { type CheckName, reasonInOutage, runChecks } from '../../../operations/checks/index.ts'
import { mirrorsIfAny } from '../../../operations/checks/mirrors.ts'
import { mirrorsOfTopics } from '../../../operations/mirror/requests.ts'
import { Remote } from '../../../operations/requests/remote.ts'
import { type TopicInfo, topicsOf } from '../../../operations/requests/topics.ts'
import type { Certificate } from '../../contract/security.ts'
import { MoveRuns } from '../moves/runs.ts'
import { Previews } from '../previews.ts'
import { Replays } from '../records/replays.ts'
import { Writes } from '../records/writes.ts'
import { Cached } from './cached.ts'
import { ChangingClients, closeWhenConnected } from './changing-clients.ts'
import { groupFindings } from './group-findings.ts'
import { trafficHistory } from './history.ts'
import { Lags } from './lags.ts'
import { SchemaAccess } from './schema-access.ts'
import { Surveys } from './surveys.ts'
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
  readonly schemasTopic: string
  /** The client properties of a schema registry outside of the broker, with its login. Null for the broker's own. */
  readonly outsideRegistry: ReadonlyMap<string, string> | null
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
const CHECKS: readonly CheckName[] = [
  'addresses',
  'voters',
  'partitions',
  'moves',
  'damage',
  'store',
  'mirrors',
  'queues',
  'transactions'
]

export class ClusterAccess {
  readonly options: ConsoleOptions
  readonly schemas: SchemaAccess
  traffic = new Traffic()
  readonly replays = new Replays()
  readonly writes = new Writes()
  readonly previews = new Previews()
  readonly moves = new MoveRuns(this.previews)
  readonly lags = new Lags()
  readonly changing = new ChangingClients(address => this.#connect(consoleClientFor(address)))
  readonly nodes = new Surveys(
    () => this.#shared(),
    // With this client id, a survey also reaches a broker that is at its connection limit.
    () => this.#connect(DOCTOR_CLIENT_ID),
    () => {
      this.changed()
      this.disks.forget()
    }
  )
  readonly state = new Cached(5000, async () => await clusterState(await this.reader(), await this.nodes.get()))
  readonly topics = new Cached(5000, async (): Promise<readonly TopicInfo[]> => {
    const topics = await topicsOf(await this.reader(), null)
    return topics.map(each => ({ ...each, isInternal: this.isInternal(each) }))
  })
  /** Null if the caller may not describe the cluster. */
  readonly sizes = new Cached(10_000, async () =>
    this.mayDescribeCluster ? await topicSizes(await this.reader()) : null
  )
  readonly disks = new Cached(30_000, async () =>
    this.mayDescribeCluster ? await diskForecasts(await this.reader()) : []
  )
  readonly mirrors = new Cached(1000, async () => await mirrorsIfAny(await this.reader()))
  /** By topic. Empty if the caller may not describe the cluster. */
  readonly mirrorNames = new Cached<ReadonlyMap<string, string>>(5000, async () =>
    this.mayDescribeCluster ? await mirrorsOfTopics(await this.reader()) : new Map()
  )
  /** The last hour of traffic, as the brokers have recorded it. */
  readonly history = new Cached(
    20_000,
    async () =>
      this.mayDescribeCluster ? await trafficHistory(await this.reader(), await this.#runningBrokers()) : [],
    0
  )
  readonly #checked = new Cached(5000, async () => await this.#check())
  readonly #lagging = new Cached(MEASURE_MS, async () => await this.#measureLags())
  #security: RequestSecurity | null = null
  #isClosed = false
  #remote: Promise<Remote> | null = null
  #watchedMs = Number.NEGATIVE_INFINITY
  #timer: NodeJS.Timeout | null = null
  #isMeasured = false
  #lagProblem: MoldauError | null = null
  #lagsReadAtMs: number | null = null

  constructor(options: ConsoleOptions) {
    this.options = options
    this.schemas = new SchemaAccess(options.outsideRegistry, this)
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
    return this.replays.running > 0 || this.moves.isBusy
  }

  /** To Kafka's clients, the registry's topic is an ordinary one. */
  isInternal({ name, isInternal }: TopicInfo): boolean {
    return isInternal || name === this.options.schemasTopic
  }

  /** Returns the caller's client of the cluster. If connecting fails, the next call tries again. */
  remote(): Promise<Remote> {
    return this.changing.current() ?? this.#shared()
  }

  #shared(): Promise<Remote> {
    if (this.#remote !== null) return this.#remote
    const connecting = this.#connect(consoleClientFor(null))
    this.#remote = connecting
    connecting.catch(() => {
      if (this.#remote === connecting) this.#remote = null
    })
    return connecting
  }

  /** Returns the caller's client for reading figures. In an outage it does not wait for the brokers that are missing. */
  reader(): Promise<Remote> {
    return this.nodes.reader()
  }

  async #connect(clientId: string): Promise<Remote> {
    if (this.#isClosed) throw new MoldauError('ERR_CLOSED', 'the console has closed the connections of this caller')
    return await Remote.connect({
      addresses: [this.options.address],
      clientId,
      network: await networkFor(this.#security),
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      apiTimeoutMs: API_TIMEOUT_MS
    })
  }

  #disconnect(): void {
    this.nodes.reset()
    this.changing.close()
    closeWhenConnected(this.#remote)
    this.#remote = null
  }

  /** Opens a separate client for reading many records. A broker answers the requests of a connection in order, so a
   *  long read on the shared client would delay all other requests. */
  async another(): Promise<Remote> {
    return await (await this.#shared()).another()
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
      this.history.forget()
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

  /** `readAtMs` is null if the lags were never read. */
  get lagReading(): { readonly hasFailed: boolean; readonly readAtMs: number | null } {
    return { hasFailed: this.#lagProblem !== null, readAtMs: this.#lagsReadAtMs }
  }

  /** Invalidates cached data after a change, so that the next request shows the change. */
  changed(): void {
    const cached = [this.state, this.topics, this.sizes, this.mirrors, this.mirrorNames, this.#checked, this.#lagging]
    for (const each of cached) each.forget()
  }

  close(): void {
    this.#isClosed = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#watchedMs = Number.NEGATIVE_INFINITY
    this.#disconnect()
  }

  async #runningBrokers(): Promise<readonly number[]> {
    const { nodes } = await this.nodes.get()
    return nodes.filter(each => each.isReachable && !each.isFenced).map(each => each.id)
  }

  async #measure(): Promise<void> {
    try {
      await this.traffic.measure(await this.reader(), await this.#runningBrokers())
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
      await this.lags.measure(await this.reader())
      this.#lagsReadAtMs = Date.now()
      this.#lagProblem = null
    } catch (error) {
      if (!isFailure(error)) throw error
      this.#lagProblem = error
    }
  }

  /** Returns the findings apart from the causes. Findings about groups are not cached, so that they agree with the list
   *  of groups. */
  async findings(): Promise<readonly NamedFinding[]> {
    const [checked, lags] = await Promise.all([this.#checked.get(), this.measuredLags()])
    // A survey from before these reads would not show the node whose failure has held them up.
    const found = await this.nodes.get()
    const { causes, hasController } = found
    const problem = this.#lagProblem
    const ofGroups =
      problem === null
        ? groupFindings(lags)
        : causes.length > 0
          ? [unchecked('groups', hasController ? reasonInOutage(problem, found) : 'there is no controller')]
          : [{ level: 'problem', text: `the positions of the groups cannot be read: ${problem.message}` } as const]
    // An expired certificate of a key store is among the causes.
    const certificates = this.certificates.filter(each => each.store !== 'key' || each.notAfterMs >= Date.now())
    return [
      ...checked,
      ...named('groups', ofGroups),
      ...named('certificates', expiryFindings(certificates, Date.now()))
    ]
  }

  async #check(): Promise<readonly NamedFinding[]> {
    const reader = await this.reader()
    const found = await this.nodes.get()
    const [checked, disks] = await Promise.all([runChecks(reader, found, CHECKS), this.disks.get()])
    // The page says once what the caller's permissions hide, and a controller that is late once needs no attention.
    const shown = checked.filter(each => !each.isDenied && !(each.isUnchecked && each.check === 'voters'))
    return [...shown, ...named('disks', diskFindings(disks, found))]
  }
}

/** Each connection logs in as this broker and then acts for the caller, so the brokers apply the caller's ACLs. */
async function networkFor(security: RequestSecurity | null): Promise<Network> {
  if (security === null) return nodeNetwork
  const { actingFor, clientNetwork } = await import('../../../../broker/security/client-network.ts')
  return actingFor(await clientNetwork(new Map(security.properties)), security.caller)
}
