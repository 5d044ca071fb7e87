// The file that `npm pack` makes of this clone. Packing takes 15 s of processor time, so the suites share one file.

import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Outcome, run } from '../../../scripts/kafka/process.ts'
import { eventually } from '../../harness/waiting.ts'
import { repository } from './cache.ts'

const LIMIT_MS = 600_000

/** Returns the path of the file. The first suite of a run that asks makes it. */
export async function packedFile(): Promise<string> {
  const cwd = join(process.env.MOLDAU_INTEROP_FOLDER!, 'packed')
  const result = join(cwd, 'outcome.json')
  if (isFirstToMake(cwd)) {
    const outcome = await run('npm', ['pack', '--silent', repository], { cwd, limitMs: LIMIT_MS })
    writeFileSync(`${result}.new`, JSON.stringify(outcome))
    renameSync(`${result}.new`, result)
  }
  await eventually(() => existsSync(result), Boolean, { what: 'npm pack', limitMs: LIMIT_MS })
  const { code, stdout, stderr } = JSON.parse(readFileSync(result, 'utf8')) as Outcome
  assert.equal(code, 0, `npm pack\n${stdout}${stderr}`)
  return join(cwd, stdout.trim().split('\n').at(-1) ?? '')
}

/** Only one process can create the folder. */
function isFirstToMake(folder: string): boolean {
  try {
    mkdirSync(folder)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    return false
  }
}
