// Counts the open connections of a broker, and their traffic, by client.
import { groupedBy } from '../../protocol/grouped.ts'
import { loadOf } from './load.ts'

export interface OpenConnection {
  readonly listenerName: string
  /** Null until the first request, or if the client sends none. */
  readonly clientId: string | null
  readonly caller: { readonly principal: string; readonly clientHost: string }
}

export interface CountingConnection extends OpenConnection {
  readonly isOfNode: boolean
  /** Both since the connection was opened. */
  readonly requestCount: number
  readonly movedBytes: number
}

export interface BusyClient extends Omit<ClientCount, 'listener'> {
  /** The number of its addresses, of which `host` is one. */
  readonly hostCount: number
  readonly requestsPerSecond: number
  readonly bytesPerSecond: number
}

export interface ClientCount {
  readonly clientId: string
  readonly principal: string
  readonly host: string
  readonly listener: string
  connections: number
}

const CLIENTS_MAX = 500
const BUSIEST_MAX = 3
/** A client with less than this share of the busiest client's load is not named beside it. */
const BUSIEST_SHARE_MIN = 0.05
/** A client chooses its id, which may have 32 KB. */
const ID_LENGTH_MAX = 256

/** Returns the clients with the most connections. */
export function clientCounts(connections: Iterable<OpenConnection>): ClientCount[] {
  const clients = new Map<string, ClientCount>()
  for (const { listenerName: listener, clientId: id, caller } of connections) {
    const client = {
      clientId: shortId(id),
      principal: caller.principal,
      host: caller.clientHost,
      listener
    }
    const key = JSON.stringify(client)
    const counted = clients.get(key) ?? { ...client, connections: 0 }
    counted.connections++
    clients.set(key, counted)
  }
  return [...clients.values()].sort((a, b) => b.connections - a.connections).slice(0, CLIENTS_MAX)
}

/** Begins to measure the traffic of a changing set of connections. The returned function gives the busiest clients. */
export function sampleClients(connections: ReadonlySet<CountingConnection>): (elapsedMs: number) => BusyClient[] {
  const before = new Map([...connections].map(each => [each, { requests: each.requestCount, bytes: each.movedBytes }]))
  return elapsedMs => {
    const seen = [...new Set([...before.keys(), ...connections])].filter(each => !each.isOfNode)
    // The instances of an application are counted together, whatever their addresses are.
    const clients = groupedBy(seen, each => JSON.stringify([shortId(each.clientId), each.caller.principal]))
    const rated = [...clients.values()].map((own): BusyClient => {
      const { clientId, caller } = own[0]
      const rateOf = (growthOf: (connection: CountingConnection) => number): number =>
        Math.ceil((own.reduce((sum, each) => sum + growthOf(each), 0) * 1000) / elapsedMs)
      return {
        clientId: shortId(clientId),
        principal: caller.principal,
        host: caller.clientHost,
        hostCount: new Set(own.map(each => each.caller.clientHost)).size,
        connections: own.length,
        requestsPerSecond: rateOf(each => each.requestCount - (before.get(each)?.requests ?? 0)),
        bytesPerSecond: rateOf(each => each.movedBytes - (before.get(each)?.bytes ?? 0))
      }
    })
    const busiest = rated.sort((a, b) => loadOfClient(b) - loadOfClient(a)).slice(0, BUSIEST_MAX)
    return busiest.filter(each => loadOfClient(each) > BUSIEST_SHARE_MIN * loadOfClient(busiest[0]!))
  }
}

function loadOfClient({ bytesPerSecond, requestsPerSecond }: BusyClient): number {
  return loadOf({ bytesIn: bytesPerSecond, bytesOut: 0, requests: requestsPerSecond })
}

function shortId(clientId: string | null): string {
  return (clientId ?? '').slice(0, ID_LENGTH_MAX)
}
