// What the layout of several brokers needs to know about this machine: its cores, and places for data. It only reads.
import { accessSync, constants, existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join, resolve } from 'node:path'

/** Node 20 does not consider the CPU limit of a container. */
export function usableCores(): number {
  const file = '/sys/fs/cgroup/cpu.max'
  const [quota, period] = existsSync(file) ? readFileSync(file, 'utf8').split(' ') : []
  return Math.min(availableParallelism(), Math.ceil(Number(quota) / Number(period)) || Infinity)
}

/** The directory of a further broker is beside the first broker's. It is inside it if that is a mount point, such as
 *  the volume of a container, or if no directory can be created beside it. An existing directory is always kept. */
export function directoryOf(first: string, nodeId: number): string {
  if (!existsSync(first)) return `${resolve(first)}-${nodeId}`
  const real = realpathSync(first)
  const [beside, inside] = [`${real}-${nodeId}`, join(real, `moldau-broker.${nodeId}`)]
  return [beside, inside].find(existsSync) ?? (hasRoomBeside(real) ? beside : inside)
}

function hasRoomBeside(directory: string): boolean {
  try {
    accessSync(dirname(directory), constants.W_OK)
    return statSync(dirname(directory)).dev === statSync(directory).dev
  } catch {
    return false
  }
}
