// The three implementations of Zstandard: node:zlib on Node.js 22.15 and later, the system's libzstd on Linux, and a
// WebAssembly package, which works everywhere and takes twice as long. Each is loaded on first use.
import zlib from 'node:zlib'
import { openCLibrary } from './c-library.ts'
import { zstdPackage } from './zstd-package.ts'

/** Decompresses one frame. Throws if the frame is damaged or has more than `maxBytes`. With `isBorrowed`, the next call
 *  may overwrite the result. */
export type Decompress = (frame: Buffer, maxBytes: number, isBorrowed: boolean) => Buffer

export interface Engine {
  compress(bytes: Buffer, level: number): Buffer
  readonly decompress: Decompress
}

/** Output up to this size goes to memory that is used again. New memory for each batch would add a third to the time. */
const REUSED_BYTES = 1024 * 1024
/** libzstd 1.4.4. Older versions have known faults with damaged input. */
const LIBRARY_VERSION_MIN = 10404

/** Not yet in @types/node for Node.js 20. */
interface ZlibWithZstd {
  zstdCompressSync(bytes: Buffer, options: { params: Record<number, number> }): Buffer
  zstdDecompressSync(bytes: Buffer, options: { maxOutputLength: number }): Buffer
  constants: { ZSTD_c_compressionLevel: number }
}

export function engineOfNode(): Engine | undefined {
  if (!('zstdDecompressSync' in zlib)) return undefined
  const own = zlib as unknown as ZlibWithZstd
  return {
    compress: (bytes, level) =>
      own.zstdCompressSync(bytes, { params: { [own.constants.ZSTD_c_compressionLevel]: level } }),
    decompress: (frame, maxBytes) => own.zstdDecompressSync(frame, { maxOutputLength: Math.max(1, maxBytes) })
  }
}

/** Undefined if the system has no suitable libzstd that can be called. Also if Node.js has its own zstd: the dynamic
 *  loader would bind the library's internal calls to that copy, whose structures differ. */
export function decompressOfSystem(): Decompress | undefined {
  const call = engineOfNode() === undefined ? openCLibrary('libzstd.so.1') : null
  if (call === null || call('I32', 'ZSTD_versionNumber') < LIBRARY_VERSION_MIN) return undefined
  const context = call('I64', 'ZSTD_createDCtx')
  if (context === 0 || !Number.isSafeInteger(context)) return undefined
  const reused = Buffer.allocUnsafeSlow(REUSED_BYTES)
  return (frame, maxBytes, isBorrowed) => {
    const output = maxBytes <= REUSED_BYTES ? reused : Buffer.allocUnsafeSlow(maxBytes)
    const size = call('I64', 'ZSTD_decompressDCtx', context, output, maxBytes, frame, frame.length)
    const result = output.subarray(0, checked(size))
    return isBorrowed || output !== reused ? result : Buffer.from(result)
  }
}

/** libzstd returns an error as a negative size. */
function checked(size: number): number {
  if (size < 0) throw new Error(`libzstd returned the error ${-size}`)
  return size
}

/** The Emscripten module inside the package. */
interface WasmModule {
  /** Replaced whenever the memory grows. */
  readonly HEAPU8: Uint8Array
  readonly calledRun?: boolean
  instantiateWasm(imports: object, receive: (instance: object) => void): object
  init(): void
  _malloc(bytes: number): number
  _free(address: number): void
  _ZSTD_decompress(output: number, maxBytes: number, input: number, inputBytes: number): number
}

/** Not in @types/node. */
declare const WebAssembly: {
  Module: new (code: Buffer) => object
  Instance: new (module: object, imports: object) => { exports: object }
}

/** Uses the module inside the package, because the package's own functions load asynchronously and copy each result. */
export function engineInWasm(): Engine {
  const { wasm, code, compress } = zstdPackage<WasmModule>()
  if (!wasm.calledRun) {
    wasm.instantiateWasm = (imports, receive) => {
      const instance = new WebAssembly.Instance(new WebAssembly.Module(code), imports)
      receive(instance)
      return instance.exports
    }
    wasm.init()
  }
  return {
    compress: (bytes, level) => asBuffer(compress(bytes, level)),
    decompress: decompressInWasm(wasm)
  }
}

function decompressInWasm(wasm: WasmModule): Decompress {
  const reused = wasm._malloc(REUSED_BYTES)
  /** Freed only by the next call, because it may contain a borrowed result. */
  let input = 0
  return (frame, maxBytes, isBorrowed) => {
    const isLarge = maxBytes > REUSED_BYTES
    wasm._free(input)
    input = wasm._malloc(frame.length + (isLarge ? maxBytes : 0))
    if (input === 0) throw new Error('WebAssembly has no memory left')
    const output = isLarge ? input + frame.length : reused
    wasm.HEAPU8.set(frame, input)
    const size = checked(wasm._ZSTD_decompress(output, maxBytes, input, frame.length))
    const result = asBuffer(wasm.HEAPU8.subarray(output, output + size))
    return isBorrowed ? result : Buffer.from(result)
  }
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
