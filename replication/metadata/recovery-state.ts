// What the metadata records about the last recovery from a lost majority (controller/recovery.ts). The entries have the
// resource type of store-state.ts, so every release can read them, and they are dropped when a Kafka node joins.
import type { Offset, Uuid } from '../../protocol/types.ts'
import type { MetadataImage } from './image.ts'
import { STORE_RESOURCE, storeEntry } from './store-state.ts'

export const RECOVERY = 'quorum-recovery'
export const RECOVERY_OFFSET = 'offset'
/** The resource with a LoweredMinIsr for each topic id. */
export const LOWERED_MIN_ISR = 'lowered-min-isr'

export interface LoweredMinIsr {
  /** The topic's own setting before the recovery; null if it had none. */
  readonly setting: string | null
  readonly from: number
  readonly to: number
}

/** The offset at which the recovered metadata log begins, or 0. Every log of the former quorum ends below it. */
export function recoveryOffsetOf(image: MetadataImage): Offset {
  return Number(storeEntry(image, RECOVERY, RECOVERY_OFFSET) ?? 0)
}

export function loweredMinIsrsOf(image: MetadataImage): Map<Uuid, LoweredMinIsr> {
  const entries = [...image.configs(STORE_RESOURCE, LOWERED_MIN_ISR)]
  return new Map(entries.map(([topicId, entry]) => [topicId, JSON.parse(entry)]))
}
