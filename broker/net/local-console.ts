// One console address for whatever runs on the default Kafka port of this machine. No HTTP port of a broker can serve
// as that: a single broker's is a Kafka port in the local cluster, and a node's closes when the node is killed.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { pipeline } from 'node:stream'

export const USUAL_PORT = 9092
const LOCAL_CONSOLE_PORT = 9290
/** Enough for several browsers. The file descriptors are outside of the broker's limits. */
const CONNECTIONS_MAX = 32

/** The HTTP ports of the brokers that run at the moment. */
type Targets = () => readonly number[]

/** Forwards connections until the process exits. Returns the URL, or null if the port cannot be opened. */
export function openLocalConsole(targets: Targets, port = LOCAL_CONSOLE_PORT): Promise<string | null> {
  const server = createServer({ allowHalfOpen: true, noDelay: true }, client => void forward(client, targets))
  server.maxConnections = CONNECTIONS_MAX
  return new Promise(resolve => {
    server.on('error', () => resolve(null))
    server.listen(port, '127.0.0.1', () => resolve(`http://localhost:${port}`)).unref()
  })
}

async function forward(client: Socket, targets: Targets): Promise<void> {
  client.on('error', () => {})
  for (const port of targets()) {
    const broker = connect({ host: 'localhost', port, noDelay: true })
    try {
      await once(broker, 'connect')
    } catch {
      continue
    }
    // A paused broker keeps its connections. A browser repeats the request on a new one.
    client.on('data', () => {
      if (targets().includes(port)) return
      broker.destroy()
      client.destroy()
    })
    client.pipe(broker)
    pipeline(broker, client, () => client.destroy())
    return
  }
  client.destroy()
}
