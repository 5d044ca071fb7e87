// Writes files that contain secrets. Other users can never read these files, not even for a moment, and a reader never
// sees a partly written file.
import { randomUUID } from 'node:crypto'
import { chownSync, existsSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { getSystemErrorMap } from 'node:util'
import { MoldauError } from '../../protocol/failure.ts'

const OWNER_ONLY = 0o600

/** Fails if the file exists. */
export function createFile(path: string, content: string | Buffer, mode = OWNER_ONLY): void {
  onDisk(path, () => writeFileSync(path, content, { flag: 'wx', mode, flush: true }))
}

/** Creates or replaces a file. If the path is a symbolic link, the link is kept and its target is replaced. */
export function replaceFile(path: string, content: string | Buffer): void {
  onDisk(path, () => {
    const target = existsSync(path) ? realpathSync(path) : path
    const before = statSync(target, { throwIfNoEntry: false })
    const temporary = `${target}.${randomUUID()}`
    try {
      writeFileSync(temporary, content, { flag: 'wx', mode: OWNER_ONLY, flush: true })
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
