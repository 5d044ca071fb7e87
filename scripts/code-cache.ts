// A step of the build. Writes the whole program as one script, together with the code that V8 has compiled during a
// start up to the first accepted record. clients/moldau.cts loads this file. It works only with the build of Node
// that has written it: the same version, system and processor. Other builds, and the packed package, use the script
// without compiled code, which is written beside it.
//   node code-cache.js FILE
import { mkdtempSync, renameSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'
import { build, type Plugin } from 'esbuild'
import { TIME_NAMES } from '../clients/launch/in-process/real-time.ts'
import { removeTemporaryDirectory } from '../clients/launch/temporary-directory.ts'
import { ClusterAdmin } from './bench/client/preparation.ts'
import { batchOf, produceFrame } from './bench/client/request.ts'
import { untilAccepted } from './bench/rows/produce.ts'
import { recordContents } from './release/notices.ts'

const root = resolve(dirname(fileURLToPath(import.meta.url)), '..')
const bin = join(root, 'bin')
/** The script runs as if it had this path, so that it can resolve its packages. */
const whole = join(bin, 'whole.cjs')
const file = resolve(process.argv[2] ?? join(bin, `whole-${process.version}-${process.platform}-${process.arch}.cache`))
/** Packages that are not part of the script. Some have native code or need files of their own, and others are not
 *  needed for a start. Each must have a CommonJS form, because yarn's Plug'n'Play cannot `require` an ES module. */
const EXTERNAL = [
  '@bufbuild/protobuf',
  'ajv',
  'diff',
  're2js',
  'aws4',
  '@node-rs/crc32',
  'fastify',
  '@fastify/swagger',
  'kafkajs',
  'lz4-napi',
  'node-forge',
  'snappy'
]
const LIMIT_MS = 60_000
/** Keeps LevelDB's native binding out of the bundle, because native code cannot be bundled. */
const levelBinding: Plugin = {
  name: 'level-binding',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/binding$/ }, ({ importer }) =>
      importer.includes('classic-level') ? { path: 'classic-level/binding.js', external: true } : null
    )
  }
}

/** In the script, kafkajs comes from its caller. */
const givenKafkajs: Plugin = {
  name: 'given-kafkajs',
  setup({ onLoad }) {
    onLoad({ filter: /load-kafkajs\.js$/ }, () => ({ contents: 'export const loadKafkajs = __kafkajs' }))
  }
}
/** These modules of kafkajs have no timers, and must be those that a test imports: it may register a codec, and compare
 *  the classes of errors. */
const sharedWithTests: Plugin = {
  name: 'shared-with-tests',
  setup({ onResolve }) {
    onResolve({ filter: /^kafkajs\/src\/.*(errors|compression\/index)\.js$/ }, () => ({ external: true }))
    onResolve({ filter: /\/(errors|compression)$/ }, ({ path, resolveDir }) => {
      const shared = /kafkajs\/src\/(errors|protocol\/message\/compression)$/.exec(
        join(resolveDir, path).replaceAll('\\', '/')
      )
      return shared === null ? null : { path: shared[0], external: true }
    })
  }
}
/** Parameters that hide the globals of the same names, which a test may replace by fake timers. */
const TIME = `{ ${TIME_NAMES.join(', ')} } = globalThis`
/** Fake timers also replace the exports of node:timers, so these become the parameters too. */
const givenTimers: Plugin = {
  name: 'given-timers',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^node:timers$/ }, ({ path }) => ({ path, namespace: 'timers' }))
    onLoad({ filter: /./, namespace: 'timers' }, () => ({ contents: `module.exports = { ${TIME_NAMES.join(', ')} }` }))
  }
}
/** esbuild would give each importer its own copy of the module's properties, which V8 stores as a hash table. Each
 *  assertion on the path of a request would then begin with a lookup. */
const directAssert: Plugin = {
  name: 'direct-assert',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^node:assert\/strict$/, namespace: 'file' }, ({ path }) => ({ path, namespace: 'assert' }))
    onLoad({ filter: /./, namespace: 'assert' }, ({ path }) => ({ contents: `export default require('${path}')` }))
  }
}
const BUNDLE = {
  absWorkingDir: root,
  write: false,
  bundle: true,
  format: 'cjs',
  platform: 'node',
  logLevel: 'warning',
  minifyWhitespace: true,
  // Node.js prints the line of an uncaught error.
  lineLimit: 200,
  metafile: true
} as const

/** An optional package is not installed on a system for which it has no binary. */
function isMissing(name: string): boolean {
  try {
    createRequire(whole).resolve(name)
    return false
  } catch {
    return true
  }
}

function replace(path: string, content: string | Buffer): void {
  writeFileSync(`${path}.new`, content)
  renameSync(`${path}.new`, path)
}

const kafkajs = await build({
  ...BUNDLE,
  stdin: {
    contents: "module.exports = require('./bin/kafkajs.cjs')",
    resolveDir: root
  },
  external: EXTERNAL.filter(name => name !== 'kafkajs'),
  plugins: [sharedWithTests, givenTimers],
  banner: { js: `(function (require, __filename, module, ${TIME}) {` },
  footer: { js: '})' }
})

const { outputFiles, metafile } = await build({
  ...BUNDLE,
  // The script runs the command line, or gives the functions of the package to clients/library.ts.
  stdin: {
    contents: "if (__onLibrary) __onLibrary(require('./clients/index.js')); else require('./clients/cli.js')",
    resolveDir: root
  },
  external: [...EXTERNAL, ...['level', 'classic-level'].filter(isMissing)],
  plugins: [levelBinding, givenKafkajs, directAssert],
  // A script that is loaded from V8's code cache cannot use import().
  supported: { 'dynamic-import': false },
  define: { 'import.meta.url': '__url' },
  // The global Buffer is a getter, which V8 calls at each use.
  banner: {
    js: `(function (require, __file, __onLibrary, __kafkajs, ${TIME}) { const { Buffer } = require('node:buffer'), __url = require('node:url').pathToFileURL(__file).href;`
  },
  footer: { js: '})' }
})
const source = outputFiles[0]?.text ?? ''
recordContents(dirname(file), 'whole-kafkajs.cjs', kafkajs.metafile, root)
recordContents(dirname(file), 'whole.cjs', metafile, root)
replace(join(dirname(file), 'whole-kafkajs.cjs'), `module.exports = ${kafkajs.outputFiles[0]?.text}`)
replace(join(dirname(file), 'whole.cjs'), `module.exports = ${source}`)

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
process.argv = [process.argv0, join(bin, 'moldau.cjs'), 'start', ...settings.flatMap(each => ['--set', each])]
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
replace(file, Buffer.concat([length, code, Buffer.from(source)]))
cluster.close()
// The broker ends this process when it has stopped. Windows cannot remove the directory while the broker has its lock.
process.emit('SIGTERM', 'SIGTERM')
