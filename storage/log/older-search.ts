// Searches the log for the batches that a producer sent before its newest batch. The search is the fallback if the file
// that lists these batches is missing (producers/producer-snapshots.ts). The search runs when the producer sends a batch that may be a
// retry of an older batch.
import { isFailure } from '../../protocol/failure.ts'
import { isControl, producerEpoch, producerId } from '../../protocol/records/batch.ts'
import { firstIndexNotBefore } from '../../protocol/search.ts'
import type { Offset } from '../../protocol/types.ts'
import { batchAt, lacksBatches, type ProducerBatch, type ProducerState, prependBatch } from './producers/producers.ts'
import { positionsIn, wholeBytes } from './segments/scan.ts'
import type { Segment } from './segments/segment.ts'
import { bearsOut } from './segments/trusted-position.ts'
import type { LogState } from './state/state.ts'

/** Maximum number of log bytes searched for one producer. The batches that a producer may still retry are close
 *  together in the log, so a longer search is not needed. */
const LOOK_BACK_BYTES = 32 * 1024 * 1024
const SLICE_BYTES = 1024 * 1024

/** After a restart, some of the producer's last five batches may not be in memory. Searches the log backwards for the
 *  missing batches. Runs at most once per producer. */
export function findOlderBatches(log: LogState, state: ProducerState): void {
  const [oldest] = state.batches
  if (oldest === undefined) return
  const before = oldest.lastOffset - oldest.offsetDelta
  try {
    for (const slice of slicesBefore(log, before)) {
      const found = batchesOf(state, slice).filter(batch => batch.lastOffset < before)
      const isEnd = found.some(batch => !prependBatch(state, batch))
      if (isEnd || !lacksBatches(state)) break
    }
  } catch (error) {
    // A read error ends the search. Duplicates are then detected only among the batches found so far.
    if (!isFailure(error)) throw error
  }
  state.mayLackBatches = false
}

/** The producer's batches in a slice of the log, newest first. */
function batchesOf(state: ProducerState, slice: Buffer): ProducerBatch[] {
  const found: ProducerBatch[] = []
  for (const at of positionsIn(slice)) {
    const isOfProducer = producerId(slice, at) === state.producerId && producerEpoch(slice, at) === state.producerEpoch
    if (isOfProducer && !isControl(slice, at)) found.push(batchAt(slice, at))
  }
  return found.reverse()
}

/** Reads the log backwards from `offset` and yields whole batches, in slices. The first slice may also contain batches
 *  at or after `offset`. */
function* slicesBefore({ segments, options }: LogState, offset: Offset): Generator<Buffer, void, undefined> {
  const { files, openFiles } = options
  let left = LOOK_BACK_BYTES
  for (let index = segments.floorIndex(offset - 1); index >= 0; index--) {
    const segment = segments.at(index)!
    let end = endBefore(segment, offset)
    while (end > 0) {
      const entry = entryAt(segment, end - SLICE_BYTES)
      const start = entry?.position ?? 0
      left -= end - start
      if (left < 0) return
      const buffer = Buffer.allocUnsafeSlow(end - start)
      const bytes = buffer.subarray(0, files.readSync(openFiles.use(segment.file), buffer, start))
      if (entry !== null && !bearsOut(bytes, segment, entry)) return
      yield bytes.subarray(0, wholeBytes(bytes))
      end = start
    }
  }
}

/** Returns the file position from which to read backwards. The bytes before that position contain all batches below
 *  `offset`, plus at most one index interval of later batches. */
function endBefore({ offsetIndex, writtenBytes }: Segment, offset: Offset): number {
  const next = (offsetIndex.entryBefore(offset)?.index ?? -1) + 1
  return next < offsetIndex.count ? Math.min(offsetIndex.entry(next).position, writtenBytes) : writtenBytes
}

/** The last entry of the index whose position is not above `position`; null if there is none. */
function entryAt({ offsetIndex }: Segment, position: number) {
  const index = firstIndexNotBefore(offsetIndex.count, each => offsetIndex.entry(each).position <= position) - 1
  return index < 0 ? null : { index, ...offsetIndex.entry(index) }
}
