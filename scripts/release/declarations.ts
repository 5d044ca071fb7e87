// Finds the declaration files that the package's types need. The compiler writes one for every source file.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'

const RELATIVE_IMPORT = /(?<=\b(?:from|import)[ (]["'])(\.{1,2}\/[^"']+)\.([cm]?)[jt]s(?=["'])/g

/** `entries` and all declaration files that they import, directly or not, as absolute paths. */
export function reachableFrom(entries: readonly string[]): Set<string> {
  const reached = new Set(entries.map(each => resolve(each)))
  // The loop also visits the files that it adds.
  for (const file of reached) {
    for (const [, path, format] of readFileSync(file, 'utf8').matchAll(RELATIVE_IMPORT)) {
      const imported = resolve(dirname(file), `${path}.d.${format}ts`)
      // An example in a comment may name any path.
      if (existsSync(imported)) reached.add(imported)
    }
  }
  return reached
}
