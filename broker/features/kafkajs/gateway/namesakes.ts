// Finds the connections with the same address and client id, and among them a consumer's idle one.
//
// kafkajs has two connections to each broker. It opens the first, and then a second for Fetch. The first may stay silent
// for minutes until it carries a Metadata request, which must not be taken for a producer's.
import type { Connection } from '../../../net/connection.ts'
import { type Client, type ClientName, NEVER } from '../clients/client.ts'
import type { Surroundings } from '../clients/surroundings.ts'

/** A producer sends its first request as soon as it has connected. This allows for the order in which sockets are read. */
const SILENT_MS = 100
/** The second connection opens after the login on the first, for which kafkajs allows this long. */
const LOGIN_MS = 10_000

export class Namesakes {
  readonly #broker: Surroundings
  readonly #byHost = new Map<string, Set<Client>>()

  constructor(broker: Surroundings) {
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

  /** Called for the first Fetch of a connection. If only one connection can be its companion, that is a consumer's. */
  noteFirstFetch(fetcher: Client, topics: readonly string[], open: ReadonlyMap<Connection, Client>): void {
    const { connection } = fetcher
    fetcher.firstFetch = { topics, atMs: connection.receivedMs }
    const candidates = [...this.#broker.connections()].filter(each => {
      const client = open.get(each)
      if (each.id >= connection.id || each.remoteAddress !== connection.remoteAddress || !each.mayBeKafkajs)
        return false
      if (client === undefined) return !each.hasAdministered
      const isPossible = client.use !== 'producer' && client.fetchedMs === NEVER && !client.isForwarded
      return isPossible && client.clientId === fetcher.clientId
    })
    for (const each of candidates) {
      const client = open.get(each)
      if (client?.use === 'unknown' && candidates.length === 1 && hasAll(client.view?.topics, topics))
        client.use = 'reader'
      // A consumer would replace a closed connection by one that looks like a producer's.
      if (client === undefined ? isShortlyBefore(each, connection) : client.use === 'reader')
        each.companion = connection
    }
  }

  /** Called for the first request of a connection, with the topics that it names. */
  noteFirstRequest(client: Client, topics: ReadonlySet<string> | null): void {
    if (client.use !== 'unknown') return
    const sentMs = client.stamps.sentMs(client.connection)
    const isCompanion = ({ connection, firstFetch }: Client): boolean =>
      firstFetch !== null &&
      isShortlyBefore(client.connection, connection) &&
      sentMs - firstFetch.atMs >= SILENT_MS &&
      (topics === null || hasAll(topics, firstFetch.topics))
    if (this.of(client.name).some(isCompanion)) client.use = 'reader'
  }
}

function isShortlyBefore(first: Connection, second: Connection): boolean {
  return first.id < second.id && second.connectedMs - first.connectedMs <= LOGIN_MS
}

function hasAll(known: ReadonlySet<string> | undefined, topics: readonly string[]): boolean {
  return known !== undefined && topics.every(each => known.has(each))
}
