// Computes two things for a fetch with read_committed (KIP-98): the last stable offset, which limits the read, and the
// aborted transactions that overlap the returned records.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { baseOffset, producerId, recordCount } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { AbortedTransaction } from '../segments/aborted-index.ts'
import { positionsIn } from '../segments/scan.ts'
import type { ReadResult } from '../state/read-result.ts'
import type { LogState } from '../state/state.ts'

/** The last stable offset: every transaction with a record below it has its marker in this log. It also waits until the
 *  marker is below the high watermark, except for a marker that a producer snapshot covers: as in Kafka, a snapshot has only
 *  the open transactions. That is safe, because a coordinator stores its decision before it writes a marker, and writes
 *  the same marker again if a later leader lacks it. */
export function lastStableOffset(log: LogState, highWatermark: Offset): Offset {
  const stable = log.producers.stableOffset(highWatermark)
  // `stable` can be below the log start offset if DeleteRecords has removed the first records of an open transaction.
  return Math.min(highWatermark, Math.max(stable, log.logStartOffset))
}

/** The aborted transactions that overlap the offsets from `from` to `upto`, in the order of their markers. Throws
 *  ERR_LOG_CORRUPT if an index is damaged, because aborted records would otherwise count as committed. */
export function abortedBetween({ segments }: LogState, from: Offset, upto: Offset): AbortedTransaction[] {
  const found: AbortedTransaction[] = []
  for (let index = Math.max(0, segments.floorIndex(from)); index < segments.count; index++) {
    const aborted = segments.at(index)?.abortedIndex
    if (!aborted) continue
    if (aborted.isDamaged) throw new MoldauError('ERR_LOG_CORRUPT', `${aborted.path} is corrupt; a restart rebuilds it`)
    if (aborted.collect(from, upto, found)) break
  }
  return found
}

/** The aborted transactions for the response to a fetch at `from`. */
export function abortedIn(log: LogState, from: Offset, read: Readonly<Fetched>): AbortedTransaction[] {
  try {
    return inOrderOfRecords(abortedBetween(log, from, read.endOffset), read.records)
  } catch (error) {
    if (isFailure(error, 'ERR_STORAGE') || isFailure(error, 'ERR_LOG_CORRUPT')) log.options.onReadFailure?.(error)
    throw error
  }
}

export type Fetched = Pick<ReadResult, 'endOffset'> & { records: readonly Buffer[] }

/** Sorts aborted transactions by the position of their first record in the response. The protocol requires no order,
 *  but kafkajs depends on this order: for each record, kafkajs looks only at the front of the list. With any other
 *  order, kafkajs delivers aborted records to the application. */
export function inOrderOfRecords(found: AbortedTransaction[], records: readonly Buffer[]): AbortedTransaction[] {
  if (found.length < 2) return found
  const finder = new AbortFinder(found)
  const ordered = new Set<AbortedTransaction>()
  for (const bytes of records) {
    for (const at of positionsIn(bytes)) {
      const aborted = recordCount(bytes, at) > 0 ? finder.of(bytes, at) : null
      if (aborted !== null) ordered.add(aborted)
    }
  }
  for (const each of found) ordered.add(each)
  return [...ordered]
}

/** Finds the aborted transaction to which a batch belongs. Batches must be passed in the order of their offsets. */
export class AbortFinder {
  /** The remaining transactions of each producer, the latest one first. */
  readonly #byProducer = new Map<number, AbortedTransaction[]>()

  /** `aborted` must be in the order of the markers. */
  constructor(aborted: readonly AbortedTransaction[]) {
    for (const each of aborted.toReversed()) {
      const known = this.#byProducer.get(each.producerId)
      if (known) known.push(each)
      else this.#byProducer.set(each.producerId, [each])
    }
  }

  of(buffer: Buffer, at: number): AbortedTransaction | null {
    const remaining = this.#byProducer.get(producerId(buffer, at))
    if (remaining === undefined) return null
    const offset = baseOffset(buffer, at)
    while ((remaining.at(-1)?.lastOffset ?? offset) < offset) remaining.pop()
    const next = remaining.at(-1)
    return next !== undefined && next.firstOffset <= offset ? next : null
  }
}
