// Reads the facts about this machine that layout.ts needs: the number of cores, and where data directories can be
// created. It writes nothing.
import { accessSync, constants, existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join, resolve } from 'node:path'

/** Returns the number of cores, capped by the container's CPU limit, which Node 20 itself ignores. */
export function usableCores(): number {
  const file = '/sys/fs/cgroup/cpu.max'
  const [quota, period] = existsSync(file) ? readFileSync(file, 'utf8').split(' ') : []
  return Math.min(availableParallelism(), Math.ceil(Number(quota) / Number(period)) || Infinity)
}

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
