// What is known about one partition: the committed batches in order, and the leader of each epoch. A batch is added
// when a leader's high watermark passes the batch, and the entry never changes afterwards.
import type { LeaderEpoch, Offset } from '../../../../protocol/types.ts'
import { Mirror } from './mirror.ts'
import { type Row, Rows, rowIndexOf } from './rows.ts'
import { StableOffset } from './stable-offset.ts'

/** One process of a broker. */
export interface Life {
  readonly nodeId: number
  readonly life: number
}

export interface LedgerOptions {
  readonly name: string
  readonly topic: string
  /** A batch must be synced on this number of disks when it is committed. */
  readonly copies: number
  /** True if the simulated producers write to this partition. All of their batches are recorded in history.ts. */
  readonly isOfWriters: boolean
  readonly nodeIds: readonly number[]
}

export class Ledger {
  readonly name: string
  readonly topic: string
  copies: number
  readonly isOfWriters: boolean
  readonly known: Rows
  /** The committed batches. */
  readonly rows: Row[] = []
  readonly mirrors: ReadonlyMap<number, Mirror>
  /** The leader of each epoch. */
  readonly leaders = new Map<LeaderEpoch, Life>()
  /** The largest high watermark of each epoch's leader. */
  readonly highWatermarks = new Map<LeaderEpoch, Offset>()
  /** The next sequence of each idempotent producer. The keys have the form `id/epoch`. */
  readonly sequences = new Map<string, number>()
  readonly stable: StableOffset
  newestEpoch: LeaderEpoch = -1
  /** Called with each batch that is added. */
  onCommitted: (row: Row) => void = () => {}

  constructor(o: LedgerOptions) {
    this.name = o.name
    this.topic = o.topic
    this.copies = o.copies
    this.isOfWriters = o.isOfWriters
    this.stable = new StableOffset(o.name)
    this.known = new Rows(o.name)
    this.mirrors = new Map(
      o.nodeIds.map(nodeId => [nodeId, new Mirror(`${o.name} on node ${nodeId}`, this.known, !o.isOfWriters)])
    )
  }

  /** The offset after the last committed batch. */
  get end(): Offset {
    const last = this.rows[this.rows.length - 1]
    return last === undefined ? 0 : last.last + 1
  }

  /** The committed batch that contains `offset`. */
  at(offset: Offset): Row | undefined {
    const row = this.rows[rowIndexOf(this.rows, offset)]
    return row !== undefined && row.base <= offset ? row : undefined
  }
}
