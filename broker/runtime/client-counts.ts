// Counts the open connections of a broker by client.

export interface OpenConnection {
  readonly listenerName: string
  /** Null until the first request, or if the client sends none. */
  readonly clientId: string | null
  readonly caller: { readonly principal: string; readonly clientHost: string }
}

export interface ClientCount {
  readonly clientId: string
  readonly principal: string
  readonly host: string
  readonly listener: string
  connections: number
}

const CLIENTS_MAX = 500
/** A client chooses its id, which may have 32 KB. */
const ID_LENGTH_MAX = 256

/** Returns the clients with the most connections. */
export function clientCounts(connections: Iterable<OpenConnection>): ClientCount[] {
  const clients = new Map<string, ClientCount>()
  for (const { listenerName: listener, clientId: id, caller } of connections) {
    const client = {
      clientId: (id ?? '').slice(0, ID_LENGTH_MAX),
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
