// Builds the program into build/. Does nothing if the sources, the packages and the version of Node are those of the
// last build. A build is made in a directory of its own. Its files are then moved into build/ one by one. So the
// program can be started at any time, even while two processes build. This file is plain JavaScript, because it runs
// before anything is compiled.
//   node scripts/build.mjs             used by `npm start`, `npm test` and the other scripts
//   node scripts/build.mjs --force     builds even if nothing has changed
//   node scripts/build.mjs --prepare   npm's `prepare`: builds when the package is installed elsewhere, not in a clone
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'

const root = resolve(dirname(fileURLToPath(import.meta.url)), '..')
const target = join(root, 'build')
/** The directory in which this process builds. It is beside build/, because source maps refer to the sources by
 *  relative paths. */
const aside = join(root, `.build-${process.pid}`)
const lock = join(root, '.build-lock')
/** A file in build/ with the hash of the sources and packages from which build/ was made. */
const RECORD = '.made-from'
/** The licence notices of the bundled code. It is the only result outside of build/, so that users of the package find it. */
const NOTICE = 'NOTICE'
const COMPILED_CODE = `bin/whole-${process.version}-${process.platform}-${process.arch}.cache`
/** As a dependency, msgpackr would bring a package with an install script, for which pnpm fails an installation. With
 *  `--legacy-peer-deps`, ajv-draft-04 would get the application's version of ajv. */
const COMPILED_IN = ['msgpackr/unpack', 'ajv-draft-04']
const LONGEST_WAIT_MS = 300_000
const LONGEST_RENAME_MS = 10_000
/** Old chunks are kept for this long, because a running program may still load modules of the previous build. */
const CHUNKS_KEPT_MS = 3_600_000

/** True if npm is running `prepare` after an install in the clone. Nothing is built then, because the first start of
 *  the program triggers the build. */
function isInstallInClone() {
  return ['ci', 'install'].includes(process.env.npm_command) && isNpmInClone()
}

/** `relative` ignores case on Windows, where a drive letter may be written either way. */
function isNpmInClone() {
  const prefix = process.env.npm_config_local_prefix
  return prefix !== undefined && relative(prefix, root) === ''
}

/** Paths of all files below a directory, relative to it. */
function filesUnder(directory) {
  if (!fs.existsSync(directory)) return []
  return fs
    .readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter(each => each.isFile())
    .map(each => relative(directory, join(each.parentPath, each.name)))
    .sort()
}

/** A hash of all sources, build settings and installed packages. */
function hashOfInputs() {
  const { include } = JSON.parse(fs.readFileSync(join(root, 'tsconfig.json'), 'utf8'))
  const sources = include.flatMap(folder =>
    filesUnder(join(root, folder))
      .filter(path => /\.([cm]?ts|tsx|mjs|css|html|svg)$|licences[\\/]/.test(path))
      .map(path => join(folder, path))
  )
  const hash = createHash('sha256')
  for (const path of [...sources, 'tsconfig.json', 'package.json', 'node_modules/.package-lock.json']) {
    if (!fs.existsSync(join(root, path))) continue
    const content = fs.readFileSync(join(root, path))
    hash.update(`${path}\0${content.length}\0`).update(content)
  }
  return hash.digest('hex')
}

function isBuiltFrom(inputs) {
  const record = join(target, RECORD)
  return readOrNull(record) === inputs && fs.existsSync(join(root, NOTICE))
}

/** Waits while another process builds. This only saves work: two builds at the same time do no harm. */
async function takeLock() {
  const mine = join(aside, 'pid')
  fs.writeFileSync(mine, String(process.pid))
  const last = Date.now() + LONGEST_WAIT_MS
  while (Date.now() < last) {
    try {
      fs.linkSync(mine, lock)
      return
    } catch (error) {
      if (error.code !== 'EEXIST') return // The file system has no hard links, so there is no lock.
    }
    if (isRunning(readOrNull(lock))) await pause(100)
    else fs.rmSync(lock, { force: true })
  }
}

function readOrNull(path) {
  try {
    return fs.readFileSync(path, 'utf8')
  } catch {
    return null
  }
}

function isRunning(pid) {
  try {
    return Number(pid) > 0 && process.kill(Number(pid), 0)
  } catch (error) {
    return error.code === 'EPERM'
  }
}

/** Removes the files of this process, even after Ctrl-C. If a build is killed, the next build removes the leftover
 *  files. */
