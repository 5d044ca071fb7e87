// A program: `proxy.js FAR_HOST NEAR_HOST PORT...` passes connections on with a delay. Ends with its standard input.
import { once } from 'node:events'
import net from 'node:net'
import { ROUND_TRIP_MS } from './machine.ts'

function forward(from: net.Socket, to: net.Socket): void {
  const later = (action: () => void) => setTimeout(action, ROUND_TRIP_MS / 2)
  from.on('data', chunk => later(() => to.write(chunk)))
  from.on('error', () => {}) // 'close' follows.
  from.on('close', () => later(() => to.destroySoon()))
}

const [farHost = '', nearHost = '', ...ports] = process.argv.slice(2)
for (const port of ports.map(Number)) {
  const server = net.createServer({ noDelay: true }, accepted => {
    const opened = net.connect({ host: nearHost, port, noDelay: true })
    forward(accepted, opened)
    forward(opened, accepted)
  })
  await once(server.listen(port, farHost), 'listening')
}
process.stdin.resume().on('end', () => process.exit(0))
console.log('ready')
