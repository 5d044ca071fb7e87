// The file that `npm pack` makes of this clone. Packing takes 15 s of processor time, so the suites share one file.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import { repository } from './cache.ts'

let packed: Promise<string> | undefined

/** Returns the path of the file. The first call makes it in `folder`, which must exist until the run ends. */
export function packedFile(folder: string): Promise<string> {
  packed ??= run('npm', ['pack', '--silent', repository], { cwd: folder, limitMs: 600_000 }).then(outcome => {
    assert.equal(outcome.code, 0, `npm pack\n${outcome.stdout}${outcome.stderr}`)
    return join(folder, outcome.stdout.trim().split('\n').at(-1) ?? '')
  })
  return packed
}
