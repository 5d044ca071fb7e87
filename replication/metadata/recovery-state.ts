// What the metadata records about the last recovery from a lost majority (controller/recovery.ts). The entries have the
// resource type of store-state.ts, so every release can read them, and they are dropped when a Kafka node joins.
import type { Offset, Uuid } from '../../protocol/types.ts'
import { STORE_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'

export const RECOVERY = 'quorum-recovery'
export const RECOVERY_OFFSET = 'offset'
export const LOWERED_MIN_ISR = 'lowered-min-isr'

export interface LoweredMinIsr {
  /** The topic's own setting before the recovery; null if it had none. */
  readonly setting: string | null
  readonly from: number
  readonly to: number
}

export const recoveryOffsetEntry = STORE_STATE.entry<Offset>(RECOVERY, RECOVERY_OFFSET)
/** By topic id. */
export const loweredMinIsrTable = STORE_STATE.table<LoweredMinIsr>(LOWERED_MIN_ISR)

/** The offset at which the recovered metadata log begins, or 0. Every log of the former quorum ends below it. */
export function recoveryOffsetOf(image: MetadataImage): Offset {
  return recoveryOffsetEntry.read(image) ?? 0
}

export function loweredMinIsrsOf(image: MetadataImage): Map<Uuid, LoweredMinIsr> {
  return loweredMinIsrTable.read(image)
}
