// The default socket factory, which queue() uses too.
import net from 'node:net'
import tls from 'node:tls'
import type { ISocketFactory } from 'kafkajs'

/** The default of kafkajs. */
const KEEP_ALIVE_MS = 60_000

/** With Nagle's algorithm, a small request waits for the ACK of the one before it, which usually comes with its response. */
export const openSocket: ISocketFactory = ({ host, port, ssl, onConnect }) => {
  const name = net.isIP(host) === 0 ? { servername: host } : undefined
  const socket = ssl ? tls.connect({ host, port, ...name, ...ssl }, onConnect) : net.connect({ host, port }, onConnect)
  return socket.setKeepAlive(true, KEEP_ALIVE_MS).setNoDelay(true)
}
