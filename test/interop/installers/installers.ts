// Installs the package as users do, with the defaults of each package manager, and uses the parts that load lazily.
// The test kit also runs under Bun and Deno.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { VERSION } from '../../../broker/version.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePorts } from '../../harness/ports.ts'
import { missingTool } from '../../missing-tools.ts'
import { FOR_DOWNLOADS, repository } from '../frame/cache.ts'
import { packedFile } from '../frame/packed.ts'
import type { Suite } from '../frame/suite.ts'
import { installed, succeed } from '../mended/tools.ts'
import { PROGRAMS } from './programs.ts'

const LIMIT = { limitMs: 600_000 }

export interface Way {
  /** The packages of a package manager as NAME@VERSION, and its command. By default, this machine's npm. */
  readonly tool?: readonly [string, string]
  readonly fromGit?: boolean
  /** The tool makes the tarball too. */
  readonly packs?: boolean
  /** A package that the project has before it installs moldau. */
  readonly beside?: string
  readonly env?: Readonly<Record<string, string>>
}

export const NPM_12 = ['npm@12.2.3', 'npm'] as const
export const PNPM_10 = ['pnpm@10.34.11', 'pnpm'] as const
export const PNPM_12 = ['pnpm@12.31.0', 'pnpm'] as const
export const YARN_1 = ['yarn@1.22.22', 'yarn'] as const
export const YARN_4 = ['@yarnpkg/cli-dist@4.19.0', 'yarn'] as const
/** The loader of level takes the system from these variables. It finds no binary, and its build fails at once. */
const WINDOWS_ON_ARM = {
  npm_config_platform: 'win32',
  npm_config_arch: 'arm64',
  npm_config_nodedir: '/missing',
  WITHOUT_BINARIES: 'true'
}

const WAYS: Readonly<Record<string, Way>> = {
  'file, npm with checked engines': { env: { npm_config_engine_strict: 'true' } },
  'file, npm with legacy peers and an old ajv': { beside: 'ajv@6', env: { npm_config_legacy_peer_deps: 'true' } },
  'file, packed and installed by npm 12': { tool: NPM_12, packs: true },
  'file, pnpm 10': { tool: PNPM_10 },
  'file, pnpm 12': { tool: PNPM_12 },
  'file, yarn 1': { tool: YARN_1 },
  'file, yarn 4 with node_modules': { tool: YARN_4, env: { YARN_NODE_LINKER: 'node-modules' } },
  "file, yarn 4 with Plug'n'Play": { tool: YARN_4 },
  'no optional packages': { env: { npm_config_omit: 'optional', WITHOUT_BINARIES: 'true' } },
  'no binary of level and no compiler': { env: WINDOWS_ON_ARM },
  'git, npm': { fromGit: true },
  'git, npm 12': { fromGit: true, tool: NPM_12 },
  'git, pnpm 10': { fromGit: true, tool: PNPM_10 },
  'git, pnpm 12': { fromGit: true, tool: PNPM_12 },
  'git, without a binary of level': { fromGit: true, env: WINDOWS_ON_ARM }
}

/** Each runtime's package for Linux on x64, the program in it, and its arguments. */
const RUNTIMES = {
  Bun: ['@oven/bun-linux-x64@1.5.0', '@oven/bun-linux-x64/bin/bun', 'run'],
  Deno: ['@deno/linux-x64-glibc@2.9.10', '@deno/linux-x64-glibc/deno', 'run', '--allow-all']
} as const

/** Runs a program in the project, and returns the last line of its output. */
type InProject = (command: string, ...args: string[]) => Promise<string>

