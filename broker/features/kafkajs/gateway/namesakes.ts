// Finds the connections with the same address and client id, and among them a consumer's idle one.
//
// kafkajs has two connections to each broker. It opens the first, and then a second for Fetch. The first may stay silent
// for minutes until it carries a Metadata request, which must not be taken for a producer's. Nor may it be closed for being
// idle, because the consumer would replace it by one that looks like a producer's.
import type { Connection } from '../../../net/connection.ts'
import { type Client, type ClientName, NEVER } from '../clients/client.ts'
import type { Surroundings } from '../clients/surroundings.ts'

/** A producer that connects for a refresh sends it at once. This allows for the order in which sockets are read. */
const SILENT_MS = 100
/** The second connection opens right after the login on the first. */
const LOGIN_MS = 2000

export class Namesakes {
  readonly #broker: Surroundings
  /** The connections on which kafkajs has sent a request. */
  readonly #clients: ReadonlyMap<Connection, Client>
  readonly #byHost = new Map<string, Set<Client>>()

  constructor(broker: Surroundings, clients: ReadonlyMap<Connection, Client>) {
    this.#clients = clients
    this.#broker = broker
  }

  add(client: Client): void {
    this.#byHost.getOrInsertComputed(client.name.clientHost, () => new Set()).add(client)
  }

  delete(client: Client): void {
    const { clientHost } = client.name
    const ofHost = this.#byHost.get(clientHost)
    if (ofHost?.delete(client) && ofHost.size === 0) this.#byHost.delete(clientHost)
  }

  of({ clientHost, clientId }: ClientName): Client[] {
    return [...(this.#byHost.get(clientHost) ?? [])].filter(each => each.clientId === clientId)
  }

  /** Called for the first Fetch of a connection. */
  noteFirstFetch(fetcher: Client, topics: readonly string[]): void {
    const { connection } = fetcher
    const namesakes = this.of(fetcher.name)
    const earlier = namesakes.filter(each => each.connection.id < connection.id)
    const spoken = earlier.filter(each => each.use !== 'producer' && each.fetchedMs === NEVER)
    const silent = this.#silentBefore(connection)
    const [only, ...further] = spoken
    if (only?.view && further.length + silent.length === 0 && hasAll(only.view.topics, topics)) only.use = 'reader'
    const readers = spoken.filter(each => each.use === 'reader')
    for (const each of readers) each.connection.companion = connection
    // A producer is silent too, from `connect()` until its first send. So a reader without a Fetch connection comes first.
    const hasSpareReader = readers.length > namesakes.filter(each => each.firstFetch !== null).length
    const newest = silent.findLast(each => each.companion === null && isShortlyBefore(each, connection))
    if (newest !== undefined && !hasSpareReader) newest.companion = connection
    fetcher.firstFetch = { topics, atMs: connection.receivedMs }
  }

  /** Called for the first request of a connection, with the topics that it names, if any. */
  noteFirstRequest(client: Client, topics: ReadonlySet<string> | null): void {
    if (client.use !== 'unknown' || client.connection.companion === null) return
    const sentMs = client.stamps.sentMs(client.connection)
    // Consumers that start together may have been paired with each other's connections.
    const isCompanion = ({ connection, firstFetch }: Client): boolean =>
      firstFetch !== null &&
      isShortlyBefore(client.connection, connection) &&
      (sentMs - firstFetch.atMs >= SILENT_MS || !this.#hasRival(client, connection)) &&
      hasAll(topics, firstFetch.topics)
    if (this.of(client.name).some(isCompanion)) client.use = 'reader'
  }

  /** Whether another connection than the client's could be the companion of this one for Fetch. */
  #hasRival(client: Client, forFetch: Connection): boolean {
    const isUnpaired = (each: Connection): boolean => each.companion === null && isShortlyBefore(each, forFetch)
    const isUnknown = (each: Client): boolean => each !== client && each.use === 'unknown' && each.view !== null
    return this.#silentBefore(forFetch).some(isUnpaired) || this.of(client.name).some(isUnknown)
  }

  #silentBefore(connection: Connection): Connection[] {
    return [...this.#broker.connections()].filter(each => !this.#clients.has(each) && mayPrecede(each, connection))
  }
}

function mayPrecede(first: Connection, second: Connection): boolean {
  const mayBeOfConsumer = first.mayBeKafkajs && !first.hasAdministered && !first.isOfNode
  return mayBeOfConsumer && first.id < second.id && first.remoteAddress === second.remoteAddress
}

function isShortlyBefore(first: Connection, second: Connection): boolean {
  return first.id < second.id && second.connectedMs - first.connectedMs <= LOGIN_MS
}

/** Null stands for all topics. */
function hasAll(known: ReadonlySet<string> | null, topics: readonly string[]): boolean {
  return known === null || topics.every(each => known.has(each))
}
