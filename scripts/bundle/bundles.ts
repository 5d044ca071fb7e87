// What build/bin/ contains: the command, the package's entries, the programs of threads, and the console's page.
import { readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Plugin, transform } from 'esbuild'
import { CONTENTS_FILE } from '../release/notices.ts'
import { DUAL_ENTRIES } from './dual-entries.ts'
import { Output } from './output.ts'
import { BIN, ROOT } from './places.ts'
import { bundleWholeScripts } from './whole-script.ts'

/** These have files of their own, because the code that starts their threads looks in its own directory. */
const THREADS = [
  'broker/features/schemas/registry-worker.ts',
  'broker/features/schemas/comparison-worker.ts',
  'broker/features/schemas/checks/check-worker.ts',
  'broker/partitions/validation-worker.ts',
  'clients/launch/in-process/decoding-worker.ts',
  'clients/console/console-worker.ts'
]
/** As a dependency, msgpackr would bring a package with an install script, for which pnpm fails an installation. With
 *  `--legacy-peer-deps`, ajv-draft-04 would get the application's version of ajv. */
const COMPILED_IN = ['msgpackr/unpack', 'ajv-draft-04']
const PAGE = 'clients/console/page'

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

const REQUIRED_NODE = Number.parseInt(JSON.parse(read('package.json')).engines.node.replace('>=', ''), 10)
/** The test and the message of scripts/check-node.cjs, for files that must also work without it, as in a bundle. */
const IF_NODE_IS_OLD = `if (parseInt(process.versions.node, 10) < ${REQUIRED_NODE} && !process.versions.bun && !process.versions.deno)`
const REFUSAL = `'moldau requires Node.js ${REQUIRED_NODE} or later, but this is Node.js ' + process.versions.node`
const COMMAND_BANNER = `'use strict'\n${IF_NODE_IS_OLD} {\n  console.error(${REFUSAL})\n  process.exit(1)\n}`
const ENTRY_BANNER = `'use strict'\n${IF_NODE_IS_OLD}\n  throw new Error(${REFUSAL});`

/** Only brokers use the table of all APIs, which would bring the definition of each into the bundle. */
const onlyUsedApis: Plugin = {
  name: 'only-used-apis',
  setup({ onResolve }) {
    onResolve({ filter: /\/apis\.ts$/ }, ({ resolveDir, path }) => ({
      path: join(resolveDir, path),
      sideEffects: false
    }))
  }
}
/** An application that is bundled as an ES module has no `require`. */
const builtInsWithoutRequire: Plugin = {
  name: 'built-ins',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[a-z]/ }, ({ path }) => (isBuiltin(path) ? { path, namespace: 'built-in' } : null))
    onLoad({ filter: /./, namespace: 'built-in' }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule('${path}')`
    }))
  }
}
/** The main entry needs its own queue only in an application's bundle, so it loads that of `moldau/queue` on first use. */
const lazyQueue: Plugin = {
  name: 'lazy-queue',
  setup({ onLoad }) {
    onLoad({ filter: /queue[\\/]queue\.ts$/ }, () => ({
      contents: "export const queue = (topics, options) => require('./queue.cjs').queue(topics, options)"
    }))
  }
}

/** The texts of all files by name, in the order in which to write them. */
export async function bundleAll(): Promise<Map<string, string>> {
  const output = new Output()
  await bundleThreads(output)
  await bundleEntries(output)
  await bundlePage(output)
  await bundleWholeScripts(output)
  output.files.set(CONTENTS_FILE, JSON.stringify(output.contents))
  // The command comes last, because scripts/moldau.cjs takes it as the sign of a complete build.
  output.files.set('moldau.cjs', await loaderFrom('clients/moldau.cts', COMMAND_BANNER))
  return output.files
}

/** Translates a small file that imports no others, into syntax with which an old Node.js gets as far as the banner. */
async function loaderFrom(source: string, banner: string): Promise<string> {
  const supported = { 'dynamic-import': true }
  const { code } = await transform(read(source), { loader: 'ts', target: 'es2019', supported, logLevel: 'warning' })
  return code.replace(/^(#!.*\n)?/, hashbang => `${hashbang}${banner}\n`)
}

function bundleThreads(output: Output): Promise<void> {
  return output.bundle('*.js', {
    entryPoints: THREADS,
    entryNames: '[name]',
    outdir: BIN,
    splitting: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    alias: Object.fromEntries(COMPILED_IN.map(name => [name, fileURLToPath(import.meta.resolve(name))])),
    // ajv-draft-04 is CommonJS, and loads ajv with `require`.
    banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
    sourcemap: true
  })
}

/** What applications import. The code is CommonJS, which every test runner and bundler takes. */
async function bundleEntries(output: Output): Promise<void> {
  await bundleEntry(output, 'clients/kafkajs/index.ts', 'kafkajs.cjs', [onlyUsedApis])
  await bundleEntry(output, 'clients/queue/index.ts', 'queue.cjs', [builtInsWithoutRequire])
  await bundleEntry(output, 'clients/entry.ts', 'entry.cjs', [lazyQueue, builtInsWithoutRequire])
  output.files.set('register.cjs', await loaderFrom('clients/kafkajs/hooks/register.cts', ENTRY_BANNER))
  for (const { name, functions } of DUAL_ENTRIES)
    output.files.set(
      `${name}.js`,
      `import entry from './${name}.cjs'\nexport const { ${functions.join(', ')} } = entry\n`
    )
}

function bundleEntry(output: Output, source: string, name: string, plugins: Plugin[]): Promise<void> {
  return output.bundle(name, {
    entryPoints: [source],
    outfile: join(BIN, name),
    format: 'cjs',
    platform: 'node',
    packages: 'external',
    external: ['./queue.cjs'],
    plugins,
    // Native codecs and the broker are looked for from this file. In an application's bundle, it may have no name.
    define: { 'import.meta.url': 'ownUrl' },
    banner: {
      js: `${ENTRY_BANNER}
const ownFile = typeof __filename === 'string' ? __filename : process.argv[1] ?? 'main'
const ownUrl = process.getBuiltinModule('node:url').pathToFileURL(ownFile).href`
    },
    // A plain object without `__esModule`, so that default imports and spies work as with kafkajs.
    footer: { js: 'module.exports = Object.assign({}, module.exports)' }
  })
}

/** One script and one style sheet with all packages in them, for clients/console/serve.ts. */
async function bundlePage(output: Output): Promise<void> {
  await output.bundle('console.{js,css}', {
    entryPoints: [
      { in: `${PAGE}/main.tsx`, out: 'console' },
      { in: `${PAGE}/console.css`, out: 'console' }
    ],
    outdir: BIN,
    format: 'esm',
    target: 'es2022',
    minify: true,
    legalComments: 'none'
  })
  for (const name of ['console.html', 'console.svg']) output.files.set(name, read(`${PAGE}/${name}`))
}
