// Lets a test see, change or lose the requests that a client sends to leaders.
import type { Connection } from '../../../clients/cluster/connection.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import type { Api, RequestOf, ResponseOf } from '../../../protocol/schema.ts'

export function interceptAtLeaders<A extends Api>(
  { cluster }: Remote,
  api: A,
  around: (send: () => Promise<ResponseOf<A>>, request: RequestOf<A>) => Promise<ResponseOf<A>>
): void {
  const connectionTo = cluster.connectionTo.bind(cluster)
  const intercepted = new WeakSet<Connection>()
  cluster.connectionTo = async (...args) => {
    const connection = await connectionTo(...args)
    if (intercepted.has(connection)) return connection
    intercepted.add(connection)
    const send = connection.send.bind(connection) as (...all: unknown[]) => Promise<ResponseOf<A>>
    return Object.assign(connection, {
      send: (sent: Api, request: RequestOf<A>, options: unknown) =>
        sent.key === api.key ? around(() => send(sent, request, options), request) : send(sent, request, options)
    })
  }
}
