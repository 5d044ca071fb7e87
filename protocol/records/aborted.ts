// Recognizes a batch of an aborted transaction in the response to a fetch of one batch.
import type { Offset } from '../types.ts'
import { baseOffset, isTransactional, producerId } from './batch.ts'

export interface AbortedStart {
  readonly producerId: number
  readonly firstOffset: Offset
}

/** `aborted` must not list a transaction whose marker precedes the batch. */
export function isAborted(buffer: Buffer, at: number, aborted: readonly AbortedStart[]): boolean {
  if (!isTransactional(buffer, at)) return false
  return aborted.some(each => each.producerId === producerId(buffer, at) && each.firstOffset <= baseOffset(buffer, at))
}
