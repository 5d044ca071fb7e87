// Name servers for the machines, so that brokers look names up through the system's own resolver.
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'

const HEADER_BYTES = 12
const TYPE_A = 1
const ANSWER = 0x8580
const NO_SUCH_NAME = 3
/** A pointer to the name of the question, type A, class IN, no time to live, and four bytes. */
const RECORD_HEAD = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4]

/** The response to a query with one question (RFC 1035). */
export function answerTo(query: Buffer, addresses: ReadonlyMap<string, string>): Buffer {
  const labels: string[] = []
  let at = HEADER_BYTES
  for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
    labels.push(query.toString('latin1', at + 1, at + 1 + length))
    at += 1 + length
  }
  const address = addresses.get(labels.join('.').toLowerCase())
  const isAnswered = address !== undefined && query.readUInt16BE(at + 1) === TYPE_A
  const record = isAnswered ? [...RECORD_HEAD, ...address.split('.').map(Number)] : []
  const response = Buffer.concat([query.subarray(0, at + 5), Buffer.from(record)])
  response.fill(0, 6, HEADER_BYTES)
  response.writeUInt16BE(ANSWER | (address === undefined ? NO_SUCH_NAME : 0), 2)
  response.writeUInt16BE(isAnswered ? 1 : 0, 6)
  return response
}

export class NameServers {
  /** This many of the servers, from the first on, do not answer. A resolver waits 5 s for each. */
  silentCount = 0
  readonly #sockets: Socket[] = []

  async listen(hosts: readonly string[], addresses: ReadonlyMap<string, string>): Promise<void> {
    for (const [index, host] of hosts.entries()) {
      const socket = createSocket('udp4', (query, from) => {
        if (index >= this.silentCount) socket.send(answerTo(query, addresses), from.port, from.address)
      })
      this.#sockets.push(socket)
      await once(socket.bind(53, host), 'listening')
    }
  }

  close(): void {
    for (const each of this.#sockets) each.close()
  }
}
