// Allows only one `moldau dev` at a time in a directory. A second instance would write different ports into the
// properties files of the running nodes. The lock is released when the process that holds it ends.
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { openLevelStore } from '../../../storage/catalog/directory/snapshot-cache.ts'

const LOCK_FILE = '.lock'
/** LevelDB provides the lock, and needs a directory for it. */
const LOCK_DIRECTORY = '.moldau-dev'

export interface HeldDirectory {
  release(): Promise<void>
}

/** Creates the directory if necessary, and locks it. Throws ERR_LOCKED while another process holds the lock, and
 *  ERR_STORAGE if the directory cannot be written. */
export async function holdDirectory(path: string): Promise<HeldDirectory> {
  const directory = resolve(path)
  const home = join(directory, LOCK_DIRECTORY)
  try {
    mkdirSync(home, { recursive: true })
    const store = await openLevelStore(home, join(directory, LOCK_FILE))
    return { release: () => store.close() }
  } catch (error) {
    if (isFailure(error, 'ERR_LOCKED')) {
      const what = `directory ${directory}: a cluster is running in it already; stop it, or use another --data directory`
      throw new MoldauError('ERR_LOCKED', what, { cause: error })
    }
    throw new MoldauError('ERR_STORAGE', `directory ${directory}: ${(error as Error).message}`, { cause: error })
  }
}
