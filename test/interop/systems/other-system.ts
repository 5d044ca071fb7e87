// Prepares a copy of the program for another system's Node.js, and counts the checks that it has printed.
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import { PRODUCT_FOLDERS } from '../../harness/directories.ts'
import { cache, FOR_DOWNLOADS, repository } from '../frame/cache.ts'
import type { Checks } from '../frame/suite.ts'

const PREPARATION_MS = 300_000

/** Runs a shell command in a folder of the cache, unless it has succeeded there before. */
export async function prepare(folder: string, command: string, env = FOR_DOWNLOADS): Promise<void> {
  const done = join(folder, 'prepared')
  if (existsSync(done)) return
  mkdirSync(folder, { recursive: true })
  // Wine's services outlive the command, and would keep a pipe open.
  const redirected = `(${command}) </dev/null >preparation.log 2>&1`
  const { code } = await run('sh', ['-c', redirected], { cwd: folder, env, limitMs: PREPARATION_MS })
  if (code !== 0) throw new Error(`${command}: status ${code}\n${readFileSync(join(folder, 'preparation.log'))}`)
  writeFileSync(done, '')
}

/** Installs the dependencies with their native parts for the system that npm's `flags` name, once for each lock file. */
export async function packagesFor(system: string, flags: string): Promise<string> {
  const hash = createHash('sha256').update(readFileSync(join(repository, 'package-lock.json')))
  const folder = join(cache, `${system}-packages-${hash.digest('hex').slice(0, 12)}`)
  mkdirSync(folder, { recursive: true })
  for (const name of ['package.json', 'package-lock.json']) copyFileSync(join(repository, name), join(folder, name))
  await prepare(folder, `npm ci --prefix . ${flags} --omit=dev --ignore-scripts --no-audit --no-fund`)
  // The package has this in its bundles, but the checks also import the sources.
  await cp(join(repository, 'node_modules/msgpackr'), join(folder, 'node_modules/msgpackr'), { recursive: true })
  return join(folder, 'node_modules')
}

/** Node.js looks for packages above the program's files, so these must be beside the other system's packages. */
export async function copyOfProgram(scratch: string, packages: string): Promise<string> {
  const folder = join(scratch, 'moldau')
  const filter = (path: string): boolean => !/\.(map|d\.ts|test\.ts)$/.test(path)
  for (const name of [...PRODUCT_FOLDERS, 'build', 'scripts', 'test', 'package.json'])
    await cp(join(repository, name), join(folder, name), { recursive: true, filter })
  symlinkSync(packages, join(folder, 'node_modules'))
  return folder
}

/** Counts the lines that `Checks` has printed there. */
export function report(output: string, checks: Checks): void {
  for (const [, name = '', ms] of output.matchAll(/^ok +\w+ > (.*) \((\d+) ms\)$/gm)) checks.pass(name, Number(ms))
  for (const [, name = '', why = ''] of output.matchAll(/^not ok +\w+ > (.*)\n((?: .*\n)*)/gm)) checks.fail(name, why)
  if (!/^[1-9]\d* passed, \d+ failed$/m.test(output)) checks.fail('the checks run to their end', output.slice(-4000))
}
