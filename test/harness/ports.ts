// The ports of tests. None is fixed, so that any tests can run at the same time.
import { once } from 'node:events'
import type { AddressInfo, Server } from 'node:net'

/** For brokers, whose ports must be known before they start. No other test process gets these ports. */
export { freePort, freePorts } from '../../clients/launch/processes/free-ports.ts'

/** Opens the server, by default on a port that the system chooses. Returns the port. */
export async function listen(server: Server, port = 0, host = '127.0.0.1'): Promise<number> {
  await once(server.listen(port, host), 'listening')
  return (server.address() as AddressInfo).port
}
