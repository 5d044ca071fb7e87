// The permissions of data. Nothing that a broker writes is open to other accounts. The top directory decides about the
// group, so one chmod gives a backup program access, also to later partitions.
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { chmod, lchown, lstat, readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'

/** The umask applies too. */
export const FILE_MODE = 0o660
export const DIRECTORY_MODE = 0o770

const SET_GROUP_ID = 0o2000
const STICKY = 0o1000
const OF_GROUP = 0o070
const OF_OTHERS = 0o007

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

export async function isOpenToOthers(directory: string): Promise<boolean> {
  if (process.platform === 'win32') return false
  const found = await stat(directory).catch(() => null)
  return found !== null && (found.mode & OF_OTHERS) !== 0
}

/**
 * Makes an existing directory private if `top`, which is that directory or its parent, is open to everyone, as mkdir
 * leaves it. With any other mode, someone has chosen who has access. Never fails, because the directory may belong to
 * another account, or its file system may have no modes.
 */
export async function closeToOthers(directory: string, top = directory): Promise<void> {
  if (process.platform === 'win32') return
  try {
    const ofTop = (await stat(top)).mode
    if ((ofTop & OF_OTHERS) === 0) return
    const { mode } = await stat(directory)
    const removed = (ofTop & SET_GROUP_ID) === 0 ? OF_GROUP | OF_OTHERS : OF_OTHERS
    // A sticky directory, such as /tmp, is meant for all accounts.
    if ((mode & removed) !== 0 && (mode & STICKY) === 0) await chmod(directory, mode & 0o7777 & ~removed)
  } catch {
    // New files are closed to others anyway.
  }
}

/** Gives root's files to the owner of their directory. After a command under sudo, the broker's account could not
 *  read them. Follows no symbolic link, and leaves files that are also linked elsewhere. */
export async function returnToOwner(directory: string): Promise<void> {
  if (process.getuid?.() !== 0 || !existsSync(directory)) return
  const { uid, gid } = await stat(directory)
  if (uid === 0) return
  for (const name of await readdir(directory)) {
    const path = join(directory, name)
    const entry = await lstat(path)
    if (entry.uid === 0 && (entry.isDirectory() || entry.nlink === 1)) await lchown(path, uid, gid)
    if (entry.isDirectory()) await returnToOwner(path)
  }
}
