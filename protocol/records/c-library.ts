// Calls functions of the system's C libraries through ffi-rs, which is loaded on first use. Only for 64-bit Linux.
import { createRequire } from 'node:module'
import { isMainThread } from 'node:worker_threads'

/** Calls a function whose arguments are integers or pointers. A Buffer is passed as the address of its bytes. `returns`
 *  is 'I32' for an int, and 'I64' for a size or a pointer. Throws if the library has no such function. */
export type CallC = (returns: 'I32' | 'I64', name: string, ...values: (number | Buffer)[]) => number

interface Binding {
  readonly DataType: Readonly<Record<'I32' | 'I64' | 'U8Array', number>>
  readonly FFITypeTag: { readonly Array: number }
  open(library: { library: string; path: string }): void
  load(call: object): number
}

/** Opens the libraries that the process has already loaded. Returns null on other systems, in worker threads, and if the
 *  native part of ffi-rs is not installed. */
export function openCLibrary(): CallC | null {
  // Node.js unloads ffi-rs when a worker ends, and the thread then crashes the process in a destructor that is no longer
  // mapped. Threads would also share its table of functions, which has no lock.
  if (!isMainThread) return null
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null
  return openWith('gnu') ?? openWith('musl')
}

function openWith(libc: 'gnu' | 'musl'): CallC | null {
  try {
    // Load the native binding directly, bypassing the main module of ffi-rs. The main module detects the C library with
    // process.report, which blocks the event loop while it looks up the host name of every connected peer.
    const besideEntry = createRequire(createRequire(import.meta.url).resolve('ffi-rs'))
    return callerOf(besideEntry(`@yuuang/ffi-rs-linux-${process.arch}-${libc}`))
  } catch {
    return null
  }
}

function callerOf(binding: Binding): CallC {
  const { I32, I64, U8Array } = binding.DataType
  const ffiTypeTag = binding.FFITypeTag.Array
  const library = 'libc'
  binding.open({ library, path: '' })
  return (returns, funcName, ...paramsValue) => {
    // On x64 and arm64, every integer or pointer argument is passed in a 64-bit register, so I64 fits all of them.
    const paramsType = paramsValue.map(each =>
      typeof each === 'number' ? I64 : { ffiTypeTag, type: U8Array, length: each.length }
    )
    const retType = returns === 'I32' ? I32 : I64
    return binding.load({ library, funcName, retType, paramsType, paramsValue, freeResultMemory: false })
  }
}
