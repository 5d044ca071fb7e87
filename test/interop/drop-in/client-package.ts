// The client-only package, installed in place of kafkajs with the entries of package.json that the guide shows,
// and `moldau/register` with the same programs.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { notBuilt } from '../../missing-tools.ts'
import { FOR_DOWNLOADS, NEST, RESOLUTIONS, repository, testRunners, tscOf } from '../frame/cache.ts'
import { packedFile } from '../frame/packed.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { NPM_12, PNPM_10, PNPM_12, programOf, variablesOf, type Way, YARN_1, YARN_4 } from '../installers/installers.ts'
import { blocksOf } from '../manual/blocks.ts'
import { succeed } from '../mended/tools.ts'
import { PROGRAMS } from './aliased-programs.ts'
import { LIMIT, Project } from './project.ts'
import { runService, serviceFiles } from './traced-service.ts'
import { TRACERS } from './tracers.ts'
import { summaryOfStock, tracing } from './tracing.ts'

const INSTALLED_BYTES_MAX = 5_000_000
const CODECS = 'None,GZIP,Snappy,LZ4,ZSTD\n'
/** npm refuses an installation that violates this range. */
const PLUGIN = { name: 'plugin', version: '1.0.0', peerDependencies: { kafkajs: '~2.2.4' } }
const LIBRARY = { name: 'library', version: '1.0.0', dependencies: { kafkajs: '2.0.0' } }
const ENV = {
  ...FOR_DOWNLOADS,
  npm_config_audit: 'false',
  npm_config_ignore_scripts: 'true',
  npm_config_install_links: 'true',
  npm_config_prefer_offline: 'true',
  npm_config_update_notifier: 'false'
}

const MUTABLE = { YARN_ENABLE_IMMUTABLE_INSTALLS: 'false' }
const MANAGERS: Readonly<Record<string, Way>> = {
  npm: {},
  'npm 12': { tool: NPM_12 },
  'pnpm 10': { tool: PNPM_10 },
  'pnpm 12': { tool: PNPM_12 },
  'yarn 1': { tool: YARN_1 },
  'yarn 4 with node_modules': { tool: YARN_4, env: { ...MUTABLE, YARN_NODE_LINKER: 'node-modules' } },
  "yarn 4 with Plug'n'Play": { tool: YARN_4, env: MUTABLE }
}

interface Setting extends Target {
  /** The name of the file in `scratch`. */
  readonly tarball: string
}

export const clientPackage: Suite = {
  name: 'client-package',
  settings: tracing.settings,
  async run(target, checks) {
    const output = await succeed(target.scratch, process.execPath, [join(repository, 'scripts/pack-client.ts')])
    const setting = { ...target, tarball: output.trim() }
    await checks.check('an alias with npm, below 5 MB', () => checkAlias(setting), LIMIT)
    if (target.fast) return
    await checkTools(target, checks)
    for (const [name, way] of Object.entries(MANAGERS)) {
      await checks.check(`moldau/register with ${name}`, () => checkRegister(way, setting), LIMIT)
      await checks.check(`an override with ${name}: moldau, NestJS, tracing`, () => checkOverride(way, setting), LIMIT)
    }
  }
}

function manifestOfGuide(): { dependencies: object } {
  const block = blocksOf('docs/building/client-package.md').find(each => each.language === 'json')!
  return JSON.parse(block.lines.join('\n'))
}

function workspaceOfGuide(): Record<string, string> {
  const block = blocksOf('docs/building/client-package.md').find(each => each.language === 'yaml')!
  return { 'pnpm-workspace.yaml': block.lines.join('\n') }
}

async function install({ tool, env }: Way, manifest: object, { scratch, tarball }: Setting): Promise<Project> {
  const files = {
    ...PROGRAMS,
    ...serviceFiles(TRACERS.OpenTelemetry, 'kafkajs'),
    'package.json': JSON.stringify({ name: 'shop', private: true, ...manifest }),
    ...(tool?.[1] === 'pnpm' && 'overrides' in manifest && workspaceOfGuide()),
    plugin: { 'package.json': JSON.stringify(PLUGIN) },
    library: { 'package.json': JSON.stringify(LIBRARY), 'index.js': PROGRAMS['required.cjs'] },
    vendor: { [tarball]: readFileSync(join(scratch, tarball)) }
  }
  const project = new Project(files, { ...ENV, ...(await variablesOf(tool, scratch)), ...env })
  const manager = await programOf(tool)
  await project.run(manager, ['install'])
  if (tool === YARN_4) project.launcher = [manager, 'node']
  return project
}

