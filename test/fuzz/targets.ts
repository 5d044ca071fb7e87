// All decoders of bytes from the network or the disk, each with valid samples. A decoder may return a value or throw a
// MoldauError. Any other exception is a defect, and so is a hang, or a result much larger than the input. To add
// decoders of another kind, write a file for them and list it in `targets`.

import { isFailure, type MoldauError } from '../../protocol/failure.ts'
import { protocolTargets } from './protocol-targets.ts'
import { recordsTargets } from './records-targets.ts'

export interface Target {
  readonly name: string
  readonly samples: readonly Buffer[]
  decode(bytes: Buffer): unknown
}

/** Returns all targets. They are created when they are needed, because their samples are read from files. */
export function targets(): Target[] {
  return [...protocolTargets(), ...recordsTargets()]
}

/** Runs the target with these bytes. Returns a description of the defect, or an empty string if there is none. */
export function wrongWith(target: Target, bytes: Buffer): string {
  try {
    const outcome = target.decode(bytes)
    const count = weigh(outcome)
    return count > bytes.length ? `${count} elements out of ${bytes.length} bytes` : ''
  } catch (error) {
    return isFailure(error) ? '' : String((error as MoldauError).stack)
  }
}

/** Counts the elements of all arrays in a value. A valid decoder has read at least one byte for each element. */
function weigh(value: unknown): number {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return 0
  let count = Array.isArray(value) ? value.length : 0
  for (const inner of Object.values(value)) count += weigh(inner)
  return count
}
