// Makes the disk of a broker process look full. While the file QUOTA_FLAG exists, the process may write only as many
// bytes as the number in that file says. Further writes fail with ENOSPC. LevelDB's own writes are not limited. This
// file is loaded before everything else (node --import).
import fs from 'node:fs'

const flag = process.env.QUOTA_FLAG
const { writeSync, writevSync } = fs

/** The number of bytes that may still be written. Null if there is no limit. */
let left: number | null = null

function room(fd: number): number | null {
  // Standard output and standard error are not files on the disk.
  if (fd <= 2) return null
  if (!fs.existsSync(flag as string)) left = null
  else left ??= readQuota()
  return left
}

function readQuota(): number | null {
  try {
    return Number(fs.readFileSync(flag as string, 'utf8'))
  } catch {
    // The file was removed after its existence was checked.
    return null
  }
}

/** Writes at most as many bytes as are left. */
function write(fd: number, bytes: Uint8Array, position: number | null, space: number): number {
  if (space === 0) throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })
  const written = writeSync(fd, bytes, 0, Math.min(bytes.length, space), position)
  left = space - written
  return written
}

if (flag !== undefined) {
  fs.writeSync = ((...args: [number, Uint8Array | string, number?, number?, (number | null)?]) => {
    const [fd, bytes, offset = 0, length = bytes.length - offset, position = null] = args
    // A write without a position goes to a socket.
    const space = typeof bytes === 'string' || position === null ? null : room(fd)
    if (space === null || typeof bytes === 'string') return (writeSync as (...all: unknown[]) => number)(...args)
    return write(fd, bytes.subarray(offset, offset + length), position, space)
  }) as typeof fs.writeSync
  fs.writevSync = ((fd: number, buffers: Uint8Array[], position?: number) => {
    const space = room(fd)
    return space === null
      ? writevSync(fd, buffers, position)
      : write(fd, Buffer.concat(buffers), position ?? null, space)
  }) as typeof fs.writevSync
}
