// Durable writes that bypass the page cache (O_DIRECT with O_DSYNC). They save the kernel a copy, and the work of marking
// pages dirty and writing them back. Positions, lengths and the memory have to be aligned to pages.
// Segments do not use them, because each append would then be limited to the disk's throughput.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { type DirectFile, PAGE_BYTES } from './files.ts'

/** The `type` that statfs reports for FUSE, and so for virtiofs. */
export const FUSE = 0x65735546
/** 2 MiB in pages of WebAssembly, whose memory is the only aligned one in Node.js. */
const MEMORY_PAGES = 32
/** These errors do not come from the drive: it needs a coarser alignment, or the file cannot grow. */
const REFUSALS = ['EINVAL', 'ENOSPC', 'EDQUOT']

declare const WebAssembly: { Memory: new (pages: { initial: number; maximum: number }) => { buffer: ArrayBuffer } }

export type PoolCall = (done: (error: Error | null) => void) => void

/** Null if the file system or the limits of the process do not allow it. `runAsSync` measures a call and converts its error. */
export function openDirect(
  file: string,
  runAsSync: (bytes: number, call: PoolCall) => Promise<void>
): DirectFile | null {
  const { O_WRONLY, O_DIRECT, O_DSYNC } = fs.constants
  let memory: Buffer
  let fd: number
  try {
    // FUSE leaves O_DSYNC of a direct write to its daemon, which may ignore the flag.
    if (fs.statfsSync(file).type === FUSE) return null
    memory = Buffer.from(new WebAssembly.Memory({ initial: MEMORY_PAGES, maximum: MEMORY_PAGES }).buffer)
    fd = fs.openSync(file, O_WRONLY | O_DIRECT | O_DSYNC)
  } catch {
    return null
  }
  const write = async (bytes: Uint8Array, position: number): Promise<boolean> => {
    assert(position % PAGE_BYTES === 0)
    const length = Math.ceil(bytes.length / PAGE_BYTES) * PAGE_BYTES
    if (length > memory.length) return false
    memory.set(bytes)
    memory.fill(0, bytes.length, length)
    let isComplete = false
    await runAsSync(length, done =>
      fs.write(fd, memory, 0, length, position, (error, written) => {
        isComplete = error === null && written === length
        done(REFUSALS.includes(error?.code ?? '') ? null : error)
      })
    )
    return isComplete
  }
  // Synchronous, because the file's directory is removed next, which NFS refuses while the file is open.
  const close = (): void => {
    try {
      fs.closeSync(fd)
    } catch {
      // Each write has reported its own result.
    }
  }
  return { write, close }
}
