// Checks that all nodes have the same metadata up to the same offset, whether a node has built its metadata from
// records or from a snapshot. Compares the resulting metadata, not the records.
import { inspect } from 'node:util'
import type { Offset } from '../../../protocol/types.ts'
import { hashOf } from '../world/random.ts'
import { demand } from '../world/violation.ts'

/** The fields of a metadata image that are compared, by name. */
export type ImageParts = Readonly<Record<string, unknown>>

interface Held {
  readonly nodeId: number
  readonly sums: ReadonlyMap<string, number>
}

export class Images {
  readonly #held = new Map<Offset, Held>()

  /** Compares a node's metadata with that of other nodes at the same offset. `parts` is the node's metadata up to
   *  `endOffset`. */
  check(nodeId: number, endOffset: Offset, parts: ImageParts): void {
    const sums = new Map(Object.entries(parts).map(([name, value]) => [name, sumOf(value)]))
    const known = this.#held.get(endOffset)
    if (known === undefined) {
      this.#held.set(endOffset, { nodeId, sums })
      return
    }
    for (const [name, sum] of sums) {
      demand(
        known.sums.get(name) === sum,
        'one-image',
        () =>
          `node ${nodeId} has different ${name} from node ${known.nodeId} up to offset ${endOffset}: ` +
          inspect(parts[name], { depth: null, breakLength: Number.POSITIVE_INFINITY })
      )
    }
  }
}

/** Cached checksums of immutable objects. A metadata change replaces only a few objects. */
const SUMS = new WeakMap<object, number>()

/** Returns a checksum that does not depend on the order in which the entries of maps and objects were added. */
function sumOf(value: unknown): number {
  if (value === null || typeof value !== 'object') return hashOf(String(value), 1)
  const known = SUMS.get(value)
  if (known !== undefined) return known
  let sum = 0
  for (const [key, each] of value instanceof Map || Array.isArray(value) ? value.entries() : Object.entries(value)) {
    sum = (sum + hashOf(`/${key}`, sumOf(each))) | 0
  }
  const isPartitionOrRegistration = 'partitionEpoch' in value || 'incarnationId' in value
  if (isPartitionOrRegistration) SUMS.set(value, sum)
  return sum
}
