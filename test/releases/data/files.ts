// Finds files in the contents of an archive.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'

/** `pattern` applies to the path within `directory`. The returned paths include `directory`. */
export function filesIn(directory: string, pattern: RegExp): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  return names.filter(name => pattern.test(name)).map(name => join(directory, name))
}
