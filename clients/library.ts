// Loads the functions of index.ts from the script that the command `moldau` also uses (scripts/bundle/whole-script.ts), for
// the entry of the package (entry.ts). One script loads several times as fast as hundreds of
// modules, needs no support for ES modules, and gets its timers as parameters, so that fake timers do not stop it.
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { Script } from 'node:vm'
import type * as library from './index.ts'
import { mainGlobals, type RealTime, realTime } from './launch/in-process/real-time.ts'

export type Library = typeof library
type Run = (
  load: NodeJS.Require,
  file: string,
  onLibrary: (loaded: Library) => void,
  kafkajs: () => unknown,
  time: RealTime
) => void
type Load = (name: string) => unknown
type RunKafkajs = (load: Load, file: string, module: { exports: unknown }, time: RealTime) => void

/** Null if the directory `bin` has no script. */
export function loadLibrary(bin: string): Library | null {
  const file = join(bin, 'whole.cjs')
  if (!existsSync(file)) return null
  const time = realTime()
  // Not the `require` of jest, which cannot load packages that are ES modules, and would apply the test's mocks.
  const load = time.process.getBuiltinModule('node:module').createRequire(file)
  const kafkajs: { exports: unknown } = { exports: null }
  const loadKafkajs = (): unknown => {
    if (kafkajs.exports === null)
      evaluated<RunKafkajs>(bin, 'whole-kafkajs.cjs')(requireOfTests(file), file, kafkajs, time)
    return kafkajs.exports
  }
  let loaded: Library | null = null
  const keep = (found: Library): void => {
    loaded = found
  }
  const run = compiled(bin) ?? evaluated<Run>(bin, 'whole.cjs')
  run(load, file, keep, loadKafkajs, time)
  return loaded
}

/** Gives the copy of kafkajs that a test imports, so that its error classes match. The vm pools of Vitest have a copy of
 *  their own, which only the `require` of a CommonJS module reaches. The package's entry is such a module. */
function requireOfTests(file: string): Load {
  return import.meta.url.endsWith('.cjs') ? module.require.bind(module) : createRequire(file)
}

/** Returns null if there is no compiled code for this version of Node and its flags. */
function compiled(bin: string): Run | null {
  // Compiled code runs in the main context. In jest's context, its arrays and errors would fail `instanceof` checks.
  if (mainGlobals !== globalThis) return null
  try {
    const cache = readFileSync(join(bin, `whole-${process.version}-${process.platform}-${process.arch}.cache`))
    const sourceAt = 8 + cache.readUInt32LE(0)
    const script = new Script(cache.toString('utf8', sourceAt), {
      filename: 'whole.cjs',
      cachedData: cache.subarray(8, sourceAt)
    })
    return script.cachedDataRejected ? null : script.runInThisContext()
  } catch {
    return null
  }
}

/** Runs a script in the context of this module, which node:vm cannot do. */
function evaluated<T>(bin: string, name: string): T {
  const loaded = { exports: null as T }
  new Function('module', `${readFileSync(join(bin, name), 'utf8')}\n//# sourceURL=${name}`)(loaded)
  return loaded.exports
}
