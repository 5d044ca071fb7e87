// A TLS handshake in memory, which shows whether two configurations can connect to each other.
import { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { type ClientTls, clientRefusal, nodeTls, type ServerTls, serverSocket, tlsReason, trustRefusal } from './tls.ts'

/** Why each side could not play its role, or null. If the sides share no version or no cipher suite, both fail. */
export interface HandshakeRefusals {
  readonly server: string | null
  readonly client: string | null
}

const CLOSED = 'the connection was closed'

/** Host names are not checked. */
export async function tryHandshake(client: ClientTls, server: ServerTls): Promise<HandshakeRefusals> {
  const [near, far] = connectedPair()
  // Each side goes on with a peer that it does not trust, so that one handshake judges both certificates.
  const accepted = serverSocket(far, server, false)
  const connected = nodeTls().connect({ socket: near, secureContext: client.context, rejectUnauthorized: false })
  const [ofServer, ofClient] = await Promise.all([
    refusalSeenBy(connected, () => trustRefusal(connected, 'server', client)),
    refusalSeenBy(accepted, () => clientRefusal(accepted, server))
  ])
  for (const each of [connected, accepted]) each.destroy()
  return { server: ofServer === CLOSED ? (ofClient ?? CLOSED) : ofServer, client: ofClient }
}

function refusalSeenBy(socket: TLSSocket, refusalOfPeer: () => string | null): Promise<string | null> {
  return new Promise(resolve => {
    socket.once('secure', () => resolve(refusalOfPeer()))
    socket.on('error', error => resolve(tlsReason(error)))
    socket.once('close', () => resolve(CLOSED))
  })
}

/** Bytes and the close reach the other end in a later turn and in their order, as over a socket. */
function connectedPair(): [Duplex, Duplex] {
  const endOf = (other: () => Duplex): Duplex =>
    new Duplex({
      read() {},
      write(chunk, _, done) {
        setImmediate(() => other().push(chunk))
        done()
      },
      destroy(error, done) {
        setImmediate(() => other().destroy())
        done(error)
      }
    })
  const near: Duplex = endOf(() => far)
  const far: Duplex = endOf(() => near)
  return [near, far]
}
