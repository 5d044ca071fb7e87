// Finds the parts of the WebAssembly package for Zstandard. For the client entries, scripts/build.mjs replaces this file by
// one that contains them, because an application's bundler cannot follow these calls.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

interface Parts<Module> {
  readonly wasm: Module
  readonly code: Buffer
  compress(bytes: Buffer, level: number): Uint8Array
}

export function zstdPackage<Module>(): Parts<Module> {
  const inPackage = createRequire(createRequire(import.meta.url).resolve('@bokuweb/zstd-wasm'))
  return {
    wasm: inPackage('./module.js').Module,
    code: readFileSync(inPackage.resolve('./zstd.wasm')),
    compress: inPackage('./simple/compress.js').compress
  }
}
