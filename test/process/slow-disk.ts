// Simulates a slow disk in a broker process, which loads this file before everything else (node --import). Each sync
// takes as long as a disk with the speed MOLDAU_DISK_BYTES_PER_SECOND needs for the bytes written since the last sync.
// Only one sync runs at a time, as on a single disk. Writes go to the page cache at full speed.
import fs from 'node:fs'

function slowDown(bytesPerSecond: number): void {
  const written = new Map<number, number>()
  let isFreeAtMs = 0
  const { writeSync, writevSync } = fs
  const note = (fd: number, count: number): number => {
    written.set(fd, (written.get(fd) ?? 0) + count)
    return count
  }
  fs.writeSync = ((fd: number, ...rest: unknown[]) =>
    note(fd, (writeSync as (...args: unknown[]) => number)(fd, ...rest))) as typeof fs.writeSync
  fs.writevSync = (fd, ...rest) => note(fd, writevSync(fd, ...rest))
  const syncMs = (fd: number): number => {
    const now = performance.now()
    isFreeAtMs = Math.max(now, isFreeAtMs) + ((written.get(fd) ?? 0) / bytesPerSecond) * 1000
    written.delete(fd)
    return isFreeAtMs - now
  }
  fs.fdatasync = ((fd: number, done: (error: Error | null) => void) => {
    setTimeout(done, syncMs(fd), null)
  }) as typeof fs.fdatasync
  // A direct write would be durable without a sync.
  const { openSync } = fs
  fs.openSync = (path, flags, mode) => {
    if (typeof flags === 'number' && flags & fs.constants.O_DIRECT) throw new Error('the disk has no direct writes')
    return openSync(path, flags, mode)
  }
  fs.fdatasyncSync = fd => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, syncMs(fd))
}

const speed = Number(process.env.MOLDAU_DISK_BYTES_PER_SECOND)
if (speed > 0) slowDown(speed)
