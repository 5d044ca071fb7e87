// Computes the last stable offset of a partition from its committed batches, and compares the result with the leader's
// last stable offset.
import type { LeaderEpoch, Offset } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'
import { type Row, shown } from './rows.ts'

interface Leader {
  readonly name: string
  readonly epoch: LeaderEpoch
  /** Its log, including the batches that are not committed. */
  readonly rows: readonly Row[]
}

function hasInheritedMarker({ epoch, rows }: Leader, { base, producerId }: Row): boolean {
  return rows.some(each => each.isControl && each.producerId === producerId && each.base > base && each.epoch < epoch)
}

export class StableOffset {
  /** For each transaction that has no committed marker yet, its first batch. The key is the producer id. */
  readonly open = new Map<number, Row>()
  readonly #name: string
  /** The first offset and the marker offset of each ended transaction, in the order of the markers. */
  readonly #ended: { readonly first: Offset; readonly marker: Offset }[] = []
  readonly #epochs = new Map<number, number>()

  constructor(name: string) {
    this.#name = name
  }

  /** Called with each committed batch of a transaction. */
  add(row: Row): void {
    const { producerId, producerEpoch } = row
    const newest = this.#epochs.get(producerId) ?? 0
    demand(
      producerEpoch >= newest,
      'fencing',
      () => `${this.#name}: ${shown(row)} has producer epoch ${producerEpoch}, an earlier batch has ${newest}`
    )
    this.#epochs.set(producerId, producerEpoch)
    const first = this.open.get(producerId)
    if (!row.isControl) this.open.set(producerId, first ?? row)
    else if (first !== undefined) {
      this.open.delete(producerId)
      this.#ended.push({ first: first.base, marker: row.base })
    }
  }

  /** Checks a leader's last stable offset. A transaction counts as ended only if its marker is below the leader's high
   *  watermark, because the high watermark of a new or former leader may be stale. The offset may also pass a marker that the
   *  leader has from an earlier epoch: see `lastStableOffset` in storage/log/read/committed-read.ts. */
  check(leader: Leader, highWatermark: Offset, lastStableOffset: Offset): void {
    let least = highWatermark
    for (const first of this.open.values()) {
      least = Math.min(least, first.base)
      demand(
        lastStableOffset <= first.base || hasInheritedMarker(leader, first),
        'stable-offset',
        () => `${leader.name}: last stable offset ${lastStableOffset}, but no marker follows ${shown(first)}`
      )
    }
    const below = this.#ended.findLastIndex(({ marker }) => marker < highWatermark)
    for (const { first } of this.#ended.slice(below + 1)) least = Math.min(least, first)
    demand(
      lastStableOffset >= least,
      'transactions-end',
      () => `${leader.name}: last stable offset ${lastStableOffset}, but every transaction below ${least} has ended`
    )
  }
}
