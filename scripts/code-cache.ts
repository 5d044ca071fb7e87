// A step of the build. Writes build/bin/whole.cjs to a file together with the code that V8 has compiled during a start
// up to the first accepted record. clients/moldau.cts loads this file. It works only with the build of Node that has
// written it: the same version, system and processor. Other builds, and the packed package, use the script alone.
//   node scripts/code-cache.ts FILE
import { mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { Script } from 'node:vm'
import { removeTemporaryDirectory } from '../clients/launch/temporary-directory.ts'
import { ClusterAdmin } from './bench/client/preparation.ts'
import { batchOf, produceFrame } from './bench/client/request.ts'
import { untilAccepted } from './bench/rows/produce.ts'
import { BIN } from './bundle/places.ts'

const LIMIT_MS = 60_000
const whole = join(BIN, 'whole.cjs')
const file = resolve(process.argv[2]!)
const source = readFileSync(whole, 'utf8').replace('module.exports = ', '')

// Removes the KAFKA_* variables, so that the environment cannot configure the broker that this build starts. The timer
// ends the build if that broker hangs.
for (const name of Object.keys(process.env)) if (name.startsWith('KAFKA_')) delete process.env[name]
setTimeout(() => process.exit(1), LIMIT_MS).unref()
const directory = mkdtempSync(join(tmpdir(), 'moldau-code-'))
process.on('exit', () => removeTemporaryDirectory(directory))
const settings = [
  'listeners=PLAINTEXT://127.0.0.1:0',
  `log.dirs=${directory}`,
  'moldau.http.listener=off',
  'moldau.log.level=warn'
]
process.argv = [process.argv0, join(BIN, 'moldau.cjs'), 'start', ...settings.flatMap(each => ['--set', each])]
// Keeps the broker from changing this flag (broker/runtime/heap-headroom.ts). V8 accepts compiled code only in a process
// with the same flags.
process.execArgv.push('--heap-growing-percent=0')
const ready = new Promise<string>(found => {
  process.stdout.write = ((text: string) => {
    const address = /ready on \S+?:(\d+)/.exec(text)
    if (address !== null) found(`127.0.0.1:${address[1]}`)
    return true
  }) as typeof process.stdout.write
})
const script = new Script(source, { filename: 'whole.cjs' })
const run = script.runInThisContext() as (load: NodeJS.Require, file: string, onLibrary?: () => void) => void
run(createRequire(whole), whole, () => {})
run(createRequire(whole), whole)
const cluster = await ClusterAdmin.open(await ready)
const { name } = await cluster.createTopic(1)
await untilAccepted(cluster.pipe, produceFrame(name, [0], -1, batchOf({ recordBytes: 100, recordsPerBatch: 1 })))
const code = script.createCachedData()
const length = Buffer.alloc(8)
length.writeUInt32LE(code.length)
// A program that starts meanwhile must not read half of the file.
const unfinished = `${file}.${process.pid}`
writeFileSync(unfinished, Buffer.concat([length, code, Buffer.from(source)]))
renameSync(unfinished, file)
cluster.close()
// The broker ends this process when it has stopped. Windows cannot remove the directory while the broker has its lock.
process.emit('SIGTERM', 'SIGTERM')
