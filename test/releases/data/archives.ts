// Declares tests that run on an extracted copy of an archive.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { type Test, test } from 'tap'
import { temporaryDirectory } from '../../harness/directories.ts'
import type { ReleasedFile } from '../released-files.ts'
import { needsTool } from '../tools.ts'

type Check = (t: Test, directory: string, archive: ReleasedFile) => Promise<void>

const NEEDS_TAR = needsTool('tar')

export function testEach(archives: readonly ReleasedFile[], name: string, check: Check): void {
  for (const archive of archives) {
    test(`${archive.release}/${basename(archive.path)}: ${name}`, { ...NEEDS_TAR }, async t => {
      const directory = temporaryDirectory()
      extract(archive.path, directory)
      await check(t, directory, archive)
    })
  }
}

/** No path is passed as an argument, because GNU tar interprets a Windows drive letter as a host name. */
export function extract(archive: string, directory: string): void {
  execFileSync('tar', ['-xzf', '-', '--no-same-owner'], { cwd: directory, input: readFileSync(archive) })
}

/** Reads the expected values that were stored in the archive beside the data. */
export function factsIn<T>(directory: string, file = 'facts.json'): T {
  return JSON.parse(readFileSync(join(directory, file), 'utf8'))
}
