// Finds out which directory names a file system cannot keep apart.
import path from 'node:path'
import { NameRule } from '../../protocol/file-names.ts'
import type { Files } from './files.ts'

/** The bits of NameRule that hold for any of the directories. A directory that cannot be read stores no partition. */
export async function nameRulesOf(files: Files, directories: readonly string[]): Promise<number> {
  let rules = files.reservesDeviceNames ? NameRule.RESERVES_DEVICE_NAMES : 0
  for (const directory of directories) {
    if (await ignoresCase(files, directory).catch(() => false)) rules |= NameRule.IGNORES_CASE
  }
  return rules
}

/** Whether the file system of a directory ignores case, as those of macOS and Windows do by default. Writes nothing:
 *  it looks for an entry under another spelling. False for a directory without a suitable entry. */
export async function ignoresCase(files: Files, directory: string): Promise<boolean> {
  const names = new Set(await files.readdir(directory))
  for (const name of names) {
    const other = name.toUpperCase()
    if (names.has(other) || !/^[ -~]+$/.test(name)) continue
    if (await files.stat(path.join(directory, other))) return true
    // The entry may have been renamed since it was listed.
    if (await files.stat(path.join(directory, name))) return false
  }
  return false
}
