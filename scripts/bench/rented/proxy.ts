// A program: `proxy.ts FAR_HOST NEAR_HOST PORT...` passes connections on with a delay. Ends with its standard input.

import { TcpProxy } from '../../harness/proxy.ts'
import { ROUND_TRIP_MS } from './machine.ts'

const delayMs = { requests: ROUND_TRIP_MS / 2, responses: ROUND_TRIP_MS / 2 }
const [farHost = '', nearHost = '', ...ports] = process.argv.slice(2)
for (const port of ports.map(Number)) {
  await new TcpProxy({ target: { host: nearHost, port }, delayMs }).listen(port, farHost)
}
process.stdin.resume().on('end', () => process.exit(0))
console.log('ready')
