// The limit on open files of this process, and spare descriptors that are released when that limit is reached.
import fs from 'node:fs'

const SPARES = 32
const spares: number[] = []

/** The limit on open files of this process. The limit is known only on Linux, because other systems offer no cheap way
 *  to query it. */
export function openFilesLimit(): number {
  try {
    const [, soft] = /^Max open files +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'latin1')) ?? []
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft)
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

/** Opens spare descriptors until there are SPARES of them, or until the system refuses. */
export function keepSpares(): void {
  try {
    while (spares.length < SPARES) spares.push(fs.openSync('/dev/null', 'r'))
  } catch {
    // This process has no descriptor left. keepSpares is called again when a file is closed.
  }
}

/** Closes one spare descriptor so that another file can be opened. Returns false if no spare is left. */
export function giveSpare(): boolean {
  const spare = spares.pop()
  if (spare === undefined) return false
  fs.closeSync(spare)
  return true
}
