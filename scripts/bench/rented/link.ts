// The link between the machines. A server listens on the near address, and is reached with a delay on the far one.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import net from 'node:net'
import { join } from 'node:path'
import { SET_RENO } from '../congestion-control.ts'
import { type Command, compileC } from '../programs/commands.ts'
import { ended, said } from '../subjects/launch.ts'
import { ROUND_TRIP_MS } from './machine.ts'

const DEVICE = 'rented'
const BY_DEVICE = { nearHost: '10.78.0.1', farHost: '10.78.0.2' }
const BY_PROXY = { nearHost: '127.0.0.1', farHost: '127.0.0.2' }

/** For a new network namespace. */
export const LINK_SET_UP = [
  `ip tuntap add ${DEVICE} mode tun`,
  `ip address add ${BY_DEVICE.nearHost}/30 dev ${DEVICE}`,
  `ip link set ${DEVICE} mtu 9001 txqueuelen 10000 up`,
  SET_RENO,
  // TCP's timers are not stretched, so it would take a connection for idle too soon.
  'echo 0 > /proc/sys/net/ipv4/tcp_slow_start_after_idle'
].join(' && ')

export interface Link {
  readonly nearHost: string
  readonly farHost: string
  /** Sends a byte there and back. */
  readonly echo: () => Promise<unknown>
  readonly close: () => Promise<void>
}

/** Without `isProxy`, this process must be in a namespace with LINK_SET_UP. */
export async function openLink(ports: readonly number[], isProxy: boolean): Promise<Link> {
  const { nearHost, farHost } = isProxy ? BY_PROXY : BY_DEVICE
  const server = net.createServer({ noDelay: true }, each => each.on('error', () => {}).pipe(each))
  await once(server.listen(0, nearHost), 'listening')
  const { port } = server.address() as net.AddressInfo
  const [program, ...words]: Command = isProxy
    ? [process.execPath, join(import.meta.dirname, 'proxy.ts'), farHost, nearHost, ...[port, ...ports].map(String)]
    : [compileC('rented/link.c'), DEVICE, String((ROUND_TRIP_MS / 2) * 1e6)]
  const child = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] })
  await said(child, /ready/).catch(() => Promise.reject(new Error('the link has not started')))
  const socket = net.connect({ host: farHost, port, noDelay: true })
  await once(socket, 'connect')
  const echo = () => {
    socket.write('.')
    return once(socket, 'data')
  }
  const close = () => {
    socket.destroy()
    server.close()
    return ended(child, 'SIGKILL')
  }
  return { nearHost, farHost, echo, close }
}
