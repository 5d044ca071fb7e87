// Compares what the transactional clients have sent with the responses, the committed batches and the markers. The
// first observation of a transaction's result (commit or abort) fixes that result, and all later observations must
// agree. The checker does not read any coordinator's state.
import type { Offset } from '../../../protocol/types.ts'
import { demand } from '../world/violation.ts'
import { type Row, shown } from './replicas/rows.ts'

export type Result = 'commit' | 'abort'

export interface Attempt {
  /** The transaction's number, unique within a run. The producer puts the number in the transaction's records and in
   *  the metadata of its offset commits. */
  readonly number: number
  /** The input partition. Each input partition has its own transactional id. */
  readonly task: number
  /** The transaction processes the input from offset `from` up to offset `to`. */
  readonly from: Offset
  readonly to: Offset
  /** True if the producer sent EndTxn(commit) before being fenced. */
  mayCommit: boolean
  /** True if a later InitProducerId for the transactional id has been answered. */
  isFenced: boolean
  result: Result | null
  /** Describes the observation that first revealed `result`, for error messages. */
  witness: string
  /** The partitions with committed batches of this transaction, and whether a marker follows them. */
  readonly partitions: Map<string, 'open' | 'ended'>
}

export class Transactions {
  readonly attempts: Attempt[] = []
  /** Called when the commit of a transaction becomes known. */
  readonly onCommit = new Set<() => void>()
  /** Batches that were sent and are not committed yet, by fingerprint. */
  readonly #sent = new Map<number, Attempt>()
  /** The open transactions, keyed by partition and producer id. */
  readonly #open = new Map<string, Attempt>()
  readonly #unfenced = new Set<Attempt>()
  readonly #positions = new Map<number, Offset>()

  begin(task: number, from: Offset, to: Offset): Attempt {
    const known = { mayCommit: false, isFenced: false, result: null, witness: '' }
    const attempt: Attempt = { number: this.attempts.length, task, from, to, ...known, partitions: new Map() }
    this.attempts.push(attempt)
    this.#unfenced.add(attempt)
    return attempt
  }

  sending(attempt: Attempt, fingerprint: number): void {
    this.#sent.set(fingerprint, attempt)
  }

  committing(attempt: Attempt): void {
    attempt.mayCommit = !attempt.isFenced
  }

  /** The offset up to which committed transactions have processed the input. */
  positionOf(task: number): Offset {
    return this.#positions.get(task) ?? 0
  }

  /** Called when InitProducerId has succeeded. Every earlier transaction of the id must have all its markers. */
  initialised(task: number): void {
    for (const attempt of this.#unfenced) {
      if (attempt.task !== task) continue
      attempt.isFenced = true
      this.#unfenced.delete(attempt)
      for (const [partition, state] of attempt.partitions) {
        demand(
          state === 'ended',
          'transactions-end',
          () => `${partition}: ${nameOf(attempt)} has no marker, although the next InitProducerId has succeeded`
        )
      }
    }
  }

  /** Called with the stable offset that a producer gets after InitProducerId. */
  continued(task: number, offset: Offset): void {
    const position = this.positionOf(task)
    demand(
      offset === position,
      'exactly-once',
      () => `task ${task} continues at ${offset}, but its committed transactions end at ${position}`
    )
  }

  /** Called with each committed batch of an output partition. */
  stored(partition: string, row: Row): void {
    const key = `${partition} ${row.producerId}`
    const open = this.#open.get(key)
    if (row.marker !== undefined) {
      this.#open.delete(key)
      open?.partitions.set(partition, 'ended')
      if (open) this.ended(open, row.marker, `the marker at ${row.base} in ${partition}`)
      return
    }
    const attempt = this.#sent.get(row.fingerprint)
    demand(attempt !== undefined, 'once-per-attempt', () => `${partition}: ${shown(row)} is repeated or was never sent`)
    this.#sent.delete(row.fingerprint)
    demand(
      !attempt.isFenced && attempt.partitions.get(partition) !== 'ended',
      'fencing',
      () => `${partition}: ${shown(row)} was written after the end of ${nameOf(attempt)}`
    )
    demand(
      open === undefined || open === attempt,
      'transactions-end',
      () => `${partition}: ${nameOf(attempt)} begins at ${row.base}, but transaction ${open?.number} has no marker`
    )
    this.#open.set(key, attempt)
    attempt.partitions.set(partition, 'open')
  }

  /** Called when the result of a transaction is observed. `witness` describes the observation for error messages. */
  ended(attempt: Attempt, result: Result, witness: string): void {
    const told = (): string => `${witness} shows the ${result} of ${nameOf(attempt)}`
    demand(
      result === 'abort' || attempt.mayCommit,
      attempt.isFenced ? 'fencing' : 'atomic',
      () => `${told()}, whose producer ${attempt.isFenced ? 'was fenced' : 'has not asked for it'}`
    )
    if (attempt.result === result) return
    demand(attempt.result === null, 'atomic', () => `${told()}, but ${attempt.witness} showed its ${attempt.result}`)
    attempt.result = result
    attempt.witness = witness
    if (result === 'abort') return
    this.continued(attempt.task, attempt.from)
    this.#positions.set(attempt.task, attempt.to)
    for (const listener of this.onCommit) listener()
  }

  /** Called when a consumer with read_committed delivers or drops a batch of this transaction. */
  read(number: number, isDelivered: boolean, place: string): void {
    const attempt = this.attempts[number]
    const result = isDelivered ? 'commit' : 'abort'
    const witness = `a consumer that ${isDelivered ? 'delivers' : 'drops'} ${place}`
    demand(
      attempt !== undefined && (attempt.result ?? result) === result && (attempt.mayCommit || !isDelivered),
      'isolation',
      () => `there is ${witness}, but the result of transaction ${number} is ${attempt?.result ?? 'open'}`
    )
    this.ended(attempt, result, witness)
  }

  /** Called when OffsetFetch returns an offset with the number of this transaction. */
  offsetRead(number: number, task: number, offset: Offset): void {
    const attempt = this.attempts[number]
    demand(
      attempt?.task === task && attempt.to === offset && attempt.mayCommit && attempt.result !== 'abort',
      'group-offsets',
      () => `task ${task}: a response has offset ${offset}, which transaction ${number} has not committed`
    )
    this.ended(attempt, 'commit', 'an OffsetFetch response')
  }
}

/** Checks that each input record was processed exactly once and in order. `inputs` has the input offset of each output
 *  record of a task, so it must be 0, 1, 2 and so on up to `end` - 1. */
export function checkEffects(name: string, inputs: readonly Offset[], end: Offset): void {
  const wrong = inputs.findIndex((input, index) => input !== index)
  demand(wrong < 0, 'exactly-once', () => `${name}: input ${inputs[wrong]} was found instead of input ${wrong}`)
  demand(inputs.length === end, 'exactly-once', () => `${name}: ${inputs.length} records for ${end} inputs`)
}

function nameOf({ number, task }: Attempt): string {
  return `transaction ${number} of task ${task}`
}
