// Finds free ports for brokers whose ports must be known before they start. The ports are below the range from which
// the system takes ports for outgoing connections. So a restarted broker gets its port back.
//
// A port that is free may be about to be used by another process, such as a test that runs in parallel. So each process
// takes its ports from a block that it has reserved. The reservation is a UDP socket on the first port of the block:
// it does not occupy the TCP port, and the system releases it when the process ends.
import { createSocket, type Socket } from 'node:dgram'
import { createServer } from 'node:net'
import { nodeNetwork, systemCode } from '../../../broker/net/network.ts'
import { probe } from '../../../broker/net/peers.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'

const HOST = '127.0.0.1'
const FIRST = 11_000
const BLOCKS = 52
const BLOCK_PORTS = 400
/** Callers get only this many ports from the start of each block. The rest of the block is for the other listeners of a
 *  node (layout.ts). */
const RETURNED_PORTS = 100
/** A process keeps at most this many blocks and releases older ones, so that it cannot use up all blocks. */
const KEPT_BLOCKS = 3
const PROBE_MS = 250

const reservations: Socket[] = []
let unused = Promise.resolve({ from: 0, end: 0 })

/** Returns the first of `count` ports in a row. No other caller gets these ports. The ports that are 100, 200 and 300
 *  higher are reserved with them. Other programs may still listen on any of them. */
export async function reservePorts(count: number): Promise<number> {
  unused = unused.then(async ({ from, end }) => {
    if (from + count <= end) return { from: from + count, end }
    const first = await reserveBlock()
    return { from: first + count, end: first + RETURNED_PORTS }
  })
  return (await unused).from - count
}

/** If all blocks are reserved, or UDP is not allowed, a random block is used without a reservation. */
async function reserveBlock(): Promise<number> {
  const start = Math.floor(Math.random() * BLOCKS)
  for (let tried = 0; ; tried++) {
    const first = FIRST + ((start + tried) % BLOCKS) * BLOCK_PORTS
    if (tried === BLOCKS || (await tryToReserve(first))) return first
  }
}

function tryToReserve(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = createSocket('udp4').unref()
    socket.once('error', () => socket.close(() => resolve(false)))
    socket.bind({ port, address: HOST, exclusive: true }, () => {
      if (reservations.push(socket) > KEPT_BLOCKS) reservations.shift()?.close()
      resolve(true)
    })
  })
}

/** Resolves with true if the port can be opened at the moment. Rejects if opening it fails for any reason other than
 *  that the port is in use. */
export async function isFree(port: number): Promise<boolean> {
  if (!(await canListen(port))) return false
  if (process.platform === 'linux') return true
  // Windows and macOS let a program listen on one address while another program, such as Docker, listens on all.
  return (await probe(nodeNetwork, systemClock, { host: HOST, port }, PROBE_MS)) !== 'accepted'
}

function canListen(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', error => {
      if (systemCode(error) === 'EADDRINUSE' || systemCode(error) === 'EACCES') resolve(false)
      else reject(error)
    })
    server.listen(port, HOST, () => server.close(() => resolve(true)))
  })
}

export async function freePort(): Promise<number> {
  for (;;) {
    const port = await reservePorts(1)
    if (await isFree(port)) return port
  }
}

/** Returns this number of different free ports. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>()
  while (ports.size < count) ports.add(await freePort())
  return [...ports]
}
