// Writes files that contain secrets. Other users can never read these files, not even for a moment, and a reader never
// sees a partly written file.
import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import {
  chownSync,
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { getSystemErrorMap } from 'node:util'
import { MoldauError } from '../../../protocol/failure.ts'

const OWNER_ONLY = 0o600
/** The owner, the system and the administrators, by ids that are the same in every language of Windows. */
const WINDOWS_READERS = ['S-1-3-4', 'S-1-5-18', 'S-1-5-32-544']

/** Fails if the file exists. */
export function createFile(path: string, content: string | Buffer, mode = OWNER_ONLY): void {
  onDisk(path, () => writeNew(path, content, mode))
}

function writeNew(path: string, content: string | Buffer, mode: number): void {
  const file = openSync(path, 'wx', mode)
  try {
    if (process.platform === 'win32' && mode === OWNER_ONLY) restrictOnWindows(path)
    writeFileSync(file, content)
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}

/** Windows ignores the mode. A new file inherits the permissions of its folder, which outside of the user's profile let
 *  every user read. Some file systems have no permissions at all, so a failure is only a warning. */
function restrictOnWindows(path: string): void {
  const icacls = join(process.env.SystemRoot ?? 'C:\\Windows', 'System32', 'icacls.exe')
  const grants = WINDOWS_READERS.flatMap(id => ['/grant:r', `*${id}:F`])
  const { status } = spawnSync(icacls, [resolve(path), '/inheritance:r', ...grants], {
    stdio: 'ignore',
    cwd: dirname(icacls),
    windowsHide: true
  })
  if (status !== 0) process.stderr.write(`moldau: ${path}: icacls has failed, so other users may be able to read it\n`)
}

/** Creates or replaces a file. If the path is a symbolic link, the link is kept and its target is replaced. */
export function replaceFile(path: string, content: string): void {
  onDisk(path, () => {
    const target = existsSync(path) ? realpathSync(path) : path
    const before = statSync(target, { throwIfNoEntry: false })
    const temporary = `${target}.${randomUUID()}`
    try {
      writeNew(temporary, content, OWNER_ONLY)
      // Keeps the file's owner when running as root, so that the broker's account can still read the file after a run
      // with sudo.
      if (before !== undefined && process.getuid?.() === 0) chownSync(temporary, before.uid, before.gid)
      renameSync(temporary, target)
    } finally {
      rmSync(temporary, { force: true })
    }
  })
}

/** Never overwrites an earlier backup. Returns the path of the new backup. */
export function writeBackup(path: string, content: Buffer): string {
  let backup = `${path}.backup`
  for (let number = 2; existsSync(backup); number++) backup = `${path}.backup-${number}`
  createFile(backup, content)
  return backup
}

/** Converts an error of the file system to one line that names the path. */
export function onDisk<T>(path: string, action: () => T): T {
  try {
    return action()
  } catch (error) {
    const reason = getSystemErrorMap().get((error as NodeJS.ErrnoException).errno ?? 0)?.[1]
    if (reason === undefined) throw error
    throw new MoldauError('ERR_STORAGE', `${path}: ${reason}`, { cause: error })
  }
}
