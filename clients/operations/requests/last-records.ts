// Finds the last N records of partitions. Transaction markers, aborted records and the gaps of compaction have offsets
// too, so the records are read and counted.
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import type { Bounds, OpenTransactions, Place } from '../ranges.ts'
import { type ReadOptions, readSpans } from './reader.ts'
import type { Remote } from './remote.ts'
import { type Isolation, keyOf } from './topics.ts'

/** A larger count stands for offsets, because reading its records would delay a seek or the first result. */
const MOST_COUNTED = 10_000
const STORAGE_WAIT_MS = 5000

/** Returns the place for each partition, as a number of offsets if it is counted from the end. Unless the range stops
 *  before an open transaction, each offset that the transaction hides counts as a record. */
export async function countedInRecords(
  remote: Remote,
  place: Place,
  bounds: readonly Bounds[],
  stableEnds: readonly Offset[],
  options: { readonly isolation?: Isolation | undefined; readonly openTransactions?: OpenTransactions | undefined }
): Promise<(partition: TopicPartition) => Place> {
  if (place.kind !== 'last') return () => place
  const { isolation = 'read_committed', openTransactions } = options
  const searches = new Map(
    bounds.map((each, index) => {
      const stableEnd = Math.min(each.end, stableEnds[index]!)
      const byOffsets = (openTransactions === 'stop' ? stableEnd : each.end) - place.count
      const to = place.count > MOST_COUNTED ? byOffsets : Math.max(stableEnd, byOffsets)
      return [keyOf(each), { ...each, to, left: to - byOffsets }]
    })
  )
  await searchBack(remote, [...searches.values()], place.count, { isolation, storageWaitMs: STORAGE_WAIT_MS })
  return partition => {
    const { end, to } = searches.get(keyOf(partition))!
    return { kind: 'last', count: end - to }
  }
}

/** Moves each `to` back by `left` records, or to the start. Each round reads twice as many offsets as the last. */
async function searchBack(
  remote: Remote,
  searches: readonly (Bounds & { to: Offset; left: number })[],
  width: number,
  options: ReadOptions
): Promise<void> {
  const open = searches.filter(each => each.left > 0 && each.to > each.start)
  if (open.length === 0) return
  const spans = open.map(each => ({ ...each, from: Math.max(each.start, each.to - width) }))
  const found = new Map<string, Offset[]>()
  for await (const read of readSpans(remote, spans, options)) {
    const offsets = (found.get(keyOf(read)) ?? []).concat(read.records.map(each => each.offset))
    found.set(keyOf(read), offsets.slice(-MOST_COUNTED))
  }
  for (const [index, search] of open.entries()) {
    const offsets = found.get(keyOf(search)) ?? []
    search.to = offsets.at(-search.left) ?? spans[index]!.from
    search.left -= offsets.length
  }
  await searchBack(remote, open, 2 * width, options)
}
