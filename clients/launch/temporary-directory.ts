// Removes the temporary directory of brokers that have ended.
import { rmSync } from 'node:fs'

/** Windows keeps a deleted file in its directory until the last handle is closed, and a virus scanner may hold one for
 *  a moment. The directory cannot be removed until then, hence the retries. */
export function removeTemporaryDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
}
