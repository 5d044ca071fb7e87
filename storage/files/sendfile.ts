// sendfile(2) of Linux, which passes pages of the page cache to a socket without copying them. Node.js does not expose
// sendfile, so this module calls it through ffi-rs, which is loaded at the first large fetch.
import { type CallC, openCLibrary } from '../../protocol/records/c-library.ts'

export interface Sendfile {
  /** How many leading bytes of this range are in the page cache, and so can be sent without waiting for the disk. */
  cachedBytes(fd: number, position: number, length: number): number
  /** Changes whenever any process writes to the file. Null if the system does not tell. */
  versionOf?(fd: number): string | null
  /** Called before a read whose bytes nobody will need again. The returned function is called after the read, with its
   *  length, and takes the pages out of the page cache unless they were there before. */
  beforeSingleRead?(fd: number, position: number, length: number): (readBytes: number) => void
  /** Returns the number of bytes that the socket has accepted, or -1. */
  send(socket: number, fd: number, position: number, length: number): number
  /** Switches the socket to the Reno congestion control algorithm, which does not pace packets. Linux always includes
   *  Reno, and by default lets every user select it. If the call fails, the socket keeps its current algorithm. */
  disablePacing(socket: number): void
}

const PROT_NONE = 0
const MAP_SHARED = 1
const POSIX_FADV_RANDOM = 1
const POSIX_FADV_DONTNEED = 4
/** Older C libraries have no function for statx(2), and the layout of fstat(2) differs between processors. */
const SYS_STATX = process.arch === 'arm64' ? 291 : 332
const AT_EMPTY_PATH = 0x1000
const STATX_CTIME = 0x80
const STATX = { bytes: 256, changedAt: 96, changedEnd: 108 }
const IPPROTO_TCP = 6
const TCP_CONGESTION = 13

let loaded: Sendfile | null | undefined

/** Null on systems other than 64-bit Linux, and if the native part of ffi-rs is not installed. */
export function sendfile(): Sendfile | null {
  if (loaded === undefined) {
    const call = openCLibrary()
    loaded = call && sendfileOf(call)
  }
  return loaded
}

function sendfileOf(call: CallC): Sendfile {
  const pageBytes = call('I32', 'getpagesize')
  const offset = Buffer.allocUnsafeSlow(8)
  const emptyPath = Buffer.alloc(1)
  const statx = Buffer.alloc(STATX.bytes)
  /** A byte for each page of the range, 0 if it is not in the page cache. Null after a failure. Maps the range only
   *  because mincore(2) takes an address. The mapped memory is never accessed. */
  const pagesOf = (fd: number, position: number, length: number): Buffer | null => {
    const before = position % pageBytes
    const bytes = before + length
    const pages = Buffer.allocUnsafe(Math.ceil(bytes / pageBytes))
    const address = call('I64', 'mmap', 0, bytes, PROT_NONE, MAP_SHARED, fd, position - before)
    if (address === -1) return null
    const status = call('I32', 'mincore', address, bytes, pages)
    call('I32', 'munmap', address, bytes)
    return status === 0 ? pages : null
  }
  return {
    cachedBytes(fd, position, length) {
      const missing = pagesOf(fd, position, length)?.indexOf(0) ?? 0
      return missing < 0 ? length : Math.max(0, missing * pageBytes - (position % pageBytes))
    },
    versionOf(fd) {
      const status = call('I64', 'syscall', SYS_STATX, fd, emptyPath, AT_EMPTY_PATH, STATX_CTIME, statx)
      return status === 0 ? statx.toString('latin1', STATX.changedAt, STATX.changedEnd) : null
    },
    beforeSingleRead(fd, position, length) {
      // Pages that are read ahead would look to the next call like those of a consumer.
      call('I32', 'posix_fadvise', fd, 0, 0, POSIX_FADV_RANDOM)
      const pages = pagesOf(fd, position, length)
      const start = position - (position % pageBytes)
      return readBytes => {
        for (let from = pages?.indexOf(0) ?? -1; pages !== null && from >= 0;) {
          const cached = pages.findIndex((state, index) => index > from && state !== 0)
          const upto = cached < 0 ? Math.ceil((position + readBytes - start) / pageBytes) : cached
          call('I32', 'posix_fadvise', fd, start + from * pageBytes, (upto - from) * pageBytes, POSIX_FADV_DONTNEED)
          from = cached < 0 ? -1 : pages.indexOf(0, cached)
        }
      }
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
