// The directories of the build, and how it reads and writes them.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

export const ROOT = resolve(import.meta.dirname, '../..')
export const BUILD = join(ROOT, 'build')
export const BIN = join(BUILD, 'bin')

/** The absolute paths of all files below a directory, sorted. */
export function filesUnder(directory: string): string[] {
  if (!existsSync(directory)) return []
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter(each => each.isFile())
    .map(each => join(each.parentPath, each.name))
    .sort()
}

export function hasText(path: string, text: string): boolean {
  return existsSync(path) && readFileSync(path, 'utf8') === text
}

/** Two builds at the same time make the same files. The later one leaves them alone, because a program may be reading them. */
export function writeIfChanged(path: string, text: string): void {
  if (hasText(path, text)) return
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
