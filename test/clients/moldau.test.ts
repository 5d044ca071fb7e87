// The `moldau` command uses its V8 code cache only if the cache was written by the same version of Node on the same
// kind of machine. Otherwise the command starts without the cache.
import { execFileSync } from 'node:child_process'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { temporaryDirectory } from '../harness/directories.ts'
import { CLI } from '../harness/processes.ts'

const source = "(function (require, file) { process.stdout.write('whole ' + typeof require('node:net') + ' ' + file) })"

/** Makes a file in the format of scripts/code-cache.ts: the length of the compiled code, the compiled code, and the
 *  script. */
function together(code: Uint8Array, script: string): Buffer {
  const length = Buffer.alloc(8)
  length.writeUInt32LE(code.length)
  return Buffer.concat([length, code, Buffer.from(script)])
}

test('the moldau command uses its V8 code cache, or loads the script if Node rejects the cache', async t => {
  const bin = temporaryDirectory({ 'whole.cjs': "module.exports = () => process.stdout.write('script')" })
  copyFileSync(CLI, join(bin, 'moldau.cjs'))
  const said = (...flags: string[]) => execFileSync(process.execPath, [...flags, join(bin, 'moldau.cjs')]).toString()
  const cache = join(bin, `whole-${process.version}-${process.platform}-${process.arch}.cache`)
  t.equal(said(), 'script', 'without a cache the script is loaded')
  // Compiled in another process, because this one runs with flags for V8.
  const compile = "process.stdout.write(new vm.Script(process.argv[1], { filename: 'whole.cjs' }).createCachedData())"
  const code = execFileSync(process.execPath, ['-e', compile, source])
  writeFileSync(cache, together(code, source))
  t.equal(said(), `whole object ${bin}/whole.cjs`)
  t.equal(said('--no-opt', '--stack-size=900'), 'script', 'with other flags than at compile time the script is loaded')
  const spoilt = Buffer.from(code)
  spoilt.fill(0xff, 0, 16)
  const unfit = [Buffer.alloc(0), Buffer.from('not code'), together(spoilt, source), together(code, `${source} `)]
  for (const bytes of unfit) {
    writeFileSync(cache, bytes)
    t.equal(said(), 'script')
  }
  t.match(readFileSync(CLI, 'utf8'), /UV_THREADPOOL_SIZE[^\n]*"16"/)
})
