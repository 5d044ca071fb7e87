// The kafkajs clients of this broker, and the parts that work for them.
import type { RequestHeader } from '../../../protocol/frame.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import type { fetch } from '../../../protocol/messages/fetch.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { Api, RequestOf } from '../../../protocol/schema.ts'
import type { Connection } from '../../net/connection.ts'
import { Client, NEVER } from './clients/client.ts'
import { KAFKAJS } from './clients/defaults.ts'
import { OtherBrokers } from './clients/other-brokers.ts'
import { Stamps } from './clients/stamps.ts'
import type { Surroundings } from './clients/surroundings.ts'
import { isOfAdmin, isOfMember, isOfOlderLibrary, senderOf, useOf } from './clients/versions.ts'
import { LostMembers } from './failover/lost-members.ts'
import { StaleProducers } from './failover/stale-producers.ts'
import { RecentWriters } from './forwarding/recent-writers.ts'
import { ForwardedWrites } from './forwarding/writes.ts'
import { CoordinatorLookups } from './gateway/coordinator-lookups.ts'
import { Gateways } from './gateway/gateways.ts'
import { Namesakes } from './gateway/namesakes.ts'
import { SlowBroker } from './gateway/slow-broker.ts'
import { GrownTopics } from './grown-topics.ts'
import { StartOffsets } from './start-offsets.ts'
import { Departure } from './stop/departure.ts'
import { ReturnedBrokers } from './stop/returned-brokers.ts'
import { StoppingBrokers } from './stop/stopping-brokers.ts'
import { HANDOVER_MS } from './stop/timeline.ts'

const NAMED_PRODUCERS_MAX = 10

export class Kafkajs {
  readonly writes = new ForwardedWrites()
  readonly gateways: Gateways
  readonly lookups: CoordinatorLookups
  readonly slowBroker: SlowBroker
  readonly stamps: Stamps
  readonly writers: RecentWriters
  readonly startOffsets: StartOffsets
  readonly grownTopics: GrownTopics
  readonly lostMembers: LostMembers
  readonly stopping: StoppingBrokers
  readonly returned: ReturnedBrokers
  readonly staleProducers: StaleProducers
  /** Set once this broker sends its clients away. */
  departure: Departure | null = null
  readonly #broker: Surroundings
  readonly #others: OtherBrokers
  readonly #namesakes: Namesakes
  readonly #clients = new Map<Connection, Client>()
  readonly #isEnabled: boolean
  #stopBeganMs = NEVER

