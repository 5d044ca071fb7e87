// A listener on a real socket, for which the test provides the responses. Also a client that sends frames and reads
// bytes.
import { connect, type Socket } from 'node:net'
import type { OnFrame } from '../../../broker/net/connection.ts'
import { Listeners } from '../../../broker/net/listener.ts'
import { MemoryBudget } from '../../../broker/net/memory/budget.ts'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { type Clock, systemClock } from '../../../broker/runtime/clock.ts'

const quiet = { error() {}, warn() {}, info() {}, debug() {} }

export async function serve(
  onFrame: OnFrame,
  limits: Partial<Record<'connections' | 'sockets' | 'perIp' | 'idleMs', number>> = {},
  clock: Clock = systemClock,
  logger: object = quiet
) {
  const budget = new MemoryBudget({ clock, limitBytes: 2 ** 28, cacheBytes: 0, maxFrameBytes: 1_000_000 })
  const listeners = new Listeners({
    network: nodeNetwork,
    clock,
    budget,
    logger: logger as never,
    onFrame,
    mayHaveRole: () => true,
    limits: {
      maxFrameBytes: () => 1_000_000,
      maxConnections: () => limits.connections ?? 100,
      maxSockets: limits.sockets ?? 1000,
      maxConnectionsPerIp: () => limits.perIp ?? 100,
      maxIdleMs: () => limits.idleMs ?? -1
    }
  })
  const port = await listeners.listen({ name: 'PLAINTEXT', protocol: 'PLAINTEXT', host: '127.0.0.1', port: 0 })
  return { listeners, port, budget }
}

export function open(port: number): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1' })
  return new Promise((resolve, reject) => socket.once('connect', () => resolve(socket)).once('error', reject))
}

export function frame(text: string): Buffer {
  const body = Buffer.from(text)
  const size = Buffer.alloc(4)
  size.writeInt32BE(body.length)
  return Buffer.concat([size, body])
}

export function readUntil(socket: Socket, length: number): Promise<string> {
  let got = ''
  return new Promise(resolve => {
    const onData = (chunk: Buffer): void => {
      got += chunk.toString('latin1')
      if (got.length < length) return
      socket.off('data', onData)
      resolve(got)
    }
    socket.on('data', onData)
  })
}

export const closed = (socket: Socket): Promise<void> => new Promise(resolve => socket.once('close', () => resolve()))
