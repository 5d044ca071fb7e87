// The entry point of the package. It loads the functions of index.ts from the precompiled bundle that the command
// `moldau` also uses (moldau.cts). Otherwise every test file would load and compile hundreds of modules, which takes
// several times as long as starting a broker.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { runInThisContext, Script } from 'node:vm'
import type * as library from './index.ts'
import { queue as uncompiledQueue } from './queue/queue.ts'

type Library = typeof library
type Run = (load: NodeJS.Require, file: string, onLibrary: (loaded: Library) => void) => void

/** Returns null if there is no compiled code for this version of Node and its flags. */
function loadCompiled(): Library | null {
  // jest runs modules in a separate vm context. The precompiled bundle is not used under jest, because the bundle's
  // arrays and errors would belong to another context and fail `instanceof` checks.
  if (runInThisContext('globalThis') !== globalThis) return null
  let loaded: Library | null = null
  try {
    const bin = fileURLToPath(new URL('../bin/', import.meta.url))
    const cache = readFileSync(`${bin}whole-${process.version}-${process.platform}-${process.arch}.cache`)
    const sourceAt = 8 + cache.readUInt32LE(0)
    const script = new Script(cache.toString('utf8', sourceAt), {
      filename: 'whole.cjs',
      cachedData: cache.subarray(8, sourceAt)
    })
    if (script.cachedDataRejected) return null
    const run = script.runInThisContext() as Run
    run(createRequire(`${bin}whole.cjs`), `${bin}whole.cjs`, found => {
      loaded = found
    })
  } catch {
    return null
  }
  return loaded
}

const compiled = loadCompiled()
const load = async (): Promise<Library> => compiled ?? (await import('./index.ts'))

export const queue: Library['queue'] = compiled?.queue ?? uncompiledQueue
export const startBroker: Library['startBroker'] = async options => (await load()).startBroker(options)
export const startCluster: Library['startCluster'] = async options => (await load()).startCluster(options)
