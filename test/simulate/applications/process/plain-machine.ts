// Loads the package's libraries on a simulated host, without the faults, limits and checks of machine.ts.
import crypto from 'node:crypto'
import net from 'node:net'
import type { Address } from '../../../../broker/net/network.ts'
import { simulatedRequire } from '../../../../clients/simulate/world/simulated-require.ts'
import type { SimClient } from '../../../../clients/simulate/world/world.ts'
import { Link } from './link.ts'
import { SimulatedSocket, type Sockets } from './socket.ts'

export function loaderOf(host: SimClient): (name: string) => unknown {
  const { clock, network, random } = host
  const now = (): number => clock.monotonicMs()
  const after = (ms: number, run: () => void): void => void clock.after(ms, run)
  const owner = { nowMs: now, after, isCut: () => false }
  const sockets: Sockets = {
    uplink: new Link(owner),
    downlink: new Link(owner),
    open: address => network.connect(address.host, address.port),
    fetchRateAt: () => undefined,
    onFrame: () => 0,
    after
  }
  class Socket extends SimulatedSocket {
    protected sockets(): Sockets {
      return sockets
    }
  }
  const connect = (address: Address, onConnect?: () => void) => new Socket().connect(address, onConnect)
  const randomBytes = (length: number) => Buffer.from(Array.from({ length }, () => random.below(256)))
  const builtIns = {
    net: { ...net, Socket, connect },
    perf_hooks: { performance: { now, eventLoopUtilization: () => ({ idle: now(), active: 0 }) } },
    crypto: { ...crypto, randomBytes, randomInt: (limit: number) => random.below(limit) }
  }
  return name => simulatedRequire(name, { ...host, builtIns })
}
