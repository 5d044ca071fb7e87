// Node.js keeps the stripped and compiled form of each module here, so that only the first process pays for it.
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { PROJECT } from '../harness/directories.ts'

const DIRECTORY = join(PROJECT, '.work', 'compile-cache')
/** Node.js removes nothing, and each copy of the sources with a planted bug adds its own files. */
const MOST_FILES = 40_000

/** V8 measures coverage less precisely in code from a cache. */
export const COMPILE_CACHE = process.env.NODE_V8_COVERAGE ? undefined : DIRECTORY

export function emptyCompileCacheIfLarge(): void {
  if (existsSync(DIRECTORY) && readdirSync(DIRECTORY, { recursive: true }).length > MOST_FILES)
    rmSync(DIRECTORY, { recursive: true, force: true, maxRetries: 5 })
}