  constructor(broker: Surroundings) {
    this.#broker = broker
    this.#isEnabled = broker.config.get('moldau.kafkajs.workarounds.enable')
    this.#others = new OtherBrokers(broker)
    this.#namesakes = new Namesakes(broker, this.#clients)
    this.gateways = new Gateways(broker, this.#others, this.#namesakes)
    this.lookups = new CoordinatorLookups(broker, this.#others, this.#namesakes, this.gateways)
    this.slowBroker = new SlowBroker(broker)
    this.stamps = new Stamps(broker)
    this.writers = new RecentWriters(broker)
    this.stopping = new StoppingBrokers(broker.clock)
    this.returned = new ReturnedBrokers(broker, this.#others)
    this.staleProducers = new StaleProducers(broker)
    this.startOffsets = new StartOffsets(broker, this.#others)
    this.grownTopics = new GrownTopics(broker)
    this.lostMembers = new LostMembers(broker, this.#others, this.#clients)
    if (this.#isEnabled) this.grownTopics.watch()
    broker.health.onVerdict(() => {
      for (const each of this.#clients.values()) each.closeUnreachableLinks()
    })
  }

  get isStopping(): boolean {
    return this.#stopBeganMs !== NEVER
  }

  /** The client ids of the first few producers whose writes have lately gone through this broker to another. */
  get forwardedProducers(): string[] {
    const sinceMs = this.#broker.clock.monotonicMs() - KAFKAJS.requestTimeoutMs
    const producers = this.#direct().filter(client => client.forwardedMs > sinceMs)
    return [...new Set(producers.map(client => client.clientId))].sort().slice(0, NAMED_PRODUCERS_MAX)
  }

  /** False beside a node of Apache Kafka. */
  get isKnownToAll(): boolean {
    return this.#others.allKnowKafkajs
  }

  /** Called for each request. Returns the client of the connection if the workarounds apply to the request. */
  recognise(connection: Connection, header: RequestHeader, request: RequestOf<Api>): Client | undefined {
    if (connection.isMoldauKafkajs && this.#isEnabled && isOfMember(header)) return this.clientOf(connection)
    if (!connection.mayBeKafkajs) return undefined
    const isForwarded = connection.forwardedFor !== null
    const sender = this.#isEnabled ? senderOf(header, request, isForwarded) : 'other'
    if (isForwarded) return sender === 'kafkajs' ? this.clientOf(connection) : undefined
    if (sender === 'other') {
      connection.mayBeKafkajs = false
      const name = { clientHost: connection.remoteAddress, clientId: header.clientId ?? '' }
      if (isOfOlderLibrary(header)) this.gateways.otherLibraries.add(name)
      return undefined
    }
    if (sender === 'unknown') {
      if (isOfAdmin(header)) connection.hasAdministered = true
      return undefined
    }
    // kafkajs leaves Nagle's algorithm on, so its next request waits for the ACK that would come with the response.
    if (this.#waitsForSlowSync(header)) connection.quickAck()
    const client = this.clientOf(connection)
    client.isSeed ||= header.apiKey === apiVersions.key
    const use = client.use === 'producer' ? 'producer' : useOf(header)
    if (use !== 'unknown') client.use = use
    return client
  }

  noteFetch(client: Client, { topics }: RequestOf<typeof fetch>): void {
    client.fetchedMs = client.connection.receivedMs
    if (client.firstFetch !== null) return
    const names = topics.map(each => each.topic).filter(each => this.#broker.metadata.image.topicsByName.has(each))
    if (names.length > 0) this.#namesakes.noteFirstFetch(client, [...new Set(names)])
  }

  #waitsForSlowSync({ apiKey }: RequestHeader): boolean {
    return this.#broker.syncSpeed.isSlow && (apiKey === produce.key || apiKey === offsetCommit.key)
  }

  clientOf(connection: Connection): Client {
    const known = this.#clients.get(connection)
    if (known) return known
    const client = new Client(connection, this.#broker, this.stamps)
    if (connection.signal.aborted) return client
    this.#clients.set(connection, client)
    if (client.needsForwarding) this.#namesakes.add(client)
    connection.signal.addEventListener('abort', () => {
      this.#clients.delete(connection)
      this.#namesakes.delete(client)
      client.closeUnusedLinks()
      const { groupId, memberId, isForwarded } = client
      if (groupId !== null && !isForwarded) this.#broker.groups.memberDisconnected(groupId, memberId)
    })
    return client
  }

  stopBegins(): void {
    this.#stopBeganMs = this.#broker.clock.monotonicMs()
  }

  /** Called after the controlled shutdown. Resolves when the connections can be closed. */
  async sendClientsOn(refuseConnections: () => void): Promise<void> {
    const clients = (): Client[] => this.#direct()
    if ((clients().length === 0 && !this.writes.hasUnawaited) || this.#others.live.length === 0) return
    const beganMs = Math.min(this.#broker.clock.monotonicMs(), this.#stopBeganMs + HANDOVER_MS)
    const parts = { broker: this.#broker, others: this.#others, writes: this.writes, beganMs }
    this.departure = new Departure({ ...parts, clients, refuseConnections })
    await this.departure.run()
  }

  close(): void {
    this.#others.close()
    this.stamps.close()
    for (const each of [...this.#clients.values(), ...this.writes.unawaitingClients]) each.close()
  }

  #direct(): Client[] {
    return [...this.#clients.values()].filter(each => !each.isForwarded && each.connection.mayBeKafkajs)
  }
}
