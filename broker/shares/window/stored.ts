// Converts between a window and the state that the share coordinator stores.
import type { Offset } from '../../../protocol/types.ts'
import type { StateBatch, StateWrite } from '../state/persister.ts'
import { type Changing, type Rules, type Status, StoredState } from './status.ts'
import { type Range, Window } from './window.ts'

const INT32_MAX = 2 ** 31 - 1

/** Consecutive records that have reached the delivery limit. */
export interface Exhausted {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
}

export type Changes = Pick<StateWrite, 'startOffset' | 'deliveryCompleteCount' | 'stateBatches'>

/** Builds a window from the stored state. Offsets that are in no stored batch count as never delivered. */
export function restore(startOffset: Offset, batches: readonly StateBatch[], rules: Rules): Window {
  const window = new Window(startOffset)
  for (const batch of batches) {
    const first = Math.max(batch.firstOffset, window.endOffset)
    const isUndelivered = batch.deliveryState === StoredState.AVAILABLE && batch.deliveryCount <= 0
    if (first <= batch.lastOffset && !isUndelivered) window.set(first, batch.lastOffset, statusOf(batch, rules))
    window.highestDeliveryCount = Math.max(window.highestDeliveryCount, batch.deliveryCount)
  }
  return window
}

function statusOf(batch: StateBatch, rules: Rules): Status | null {
  const { deliveryState, deliveryCount, notBeforeMs = 0 } = batch
  if (deliveryState === StoredState.ACKNOWLEDGED || deliveryState === StoredState.ARCHIVED) return null
  if (deliveryState === StoredState.ARCHIVING) {
    // The cause is not stored, so it is inferred from the delivery count.
    return { kind: 'archiving', deliveryCount, cause: deliveryCount >= rules.deliveryLimit ? 'exhausted' : 'rejected' }
  }
  const deliverySize = batch.lastOffset - batch.firstOffset + 1
  if (notBeforeMs > 0) return { kind: 'delayed', deliveryCount, deliverySize, notBeforeMs, bytes: 0 }
  return { kind: 'waiting', deliveryCount, deliverySize }
}

/** Returns all changes that are not stored yet. `endWrite` must be called before the next call. */
export function beginWrite(window: Window, rules: Rules): Changes {
  const startOffset = window.summary.firstActive
  // An extended window (see `isExtended`) can contain any number of finished records. To keep the stored state small,
  // all finished records between two unfinished records are written as one batch. That batch has the highest delivery
  // count and state, so that it overrides the batches stored earlier for these offsets.
  const joinsFinished = window.isExtended(rules)
  const joined = { deliveryState: StoredState.ARCHIVED, deliveryCount: window.highestDeliveryCount }
  const stateBatches: StateBatch[] = []
  let finished = 0
  let finishedFrom = startOffset
  let hasNewlyFinished = false
  for (const range of window.ranges) {
    const { first, last, status } = range
    if (status.kind === 'changing') status.isSent = true
    if (first < startOffset) continue
    if (status.kind === 'changing' && status.to === null) {
      if (joinsFinished) hasNewlyFinished = true
      else stateBatches.push(batchOf(range, status))
      continue
    }
    if (hasNewlyFinished) stateBatches.push({ firstOffset: finishedFrom, lastOffset: first - 1, ...joined })
    if (status.kind === 'changing') stateBatches.push(batchOf(range, status))
    hasNewlyFinished = false
    finished += first - finishedFrom
    finishedFrom = last + 1
  }
  return { startOffset, deliveryCompleteCount: Math.min(finished, INT32_MAX), stateBatches }
}

function batchOf({ first, last }: Range, status: Changing): StateBatch {
  const { to, deliveryCount } = status
  const notBeforeMs = to?.kind === 'delayed' ? to.notBeforeMs : 0
  return { firstOffset: first, lastOffset: last, deliveryState: storedStateOf(status), deliveryCount, notBeforeMs }
}

function storedStateOf({ to, events }: Changing): number {
  if (to === null) return events.includes('accepted') ? StoredState.ACKNOWLEDGED : StoredState.ARCHIVED
  return to.kind === 'archiving' ? StoredState.ARCHIVING : StoredState.AVAILABLE
}

/**
 * Applies the changes of the write. If the write has failed, acknowledgements are undone, because the members that sent
 * them get an error. All other changes apply even after a failure: if they are not stored, the next leader just repeats
 * a delivery or a dead letter. Returns the records that have reached the delivery limit with this write.
 */
export function endWrite(window: Window, isStored: boolean): Exhausted[] {
  const exhausted: Exhausted[] = []
  window.update(({ first, last, status }) => {
    if (status.kind !== 'changing' || !status.isSent) return status
    if (!isStored && status.from.kind === 'acquired' && !status.events.includes('expired')) return status.from
    for (const event of status.events) window.totals[event] += last - first + 1
    if (status.events.includes('exhausted')) exhausted.push({ firstOffset: first, lastOffset: last })
    return status.to
  })
  return exhausted
}
