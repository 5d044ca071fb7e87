// The document that shows until when a cluster ran, and which cut was its newest.
import type { TimestampMs } from '../../../../protocol/types.ts'
import type { CutName } from './cuts.ts'

export const ALIVE = 'alive'

/** Written in every round. The cluster's document was current at its time. */
export interface SignOfLife {
  readonly intervalMs: number
  /** The newest cut, if its broker has taken one. */
  readonly cut?: CurrentCut
}

export interface CurrentCut {
  readonly name: CutName
  /** The cluster still had this state then. */
  readonly currentMs: TimestampMs
}