async function prints(project: Project, file: string, { bootstrap }: Target, text: string): Promise<void> {
  assert.equal(await project.node([file, bootstrap, randomUUID()]), text)
}

async function checkClient(project: Project, target: Target): Promise<void> {
  await project.node(['contents.cjs'])
  for (const file of ['required.cjs', 'imported.mjs']) await prints(project, file, target, CODECS)
}

async function checkAlias(setting: Setting): Promise<void> {
  const dependencies = { ...manifestOfGuide().dependencies, plugin: 'file:plugin' }
  const project = await install({}, { dependencies }, setting)
  const modules = join(project.folder, 'node_modules')
  const sizes = readdirSync(modules, { recursive: true, encoding: 'utf8' }).map(
    each => lstatSync(join(modules, each)).size
  )
  // kafkajs has hundreds of small files, so whole blocks are counted.
  const bytes = sizes.reduce((sum, size) => sum + 4096 * Math.ceil(size / 4096), 0)
  console.log(`# the client package takes ${bytes} bytes on disk`)
  assert.ok(bytes < INSTALLED_BYTES_MAX, `${bytes} bytes`)
  await checkClient(project, setting)
}

/** moldau depends on exactly kafkajs 2.2.4, so only the override gives it the package. */
async function checkOverride(way: Way, setting: Setting): Promise<void> {
  const guide = manifestOfGuide()
  const others = Object.fromEntries([...NEST, ...TRACERS.OpenTelemetry.packages].map(each => each.split(/\b@/)))
  const dependencies = { ...guide.dependencies, ...others, snappy: '7.4.4', moldau: `file:${await packedFile()}` }
  const project = await install(way, { ...guide, dependencies }, setting)
  await checkClient(project, setting)
  for (const file of ['with-moldau.cjs', 'with-snappy.cjs']) await project.node([file])
  await prints(project, 'nest.mjs', setting, '42\n')
  const { summary } = await runService(project, 'require', setting.bootstrap, 'LZ4')
  assert.deepEqual(summary, await summaryOfStock(TRACERS.OpenTelemetry, 'require', setting.bootstrap))
}

/** The application, a library and moldau each have another version of kafkajs. */
async function checkRegister(way: Way, setting: Setting): Promise<void> {
  const nest = Object.fromEntries(NEST.map(each => each.split(/\b@/)))
  const dependencies = { ...nest, kafkajs: '2.1.0', library: 'file:library', moldau: `file:${await packedFile()}` }
  const project = await install(way, { dependencies }, setting)
  project.launcher = [...project.launcher, '--import', 'moldau/register']
  for (const file of ['required.cjs', 'stock.mjs', 'with-library.cjs']) await prints(project, file, setting, CODECS)
  await prints(project, 'nest.mjs', setting, '42\n')
}

async function checkTools(target: Target, checks: Checks): Promise<void> {
  const project = new Project(PROGRAMS).withClientPackage('kafkajs')
  await checks.check('esbuild', async () => {
    const outfile = join(target.scratch, 'bundle.cjs')
    await build({
      entryPoints: [join(project.folder, 'imported.mjs')],
      outfile,
      bundle: true,
      minify: true,
      platform: 'node'
    })
    await prints(project, outfile, target, CODECS)
  })
  if (!existsSync(tscOf(7))) return checks.skip('types', notBuilt('test-runners'))
  project.link('@types/node', join(testRunners, 'node_modules/@types/node'))
  for (const { resolution, module, tsc } of RESOLUTIONS) {
    const flags = ['--strict', '--noEmit', '--lib', 'es2020', '--module', module, '--moduleResolution', resolution]
    await checks.check(
      `types with moduleResolution ${resolution}`,
      () => project.node([tsc, ...flags, '--types', 'node', 'typed.ts', 'typed.mts']),
      LIMIT
    )
  }
}