function cleanUp() {
  if (readOrNull(lock) === String(process.pid)) fs.rmSync(lock, { force: true })
  fs.rmSync(aside, { recursive: true, force: true, maxRetries: 5 })
}

function removeLeftovers() {
  for (const name of fs.readdirSync(root)) {
    const pid = /^\.build-(\d+)$/.exec(name)?.[1]
    if (pid !== undefined && !isRunning(pid)) fs.rmSync(join(root, name), { recursive: true, force: true })
  }
}

async function compile() {
  const require = createRequire(join(root, 'package.json'))
  const typescript = require.resolve('typescript/package.json')
  const tsc = join(dirname(typescript), require(typescript).bin.tsc)
  // Whoever installs the package cannot mend a type error, and checking takes most of the compiler's time. In a
  // clone the types are always checked, because later builds of the same sources do nothing.
  const unchecked = process.argv.includes('--prepare') && !isNpmInClone() ? ['--noCheck'] : []
  execFileSync(process.execPath, [tsc, '-p', root, '--outDir', aside, ...unchecked], { cwd: root, stdio: 'inherit' })
  const esbuild = await import('esbuild')
  const { recordContents } = await compiled('scripts/release/notices.js')
  const build = async (file, options) => {
    const { metafile } = await esbuild.build({ ...options, metafile: true })
    recordContents(join(aside, 'bin'), file, metafile, options.absWorkingDir)
  }
  await build('*.js', {
    absWorkingDir: aside, // Keeps the directory's name out of the output, so equal sources give equal files.
    entryPoints: {
      // These programs have files of their own, because the code that starts their threads looks in its own directory.
      'registry-worker': join(aside, 'broker/features/schemas/registry-worker.js'),
      'comparison-worker': join(aside, 'broker/features/schemas/comparison-worker.js'),
      'check-worker': join(aside, 'broker/features/schemas/checks/check-worker.js'),
      'decoding-worker': join(aside, 'clients/launch/in-process/decoding-worker.js'),
      'validation-worker': join(aside, 'broker/partitions/validation-worker.js'),
      'console-worker': join(aside, 'clients/console/console-worker.js')
    },
    outdir: join(aside, 'bin'),
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    alias: Object.fromEntries(COMPILED_IN.map(name => [name, fileURLToPath(import.meta.resolve(name))])),
    // ajv-draft-04 is CommonJS, and loads ajv with `require`.
    banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
    sourcemap: true,
    logLevel: 'warning'
  })
  fs.copyFileSync(join(aside, 'clients/moldau.cjs'), join(aside, 'bin/moldau.cjs'))
  await buildEntries(build)
  await buildPage(build)
  await removeUnusedDeclarations()
}

const compiled = path => import(pathToFileURL(join(aside, path)))

/** Only the package uses declaration files, and its types reach a third of them. */
async function removeUnusedDeclarations() {
  const { reachableFrom } = await compiled('scripts/release/declarations.js')
  const { exports } = JSON.parse(fs.readFileSync(join(root, 'package.json'), 'utf8'))
  const entries = JSON.stringify(exports).match(/(?<="\.\/build\/)[^"]+\.d\.c?ts/g)
  const used = reachableFrom(entries.map(path => join(aside, path)))
  for (const path of filesUnder(aside).map(each => join(aside, each))) {
    if (/\.d\.[cm]?ts$/.test(path) && !used.has(path)) fs.rmSync(path)
  }
}

/** What applications import, and its types. The code is CommonJS, which every test runner and bundler takes. */
async function buildEntries(build) {
  const lazyQueue = replacing(/queue[\\/]queue\.js$/, () => ({
    contents: "export const queue = (topics, options) => require('./queue.cjs').queue(topics, options)"
  }))
  await buildEntry(build, 'clients/kafkajs/index.js', 'kafkajs', [onlyUsedApis])
  writeKafkajsTypes()
  for (const file of ['register.cjs', 'register.d.cts'])
    fs.copyFileSync(join(aside, 'clients/kafkajs/hooks', file), join(aside, 'bin', file))
  await buildEntry(build, 'clients/queue/index.js', 'queue', [builtInsWithoutRequire])
  writeExports('queue', 'clients/queue/index.js', ['queue'])
  await buildEntry(build, 'clients/entry.js', 'entry', [lazyQueue, builtInsWithoutRequire])
  writeExports('entry', 'clients/index.js', ['queue', 'startBroker', 'startCluster'])
}