function newProject(variables: Way['env'] = {}): InProject {
  const cwd = temporaryDirectory(PROGRAMS)
  const env = {
    ...FOR_DOWNLOADS,
    npm_config_audit: 'false',
    npm_config_prefer_offline: 'true',
    npm_config_update_notifier: 'false',
    DENO_NO_UPDATE_CHECK: '1',
    DO_NOT_TRACK: '1',
    ...variables
  }
  return async (command, ...args) => {
    const { code, stdout, stderr } = await run(command, args, { cwd, env, ...LIMIT })
    assert.equal(code, 0, `${command} ${args.join(' ')}\n${stderr.slice(-2500)}\n${stdout.slice(-2500)}`)
    return stdout.trim().split('\n').at(-1) ?? ''
  }
}

export async function programOf(tool: Way['tool']): Promise<string> {
  return tool === undefined ? 'npm' : join(await installed(tool[1], tool[0]), '.bin', tool[1])
}

/** Yarn asks the registry that npm asks. Its cache is new, because it may hold another packed file of this version. */
export async function variablesOf(tool: Way['tool'], scratch: string): Promise<Record<string, string>> {
  if (tool?.[1] === 'npm') return { PATH: dirname(await programOf(tool)) + delimiter + process.env.PATH }
  if (tool !== YARN_1 && tool !== YARN_4) return {}
  const registry = (await succeed(scratch, 'npm', ['config', 'get', 'registry', '--silent'])).trim()
  const cache = join(scratch, 'yarn')
  return tool === YARN_1
    ? { YARN_REGISTRY: registry, YARN_CACHE_FOLDER: cache, YARN_SILENT: '1', YARN_DISABLE_SELF_UPDATE_CHECK: 'true' }
    : { YARN_NPM_REGISTRY_SERVER: registry, YARN_GLOBAL_FOLDER: cache, YARN_ENABLE_TELEMETRY: '0' }
}

async function gitUrl(): Promise<string> {
  const commit = await succeed(repository, 'git', ['rev-parse', 'HEAD'])
  return `git+${pathToFileURL(repository)}#${commit.trim()}`
}

async function installAndUse({ tool, fromGit, packs, beside, env }: Way, scratch: string): Promise<void> {
  const inProject = newProject({ ...(await variablesOf(tool, scratch)), ...env })
  const manager = await programOf(tool)
  const isNpm = tool === undefined || tool[1] === 'npm'
  if (beside !== undefined) await inProject(manager, 'add', beside)
  if (fromGit) {
    const url = await gitUrl()
    await inProject(manager, 'add', isNpm ? '--allow-git=all' : `--allow-build=moldau@${url}`, url)
  } else {
    const file = packs ? `./${await inProject(manager, 'pack', '--silent', repository)}` : await packedFile()
    await inProject(manager, 'add', file)
  }
  const exec = isNpm ? ['exec', '--no', '--'] : []
  assert.ok((await inProject(manager, ...exec, 'moldau', '--version')).includes(VERSION))
  const node = (...args: string[]) =>
    tool === YARN_4 ? inProject(manager, 'node', ...args) : inProject('node', ...args)
  assert.equal(await node('kit.mjs'), 'done')
  assert.equal(await node('commands.mjs', ...(await freePorts(2)).map(String)), 'done')
  assert.equal(await node('jobs.mjs', manager, ...exec), 'done')
}

export const installers: Suite = {
  name: 'installers',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return
    for (const [name, way] of Object.entries(WAYS)) {
      if (way.fromGit && !existsSync(join(repository, '.git')))
        checks.skip(name, missingTool('git', 'this is not a clone'))
      else await checks.check(name, () => installAndUse(way, scratch), LIMIT)
    }
    if (process.platform !== 'linux' || process.arch !== 'x64')
      return checks.skip('Bun and Deno', missingTool('linux-x64'))
    for (const [name, [source, program, ...args]] of Object.entries(RUNTIMES)) {
      const runKit = async (): Promise<void> => {
        const inProject = newProject()
        await inProject('npm', 'add', await packedFile())
        assert.equal(await inProject(join(await installed(name, source), program), ...args, 'kit.mjs'), 'done')
      }
      await checks.check(`the test kit under ${name}`, runKit, LIMIT)
    }
  }
}
