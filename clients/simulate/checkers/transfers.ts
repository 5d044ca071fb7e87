// Compares what the instances of a transactional service were told with the committed records and offsets.
import { demand } from '../world/violation.ts'

export interface Transfer {
  readonly number: number
  /** Instances are numbered in the order in which they take over the transactional id. */
  readonly instance: number
  readonly values: readonly string[]
  /** 'unknown' lasts from the call of commit() until that call or a later abort() has resolved. */
  told: 'aborted' | 'unknown' | 'committed'
  /** True if a later instance had begun a transaction when commit() was called. */
  wasFenced: boolean
}

/** `copies` says how often each of the transfer's records is committed. */
export function checkTransfer(
  { number, instance, told, wasFenced }: Transfer,
  copies: readonly number[],
  hasOffset: boolean
): void {
  const name = `transfer ${number} of instance ${instance}`
  const isWhole = copies.every(each => each === (hasOffset ? 1 : 0))
  demand(isWhole, 'atomic', () => `${name} has ${copies} copies of its records, and ${hasOffset ? 'its' : 'no'} offset`)
  const result = hasOffset ? 'committed' : 'aborted'
  demand(told === 'unknown' || told === result, 'atomic', () => `${name} is ${result}, but was reported as ${told}`)
  demand(!(hasOffset && wasFenced), 'fencing', () => `${name} has committed after its successor had begun`)
}