function buildEntry(build, source, name, plugins) {
  return build(`${name}.cjs`, {
    absWorkingDir: aside,
    entryPoints: [join(aside, source)],
    outfile: join(aside, `bin/${name}.cjs`),
    bundle: true,
    format: 'cjs',
    platform: 'node',
    packages: 'external',
    external: ['./queue.cjs'],
    plugins,
    // Native codecs and the broker are looked for from this file. In an application's bundle, it may have no name.
    define: { 'import.meta.url': 'ownUrl' },
    banner: {
      js: `'use strict'
const ownFile = typeof __filename === 'string' ? __filename : process.argv[1] ?? 'main'
const ownUrl = (process.getBuiltinModule?.('node:url') ?? require('node:url')).pathToFileURL(ownFile).href`
    },
    // A plain object without `__esModule`, so that default imports and spies work as with kafkajs.
    footer: { js: 'module.exports = Object.assign({}, module.exports)' },
    logLevel: 'warning'
  })
}

function replacing(filter, load) {
  return { name: filter.source, setup: ({ onLoad }) => onLoad({ filter }, load) }
}

/** Only brokers use the table of all APIs, which would bring the definition of each into the bundle. */
const onlyUsedApis = {
  name: 'only-used-apis',
  setup: ({ onResolve }) =>
    onResolve({ filter: /\/apis\.js$/ }, ({ resolveDir, path }) => ({
      path: join(resolveDir, path),
      sideEffects: false
    }))
}

