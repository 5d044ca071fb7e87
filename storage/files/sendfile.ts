// sendfile(2) of Linux, which passes pages of the page cache to a socket without copying them. Node.js has no function
// for it, so it is called through ffi-rs. The library is loaded for the first large fetch.
import { createRequire } from 'node:module'

/** Runs in the thread pool, because it may wait for the disk. Resolves with the number of sent bytes, or with -1. */
export type Sendfile = (socket: number, fd: number, position: number, length: number) => Promise<number>

interface Binding {
  readonly DataType: Readonly<Record<'I32' | 'I64' | 'U8Array', number>>
  readonly FFITypeTag: { readonly Array: number }
  open(library: { library: string; path: string }): void
  load(call: object): Promise<number>
}

let loaded: Sendfile | null | undefined

/** Null on systems other than 64-bit Linux, and if the native part of ffi-rs is not installed. */
export function sendfile(): Sendfile | null {
  if (loaded === undefined) loaded = load('gnu') ?? load('musl')
  return loaded
}

function load(libc: 'gnu' | 'musl'): Sendfile | null {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null
  try {
    // The entry of ffi-rs is not used. It finds the C library with process.report, which blocks the event loop while
    // it looks up the host name of every connected peer.
    const besideEntry = createRequire(createRequire(import.meta.url).resolve('ffi-rs'))
    return callerOf(besideEntry(`@yuuang/ffi-rs-linux-${process.arch}-${libc}`))
  } catch {
    return null
  }
}

function callerOf(binding: Binding): Sendfile {
  const { I32, I64, U8Array } = binding.DataType
  // The empty path stands for the libraries that this process has already loaded.
  binding.open({ library: 'libc', path: '' })
  const paramsType = [I32, I32, { ffiTypeTag: binding.FFITypeTag.Array, type: U8Array, length: 8 }, I64]
  /** The kernel writes to these buffers, so they must not be collected during a call. */
  const inUse = new Set<Buffer>()
  return async (socket, fd, position, length) => {
    const offset = Buffer.allocUnsafe(8)
    offset.writeBigInt64LE(BigInt(position))
    inUse.add(offset)
    try {
      return await binding.load({
        library: 'libc',
        funcName: 'sendfile',
        retType: I64,
        paramsType,
        paramsValue: [socket, fd, offset, length],
        freeResultMemory: false,
        runInNewThread: true
      })
    } finally {
      inUse.delete(offset)
    }
  }
}
