#!/usr/bin/env node
// The command `moldau`. It enlarges libuv's thread pool, because the default of four threads is too few to sync many
// logs. The size is fixed when the pool is first used, and loading an ES module may already use it. Therefore this
// file is CommonJS.
process.env.UV_THREADPOOL_SIZE ??= '16'

type Run = (load: NodeJS.Require, file: string) => void

/** Loads the whole program as one script, together with V8's compiled code. This saves a third of the CPU time of a
 *  start. The script and the compiled code are in one cache file, so that a build replaces them together.
 *  scripts/code-cache.ts writes the cache file: the first four bytes are the length of the compiled code, the compiled
 *  code begins at byte 8, and the script follows it. Returns null if the cache file is missing or was made by another
 *  version of Node. */
function compiled(): Run | null {
  try {
    const { readFileSync } = process.getBuiltinModule('node:fs')
    const { Script } = process.getBuiltinModule('node:vm')
    const bytes = readFileSync(`${__dirname}/whole-${process.version}-${process.platform}-${process.arch}.cache`)
    const codeEnd = 8 + bytes.readUInt32LE(0)
    const cachedData = bytes.subarray(8, codeEnd)
    const source = bytes.toString('utf8', codeEnd)
    // The file name appears in stack traces. It has no directory, because the program may be installed in a different
    // place from where it was compiled.
    const script = new Script(source, { filename: 'whole.cjs', cachedData })
    return script.cachedDataRejected ? null : (script.runInThisContext() as Run)
  } catch {
    return null
  }
}

const whole = `${__dirname}/whole.cjs`

/** Loads the script alone, which is all that the packed package has. Returns null if this file runs from the sources,
 *  as it does for a profile. */
function uncompiled(): Run | null {
  if (!require('node:fs').existsSync(whole)) return null
  const modules = process.getBuiltinModule('node:module')
  modules.enableCompileCache()
  const loaded = require(whole)
  // A broker changes flags of V8, and the next process would reject code that is stored after that.
  modules.flushCompileCache()
  return loaded
}

const run = compiled() ?? uncompiled()
if (run !== null) run(require, whole)
else void import('./cli.ts')
