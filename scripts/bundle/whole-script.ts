// The whole program as one script, which clients/moldau.cts and clients/library.ts load, and the script of the test kit's
// client. Each exports one function, which gets its `require` and its timers from the caller.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Plugin } from 'esbuild'
import { TIME_NAMES } from '../../clients/launch/in-process/real-time.ts'
import type { Output } from './output.ts'
import { BIN, ROOT } from './places.ts'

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
    onLoad({ filter: /load-kafkajs\.ts$/ }, () => ({ contents: 'export const loadKafkajs = __kafkajs' }))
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
const SCRIPT = {
  format: 'cjs',
  platform: 'node',
  minifyWhitespace: true,
  // Node.js prints the line of an uncaught error.
  lineLimit: 200,
  footer: { js: '})' }
} as const

/** An optional package is not installed on a system for which it has no binary. */
function isMissing(name: string): boolean {
  try {
    createRequire(import.meta.url).resolve(name)
    return false
  } catch {
    return true
  }
}

/** Resolves the import of a bundle that is not yet on the disk. */
function fromOutput(output: Output): Plugin {
  return {
    name: 'from-output',
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /^kafkajs\.cjs$/ }, ({ path }) => ({ path, namespace: 'output' }))
      onLoad({ filter: /./, namespace: 'output' }, ({ path }) => ({
        contents: output.files.get(path)!,
        resolveDir: ROOT
      }))
    }
  }
}

/** `output` must have the entry of `moldau/kafkajs`. */
export async function bundleWholeScripts(output: Output): Promise<void> {
  await output.bundle('whole-kafkajs.cjs', {
    ...SCRIPT,
    stdin: { contents: "module.exports = require('kafkajs.cjs')", resolveDir: ROOT },
    outfile: join(BIN, 'whole-kafkajs.cjs'),
    external: EXTERNAL.filter(name => name !== 'kafkajs'),
    plugins: [fromOutput(output), sharedWithTests, givenTimers],
    banner: { js: `module.exports = (function (require, __filename, module, ${TIME}) {` }
  })
  await output.bundle('whole.cjs', {
    ...SCRIPT,
    // The script runs the command line, or gives the functions of the package to clients/library.ts.
    stdin: {
      contents: "if (__onLibrary) __onLibrary(require('./clients/index.ts')); else require('./clients/cli.ts')",
      resolveDir: ROOT
    },
    outfile: join(BIN, 'whole.cjs'),
    external: [...EXTERNAL, ...['level', 'classic-level'].filter(isMissing)],
    plugins: [levelBinding, givenKafkajs, directAssert],
    // A script that is loaded from V8's code cache cannot use import().
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': '__url' },
    // The global Buffer is a getter, which V8 calls at each use.
    banner: {
      js: `module.exports = (function (require, __file, __onLibrary, __kafkajs, ${TIME}) { const { Buffer } = require('node:buffer'), __url = require('node:url').pathToFileURL(__file).href;`
    }
  })
}
