// Runs programs for the suites of this folder, and installs those that only the full run needs.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import { cache, FOR_DOWNLOADS } from '../frame/cache.ts'

export const INSTALL = ['install', '--prefix=.', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline']

/** Returns all that the program has printed. */
export async function succeed(cwd: string, command: string, args: string[], input = ''): Promise<string> {
  const env = command === 'npm' ? FOR_DOWNLOADS : {}
  const { code, stdout, stderr } = await run(command, args, { cwd, input, env, limitMs: 300_000 })
  assert.equal(code, 0, `${args.join(' ')}\n${stderr}\n${stdout}`)
  return stdout + stderr
}

/** Returns the node_modules in the cache that has these packages. */
export async function installed(name: string, packages: string): Promise<string> {
  const folder = join(cache, `${name}-${createHash('sha256').update(packages).digest('hex').slice(0, 12)}`)
  mkdirSync(folder, { recursive: true })
  if (!existsSync(join(folder, 'node_modules/.package-lock.json')))
    await succeed(folder, 'npm', [...INSTALL, ...packages.split(' ')])
  return join(folder, 'node_modules')
}
