// Finds the archives and name lists in the folders of the releases.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { PROJECT } from '../harness/directories.ts'
import { RELEASES, type Release } from '../interop/frame/cache.ts'

export interface ReleasedFile {
  /** A version, or `candidate`. */
  readonly release: string
  readonly path: string
}

export const ALL_RELEASES = Object.keys(RELEASES) as Release[]

/** The output of write/main.ts. If it is set, the tests check this directory instead of the releases. */
export const CANDIDATE = process.env.RELEASE_CANDIDATE

export const folderOf = (release: Release): string => join(PROJECT, 'test/releases', release)

/** The file `name` of each release that has it. For the `required` releases it is returned even if it is missing, so that
 *  a lost file fails its test. */
export function releasedFiles(name: string, ...required: Release[]): ReleasedFile[] {
  if (CANDIDATE) return [{ release: 'candidate', path: resolve(CANDIDATE, name) }]
  const files = ALL_RELEASES.map(release => ({ release, path: join(folderOf(release), name) }))
  return files.filter(({ release, path }) => required.includes(release) || existsSync(path))
}