/** An application that is bundled as an ES module has no `require`. */
const builtInsWithoutRequire = {
  name: 'built-ins',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[a-z]/ }, ({ path }) => (isBuiltin(path) ? { path, namespace: 'built-in' } : null))
    onLoad({ filter: /./, namespace: 'built-in' }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule('${path}')`
    }))
  }
}

/** Writes an entry's module for `import`, and its types for `require`. */
function writeExports(name, source, functions) {
  const code = `import entry from './${name}.cjs'\nexport const { ${functions.join(', ')} } = entry\n`
  fs.writeFileSync(join(aside, `bin/${name}.js`), code)
  const from = `from '../${source}' with { 'resolution-mode': 'import' }`
  const declarations = functions.map(each => `export declare const ${each}: typeof library.${each}`)
  const types = [`import type * as library ${from}`, `export type * ${from}`, ...declarations]
  fs.writeFileSync(join(aside, `bin/${name}.d.cts`), `${types.join('\n')}\n`)
}

/** One file, because a CommonJS module cannot import the types of an ES module before TypeScript 5.3. */
function writeKafkajsTypes() {
  const read = name => fs.readFileSync(join(aside, `clients/kafkajs/${name}.d.ts`), 'utf8')
  const types = read('types').replace(/^.* from '\.\/[\w-]+\.[jt]s';\r?\n/gm, '')
  fs.writeFileSync(join(aside, 'bin/kafkajs.d.cts'), types + read('options') + read('replay-types'))
}

/** Builds the page of the console: one script and one style sheet with all packages in them. clients/console/serve.ts
 *  reads the files from its own directory, which is bin/ for the program and clients/console/ for the tests. */
async function buildPage(build) {
  const page = join(root, 'clients/console/page')
  for (const outdir of [join(aside, 'bin'), join(aside, 'clients/console')]) {
    await build('console.{js,css}', {
      absWorkingDir: root,
      entryPoints: [
        { in: join(page, 'main.tsx'), out: 'console' },
        { in: join(page, 'console.css'), out: 'console' }
      ],
      outdir,
      bundle: true,
      format: 'esm',
      target: 'es2022',
      minify: true,
      legalComments: 'none',
      logLevel: 'warning'
    })
    for (const file of ['console.html', 'console.svg']) fs.copyFileSync(join(page, file), join(outdir, file))
  }
}

/** Makes the file with compiled code, which shortens a start. The program also runs without this file. If no broker can
 *  be started during the build, the file is empty, so that the next build does not try again. */
function compileCode(directory) {
  const file = join(directory, COMPILED_CODE)
  try {
    execFileSync(process.execPath, [join(directory, 'scripts/code-cache.js'), file], { cwd: root, stdio: 'inherit' })
  } catch {
    process.stderr.write('build: no compiled code could be made; starts take some 0.1 s longer\n')
    fs.writeFileSync(file, '')
  }
}

/** Windows refuses a rename while a starting program, an editor or a virus scanner has one of the two files open. */
async function rename(from, to) {
  const last = Date.now() + LONGEST_RENAME_MS
  for (;;) {
    try {
      return fs.renameSync(from, to)
    } catch (error) {
      const isOpen = process.platform === 'win32' && ['EPERM', 'EACCES', 'EBUSY'].includes(error.code)
      if (!isOpen || Date.now() > last) throw error
    }
    await pause(20)
  }
}

/** Moves the build into build/. New files are moved first, because the files that are replaced afterwards may import
 *  them. */
async function moveIntoPlace() {
  const made = filesUnder(aside).filter(path => path !== 'pid')
  const old = new Set(filesUnder(target))
  fs.rmSync(join(target, RECORD), { force: true })
  for (const path of [...made.filter(each => !old.has(each)), ...made.filter(each => old.has(each))]) {
    fs.mkdirSync(dirname(join(target, path)), { recursive: true })
    await rename(join(aside, path), join(target, path))
    old.delete(path)
  }
  for (const path of old) {
    const isChunk = /^bin[\\/].+-[A-Z\d]{8}\.js$/.test(path)
    const age = Date.now() - (fs.statSync(join(target, path), { throwIfNoEntry: false })?.mtimeMs ?? 0)
    if (!isChunk || age > CHUNKS_KEPT_MS) fs.rmSync(join(target, path), { force: true })
  }
  // The chunks that were kept do not belong in the package.
  const kept = [...old].filter(path => fs.existsSync(join(target, path))).map(path => basename(path))
  fs.writeFileSync(join(target, 'bin/.npmignore'), kept.join('\n'))
}

/** True if npm runs `prepare` for the first `npx moldau` in the clone. In this case moldau.cjs builds the program
 *  later, after npm has finished. If npm itself waited for the build and the user pressed Ctrl-C, all later calls of
 *  npx would fail. */
function isFirstNpx() {
  return process.env.npm_command === 'exec' && isNpmInClone()
}

/** pnpm builds a package from git in a copy in its store, and then deletes that copy's node_modules. It would not
 *  install the packages that package.json calls bundled. */
function unbundleInCopyOfPnpm() {
  if (!/[\\/]v\d+[\\/]tmp[\\/]_tmp_\w+$/.test(root)) return
  const file = join(root, 'package.json')
  const manifest = JSON.parse(fs.readFileSync(file, 'utf8'))
  fs.writeFileSync(file, JSON.stringify({ ...manifest, bundleDependencies: undefined }, null, 2))
}

async function main() {
  unbundleInCopyOfPnpm()
  if (process.argv.includes('--prepare') && (isInstallInClone() || isFirstNpx())) return
  const isForced = process.argv.includes('--force')
  const isDone = () => isBuiltFrom(hashOfInputs()) && fs.existsSync(join(target, COMPILED_CODE))
  if (!isForced && isDone()) return
  process.on('exit', cleanUp)
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
  try {
    fs.mkdirSync(aside)
  } catch (error) {
    // The directory is read-only, so nothing can be built. The program can still start if build/ was made from the same
    // sources.
    if (isBuiltFrom(hashOfInputs())) return
    throw error
  }
  await takeLock()
  if (!isForced && isDone()) return
  removeLeftovers()
  const inputs = hashOfInputs()
  if (!isForced && isBuiltFrom(inputs)) {
    compileCode(target) // Only the compiled code for this version of Node is missing.
    return
  }
  if (process.stderr.isTTY) process.stderr.write('build: compiling the sources, some 10 s\n')
  await compile()
  compileCode(aside)
  const { noticeOfPackage } = await compiled('scripts/release/notices.js')
  fs.writeFileSync(join(root, NOTICE), noticeOfPackage(join(aside, 'bin')))
  await moveIntoPlace()
  fs.writeFileSync(join(aside, RECORD), inputs)
  await rename(join(aside, RECORD), join(target, RECORD))
}

main().catch(error => {
  // The compiler has printed the errors.
  if (error.status === undefined) {
    const isMissing = error.code === 'MODULE_NOT_FOUND' || error.code === 'ERR_MODULE_NOT_FOUND'
    process.stderr.write(`build: ${isMissing ? 'the compiler is not installed; run npm ci first' : error.stack}\n`)
  }
  process.exitCode = 1
})
