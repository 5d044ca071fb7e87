// sendfile(2) of Linux, which passes pages of the page cache to a socket without copying them. Node.js does not expose
// sendfile, so this module calls it through ffi-rs, which is loaded at the first large fetch.
import { type CallC, openCLibrary } from '../../protocol/records/c-library.ts'

export interface Sendfile {
  /** How many leading bytes of this range are in the page cache, and so can be sent without waiting for the disk. */
  cachedBytes(fd: number, position: number, length: number): number
  /** Returns the number of bytes that the socket has accepted, or -1. */
  send(socket: number, fd: number, position: number, length: number): number
  /** Switches the socket to the Reno congestion control algorithm, which does not pace packets. Linux always includes
   *  Reno, and by default lets every user select it. If the call fails, the socket keeps its current algorithm. */
  disablePacing(socket: number): void
}

const PROT_NONE = 0
const MAP_SHARED = 1
const IPPROTO_TCP = 6
const TCP_CONGESTION = 13

let loaded: Sendfile | null | undefined

/** Null on systems other than 64-bit Linux, and if the native part of ffi-rs is not installed. */
export function sendfile(): Sendfile | null {
  if (loaded === undefined) {
    const call = openCLibrary('')
    loaded = call && sendfileOf(call)
  }
  return loaded
}

function sendfileOf(call: CallC): Sendfile {
  const pageBytes = call('I32', 'getpagesize')
  const offset = Buffer.allocUnsafeSlow(8)
  return {
    // Maps the range only because mincore(2) takes an address. The mapped memory is never accessed.
    cachedBytes(fd, position, length) {
      const before = position % pageBytes
      const bytes = before + length
      const pages = Buffer.allocUnsafe(Math.ceil(bytes / pageBytes))
      const address = call('I64', 'mmap', 0, bytes, PROT_NONE, MAP_SHARED, fd, position - before)
      if (address === -1) return 0
      const status = call('I32', 'mincore', address, bytes, pages)
      call('I32', 'munmap', address, bytes)
      const missing = status === 0 ? pages.indexOf(0) : 0
      return missing < 0 ? length : Math.max(0, missing * pageBytes - before)
    },
    send(socket, fd, position, length) {
      offset.writeBigInt64LE(BigInt(position))
      return call('I64', 'sendfile', socket, fd, offset, length)
    },
    disablePacing(socket) {
      const name = Buffer.from('reno')
      call('I32', 'setsockopt', socket, IPPROTO_TCP, TCP_CONGESTION, name, name.length)
    }
  }
}
