// Some virtual machines return free memory to their host. Each new page of the page cache then costs a fault in the
// host, which can be ten times the cost of the write itself. A physical machine has no such faults. Memory that was
// freed moments ago is still present, so a file that is written and deleted removes the faults from the next round.
import { closeSync, mkdirSync, openSync, unlinkSync, writeSync } from 'node:fs'
import { join } from 'node:path'

const CHUNK_BYTES = 1024 * 1024

export function warmMemory(directory: string, bytes: number): void {
  if (bytes === 0) return
  mkdirSync(directory, { recursive: true })
  const path = join(directory, `warm-memory-${process.pid}`)
  const fd = openSync(path, 'w')
  try {
    unlinkSync(path)
    const chunk = Buffer.alloc(CHUNK_BYTES)
    for (let written = 0; written < bytes;) written += writeSync(fd, chunk)
  } finally {
    closeSync(fd)
  }
}
