// The unit in which a file system counts its blocks. On Linux that is the fragment size, which older versions of Node.js
// do not report. Their block size is the preferred size of a transfer: on Docker Desktop's mounts, 256 times as much.
import { openCLibrary } from '../../protocol/records/c-library.ts'

export interface BlockSizes {
  readonly type: number
  readonly bsize: number
  readonly frsize?: number
}

/** The `type` of FUSE, and so of virtiofs. */
export const FUSE = 0x65735546
const USUAL_BYTES = 4096
/** struct statvfs of 64-bit Linux, in glibc and in musl. */
const STATVFS_BYTES = 112
const FRAGMENT_SIZE_AT = 8

/** `ask` is called only for file systems whose two sizes may differ. */
export function countedBlockBytes({ type, bsize, frsize = 0 }: BlockSizes, ask: () => number | null): number {
  if (frsize > 0) return frsize
  if (type !== FUSE && bsize <= USUAL_BYTES) return bsize
  // Too little free space only begins the reserve early. Too much would let the disk fill up.
  return ask() ?? (type === FUSE ? Math.min(bsize, USUAL_BYTES) : bsize)
}

/** Null if the C library cannot be called. The call blocks the event loop, so keep the result. */
export function fragmentBytes(directory: string): number | null {
  const found = Buffer.alloc(STATVFS_BYTES)
  const status = openCLibrary()?.('I32', 'statvfs', Buffer.from(`${directory}\0`), found)
  return status === 0 ? Number(found.readBigUInt64LE(FRAGMENT_SIZE_AT)) || null : null
}
