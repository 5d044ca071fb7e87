// Finds out where the data directories of layout.ts can be created. It writes nothing.
import { accessSync, constants, existsSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/** Returns the directory of an additional broker. Normally this is a sibling of `first`, the first broker's directory.
 *  It is a subdirectory of `first` if `first` is a mount point, such as a container volume, or if no sibling can be
 *  created. An existing directory is reused. If both exist, the subdirectory is used, because the sibling may be from a
 *  start at which `first` was not mounted. */
export function directoryOf(first: string, nodeId: number): string {
  if (!existsSync(first)) return `${resolve(first)}-${nodeId}`
  const real = realpathSync(first)
  const beside = `${real}-${nodeId}`
  const inside = join(real, `moldau-broker.${nodeId}`)
  return [inside, beside].find(existsSync) ?? (hasRoomBeside(real) ? beside : inside)
}

function hasRoomBeside(directory: string): boolean {
  try {
    accessSync(dirname(directory), constants.W_OK)
    return statSync(dirname(directory)).dev === statSync(directory).dev
  } catch {
    return false
  }
}
