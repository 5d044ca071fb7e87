// The packed package in a project of its own, under the real jest, ts-jest, vitest, AVA and TypeScript, with fake timers.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import { notBuilt } from '../../missing-tools.ts'
import { repository, TEST_RUNNERS, testRunners, tscOf } from '../frame/cache.ts'
import { packedFile } from '../frame/packed.ts'
import type { Suite } from '../frame/suite.ts'
import { PROJECT } from './project.ts'

const LIMIT = { limitMs: 240_000 }
const JEST = 'node_modules/jest/bin/jest.js'
const VITEST = ['node_modules/vitest/vitest.mjs', 'run', 'vitest.test.mjs']
const ONE_BROKER = ['-t', 'a broker']

async function succeed(
  cwd: string,
  command: string,
  args: string[],
  env: Record<string, string> = {}
): Promise<string> {
  const { code, stdout, stderr } = await run(command, args, { cwd, env: { NO_COLOR: '1', ...env }, ...LIMIT })
  assert.equal(code, 0, `${args.join(' ')}\n${stderr}\n${stdout}`)
  return stdout + stderr
}

/** Unpacks the package, and links its dependencies and the tools, so that nothing is downloaded. */
async function makeProject(folder: string): Promise<void> {
  const modules = join(folder, 'node_modules')
  mkdirSync(join(modules, 'moldau'), { recursive: true })
  const { dependencies, optionalDependencies } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'))
  await succeed(folder, 'tar', ['-xzf', await packedFile(), '--strip-components=1', '-C', 'node_modules/moldau'])
  const link = (from: string, name: string): void => {
    mkdirSync(dirname(join(modules, name)), { recursive: true })
    symlinkSync(join(from, 'node_modules', name), join(modules, name))
  }
  for (const name of Object.keys({ ...dependencies, ...optionalDependencies })) link(repository, name)
  for (const name of Object.keys(TEST_RUNNERS)) link(testRunners, name)
  for (const [name, text] of Object.entries(PROJECT)) writeFileSync(join(folder, name), text)
}

export const testKit: Suite = {
  name: 'test-kit',
  settings: {},
  async run({ scratch }, checks) {
    if (!existsSync(join(testRunners, JEST))) return checks.skip('all', notBuilt('test-runners'))
    await makeProject(scratch)
    const node = (args: string[], env?: Record<string, string>) => succeed(scratch, process.execPath, args, env)
    // Without --forceExit, jest ends only if the kit has left nothing running.
    const jest = [JEST, '--runInBand', '--no-watchman', `--cacheDirectory=${join(scratch, 'jest-cache')}`]
    const passes = (name: string, args: string[], env?: Record<string, string>): Promise<boolean> =>
      checks.check(name, async () => assert.match(await node(args, env), /Tests:? .*\d passed/), LIMIT)
    for (const [FAKE, only] of [
      ['before the import', []],
      ['after the start', ONE_BROKER]
    ] as const) {
      await passes(`jest in CommonJS, fake timers ${FAKE}`, [...jest, 'common.test.js', ...only], { FAKE })
      await passes(`vitest, fake timers ${FAKE}`, [...VITEST, ...only], { FAKE })
    }
    for (const pool of ['threads', 'vmThreads'])
      await passes(`vitest with the pool ${pool}`, [...VITEST, `--pool=${pool}`], { FAKE: 'after the start' })
    const ava = ['node_modules/ava/entrypoints/cli.js', '--timeout=100s']
    await checks.check('AVA, in its threads', async () => assert.match(await node(ava), /2 tests passed/), LIMIT)
    const asModules = [
      '--experimental-vm-modules',
      ...jest,
      '--transform={}',
      '--testMatch=**/module.test.mjs',
      ...ONE_BROKER
    ]
    await passes('jest with ES modules', asModules, { FAKE: 'before the import' })
    await passes('ts-jest', [...jest, '--preset=ts-jest', 'typed.test.ts'])
    for (const [major, module] of [
      [5, 'commonjs'],
      [7, 'commonjs'],
      [7, 'node16']
    ] as const) {
      const compileAndRun = async (): Promise<void> => {
        const outDir = `${module}-${major}`
        await node([tscOf(major), '-p', `tsconfig.${module}.json`, '--outDir', outDir])
        assert.equal(await node([`${outDir}/main.js`]), 'one,two\n')
      }
      await checks.check(`TypeScript ${major} with module: ${module}`, compileAndRun, LIMIT)
    }
  }
}
