// Finds the settings of the broker that runs in this container. A health check gets only the variables of the
// container, but the broker may also have a file, flags, and variables that its start command has exported.
import { existsSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs'
import type { Sources } from '../../broker/config/sources/sources.ts'
import { argumentsOfStart } from './arguments.ts'

interface Process {
  readonly words: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly directory: string
}

/** Null outside of the image, and if its entry has started no broker. */
export function sourcesOfRunningBroker(): Sources | null {
  const data = process.env.MOLDAU_IMAGE_DATA
  if (process.platform !== 'linux' || (data === undefined && !existsSync('/opt/moldau/entry'))) return null
  for (const id of readdirSync('/proc').filter(each => /^\d+$/.test(each))) {
    const found = brokerAt(`/proc/${id}`)
    const its = found?.env.MOLDAU_IMAGE_DATA
    if (found && its !== undefined && its === (data ?? its))
      return { ...argumentsOfStart(found.words, found.directory), env: found.env }
  }
  return null
}

function brokerAt(path: string): Process | null {
  try {
    const words = readFileSync(`${path}/cmdline`, 'utf8').split('\0').slice(0, -1)
    const at = words.findIndex((word, index) => word === 'start' && /moldau(\.cjs)?$/.test(words[index - 1] ?? ''))
    if (at < 0 || words.includes('--ask-parent')) return null
    const own = readlinkSync('/proc/self/ns/mnt')
    return asOwnerOf(path, () => {
      // Containers can share their list of processes.
      if (readlinkSync(`${path}/ns/mnt`) !== own) return null
      const pairs = readFileSync(`${path}/environ`, 'utf8').split('\0')
      const env = Object.fromEntries(pairs.map(each => each.split(/=(.*)/s, 2)))
      return { words: words.slice(at + 1), env, directory: readlinkSync(`${path}/cwd`) }
    })
  } catch {
    // The process has ended, or belongs to another user.
    return null
  }
}

/** In a container, root may not look into the process of another user, but may act as that user. */
function asOwnerOf<T>(path: string, read: () => T): T {
  const { uid, gid } = statSync(path)
  if (process.geteuid?.() !== 0 || uid === 0) return read()
  const group = process.getegid!()
  process.setegid!(gid)
  process.seteuid!(uid)
  try {
    return read()
  } finally {
    process.seteuid!(0)
    process.setegid!(group)
  }
}
