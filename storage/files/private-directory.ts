// The permissions of a new data directory. They guard everything inside it, which has the default permissions, so one
// chmod gives a backup program access, also to later partitions.
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { dirname } from 'node:path'

const SET_GROUP_ID = 0o2000

/** Only the owner has access. A parent with the setgid bit, as Kubernetes sets it for `fsGroup`, is shared with its
 *  group on purpose, so the umask decides for that group. */
export function privateMode(directory: string): number {
  const parentMode = statSync(dirname(directory), { throwIfNoEntry: false })?.mode ?? 0
  return (parentMode & SET_GROUP_ID) === 0 ? 0o700 : 0o770
}

/** Returns whether the directory is new. Missing parents get the default permissions. */
export function makePrivateDirectory(directory: string): boolean {
  // Windows refuses to create the root of a drive, even recursively.
  if (!existsSync(dirname(directory))) mkdirSync(dirname(directory), { recursive: true })
  return mkdirSync(directory, { recursive: true, mode: privateMode(directory) }) !== undefined
}
