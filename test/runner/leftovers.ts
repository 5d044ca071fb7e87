// Removes the directory of a test process that has ended. The nodes of a local cluster lead process groups of their own,
// so after a crash or Ctrl-C they still write to it, until they notice that their parent is gone.
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { sep } from 'node:path'
import { isLinux } from '../systems.ts'

const TRIES = 50
const PAUSE_MS = 100

/** Blocks, because it also runs at the exit. Never throws, so that the results of the run are still printed. */
export function removeWithUsers(directory: string): void {
  let failure = 'a process still uses it'
  for (let tries = 0; tries < TRIES; tries++) {
    try {
      const users = usersOf(directory)
      for (const pid of users) process.kill(pid, 'SIGKILL')
      if (users.length === 0) {
        rmSync(directory, { recursive: true, force: true })
        return
      }
    } catch (error) {
      failure = (error as Error).message
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSE_MS)
  }
  console.error(`${directory} could not be removed: ${failure}`)
}

/** The processes that were started with a path in a test's directory, whose name is random. */
function usersOf(directory: string): number[] {
  if (!isLinux) return []
  const isUser = (pid: string): boolean => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(`${directory}${sep}t${sep}test-`)
    } catch {
      return false // The process has ended.
    }
  }
  return readdirSync('/proc')
    .filter(name => /^\d+$/.test(name) && isUser(name))
    .map(Number)
}
