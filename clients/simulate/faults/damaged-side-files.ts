// Damages files beside the segments of a node that is down, so that each log is affected by at most one. The broker must
// notice the damage or do without the file.
import { posix } from 'node:path'
import type { SimNode } from '../world/node.ts'
import type { Dice } from '../world/random.ts'

/** The groups of files, of which one fault damages one. */
const GROUPS = [
  /\.txnindex$/,
  /\.(index|timeindex|snapshot)$|\/moldau-checksums$/,
  /\/leader-epoch-checkpoint$/,
  /log-start(-offset)?-checkpoint$/,
  /(recovery-point-offset|replication-offset|cleaner-offset|synced-end|first-segment)-checkpoint$/
]
const FILE_BYTES_MAX = 1024 * 1024

/** Notes the files as they are. The returned function does the damage. */
export function prepareSideFileDamage(node: SimNode, choice: number, dice: Dice): () => void {
  const group = GROUPS[choice % GROUPS.length]!
  const earlier = contentsOf(node, file => group.test(file))
  return () => {
    // An operating system writes these within seconds. The simulated disk would lose them at any later power failure.
    for (const [file, bytes] of contentsOf(node, name => name.endsWith('/moldau-checksums')))
      node.disk.replace(file, bytes)
    const contents = contentsOf(node, file => group.test(file))
    const files = [...contents.keys()]
    for (const directory of new Set(files.map(file => posix.dirname(file)))) {
      const file = dice.pick(files.filter(name => posix.dirname(name) === directory))
      node.disk.replace(file, damaged(contents.get(file)!, earlier.get(file) ?? null, dice))
    }
  }
}

function contentsOf({ disk }: SimNode, isWanted: (file: string) => boolean): Map<string, Buffer> {
  const buffer = Buffer.allocUnsafe(FILE_BYTES_MAX)
  const files = disk.filesUnder('/').filter(isWanted)
  return new Map(files.map(file => [file, Buffer.from(buffer.subarray(0, disk.readAt(file, buffer, 0)))]))
}

function damaged(bytes: Buffer, stale: Buffer | null, dice: Dice): Buffer | null {
  if (bytes.length === 0) return null
  const position = dice.below(bytes.length)
  const flipped = Buffer.from(bytes)
  // The low bits turn one digit into another.
  flipped[position] = bytes[position]! ^ (1 << dice.below(3))
  return dice.pick([null, Buffer.alloc(0), bytes.subarray(0, position), stale, flipped, flipped])
}
