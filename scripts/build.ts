// Bundles the sources into build/bin/. Does nothing if the sources, the packages and the version of Node.js are those of
// the last build. It checks no types: `npm run typecheck` does. run-build.cjs starts this file.
//   --declarations   also writes the package's types, which takes longer than the bundles
//   --force          builds even if nothing has changed
//   --prepare        npm's `prepare`: builds when the package is installed elsewhere, not in a clone
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { ensureDeclarations } from './bundle/package-types.ts'
import { BIN, BUILD, filesUnder, hasText, ROOT, writeIfChanged } from './bundle/places.ts'

const INPUT_FOLDERS = ['broker', 'clients', 'protocol', 'replication', 'storage', 'scripts/bundle', 'scripts/release']
const INPUT_FILES = [
  'scripts/build.ts',
  'scripts/code-cache.ts',
  'tsconfig.json',
  'package.json',
  'node_modules/.package-lock.json'
]
/** Has the hash of the inputs of the last complete build. */
const BUNDLED_FROM = join(BUILD, '.bundled-from')
/** The licence notices of the bundled code. It is the only result outside of build/, so that users of the package find it. */
const NOTICE = join(ROOT, 'NOTICE')
const COMPILED_CODE = join(BIN, `whole-${process.version}-${process.platform}-${process.arch}.cache`)

const { values: options } = parseArgs({
  options: { declarations: { type: 'boolean' }, force: { type: 'boolean' }, prepare: { type: 'boolean' } }
})

function hashOfInputs(): string {
  const sources = INPUT_FOLDERS.flatMap(folder => filesUnder(join(ROOT, folder)))
  const hash = createHash('sha256')
  for (const path of [...sources, ...INPUT_FILES.map(file => join(ROOT, file))]) {
    if (path.endsWith('.md') || !existsSync(path)) continue
    const content = readFileSync(path)
    hash.update(`${relative(ROOT, path)}\0${content.length}\0`).update(content)
  }
  return hash.digest('hex')
}

/** Nothing is written until all bundles are made, so a build that fails leaves the last one intact. */
async function writeBundles(): Promise<void> {
  // Loaded here, because most calls find nothing to do.
  const { bundleAll } = await import('./bundle/bundles.ts')
  const { noticeOfPackage } = await import('./release/notices.ts')
  if (process.stderr.isTTY) process.stderr.write('build: bundling the sources\n')
  const files = await bundleAll()
  // This includes the declarations and the compiled code, which belong to the former sources.
  for (const path of filesUnder(BUILD)) if (!files.has(relative(BIN, path))) rmSync(path, { force: true })
  for (const [name, text] of files) writeIfChanged(join(BIN, name), text)
  writeFileSync(NOTICE, noticeOfPackage(BIN))
}

/** Makes the file with compiled code, which shortens a start. The program also runs without it. If no broker can be
 *  started during the build, the file is empty, so that the next build does not try again. */
function compileCode(): void {
  try {
    writeFileSync(COMPILED_CODE, '')
  } catch {
    // A read-only clone can still start, also with another version of Node.js than that of its build.
    return
  }
  const { status } = spawnSync(process.execPath, [join(ROOT, 'scripts/code-cache.ts'), COMPILED_CODE], {
    cwd: ROOT,
    stdio: 'inherit'
  })
  if (status !== 0) process.stderr.write('build: no compiled code could be made; starts take some 0.1 s longer\n')
}

/** True if npm runs `prepare` for an install or for the first `npx moldau` in the clone. The first start of the program
 *  builds it instead. If npx itself waited for the build and the user pressed Ctrl-C, all its later calls would fail. */
function isPreparingClone(): boolean {
  const { npm_command: command = '', npm_config_local_prefix: prefix } = process.env
  // `relative` ignores case on Windows, where a drive letter may be written either way.
  return ['ci', 'install', 'exec'].includes(command) && prefix !== undefined && relative(prefix, ROOT) === ''
}

/** pnpm builds a package from git in a copy in its store, and then deletes that copy's node_modules. It would not
 *  install the packages that package.json calls bundled. */
function unbundleInCopyOfPnpm(): void {
  if (!/[\\/]v\d+[\\/]tmp[\\/]_tmp_\w+$/.test(ROOT)) return
  const file = join(ROOT, 'package.json')
  const manifest = JSON.parse(readFileSync(file, 'utf8'))
  writeFileSync(file, JSON.stringify({ ...manifest, bundleDependencies: undefined }, null, 2))
}

async function main(): Promise<void> {
  unbundleInCopyOfPnpm()
  if (options.prepare && isPreparingClone()) return
  const inputs = hashOfInputs()
  if (options.force || !hasText(BUNDLED_FROM, inputs) || !existsSync(NOTICE)) {
    await writeBundles()
    writeFileSync(BUNDLED_FROM, inputs)
  }
  // The packed package has no compiled code.
  if (!options.prepare && !existsSync(COMPILED_CODE)) compileCode()
  if (options.declarations) ensureDeclarations()
}

main().catch((error: NodeJS.ErrnoException) => {
  process.exitCode = 1
  // esbuild and tsc have printed their errors.
  if ('errors' in error || 'status' in error) return
  const isMissing = error.code === 'MODULE_NOT_FOUND' || error.code === 'ERR_MODULE_NOT_FOUND'
  process.stderr.write(`build: ${isMissing ? 'the build tools are not installed; run npm ci first' : error.stack}\n`)
})
