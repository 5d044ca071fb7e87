// Runs a replicated state machine, such as the controller or the groups of a partition. `decide` returns records and a
// response. The records are appended and applied at once, so the next `decide` sees the newest state. The response is
// held until its records are committed. If `decide` returns no records, the response may still depend on earlier
// records, so the response is held until the earlier records are committed (as in Kafka's coordinator runtime,
// coordinator-common/.../CoordinatorRuntime.java). When the leadership is lost or the log has failed, the state returns
// to what is committed.
import { MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { Later } from './later.ts'

/** The log of a state machine: ordered appends, and the high watermark. */
export interface MachineLog<R> {
  /** Appends one atomic batch and returns the new log end offset. Throws MoldauError if nothing was appended. */
  append(records: readonly R[]): Offset
  readonly logEndOffset: Offset
  readonly highWatermark: Offset
}

export interface Decision<R, T> {
  readonly records: readonly R[]
  readonly response: T
}

/** The replicated state of a state machine. */
export interface MachineState<R> {
  /** Applies one record, both after an append and when the log is loaded. Nothing else changes the state. `endOffset`
   *  is the log end offset after the record's batch. */
  apply(record: R, endOffset: Offset): void
  /** Reverts all records at or after offset `upto`. Only records below `upto` are committed. */
  rollback(upto: Offset): void
  /** Called when all records below `upto` are committed. These records are never reverted, so the state can discard the
   *  old values that it kept for a rollback. */
  committed(upto: Offset): void
}

interface Held {
  readonly endOffset: Offset
  release(): void
  fail(error: Error): void
}

/** A response that is held until its records are committed. */
class HeldResponse<T> implements Held {
  readonly endOffset: Offset
  readonly later = new Later<T>()
  readonly #response: T

  constructor(endOffset: Offset, response: T) {
    this.endOffset = endOffset
    this.#response = response
  }

  release(): void {
    this.later.settle(this.#response)
  }

  fail(error: Error): void {
    this.later.fail(error)
  }
}

export class Machine<R> {
  readonly #log: MachineLog<R>
  readonly #state: MachineState<R>
  /** Responses that are held until their records are committed, ordered by end offset. */
  #held: Held[] = []
  #endOffset: Offset
  #closed: Error | null = null

  /** `state` contains the records below `appliedOffset`. */
  constructor(log: MachineLog<R>, state: MachineState<R>, appliedOffset: Offset = log.highWatermark) {
    this.#log = log
    this.#state = state
    this.#endOffset = appliedOffset
  }

  /** The offset after the last applied record. */
  get appliedOffset(): Offset {
    return this.#endOffset
  }

  /** Calls `decide` with the newest state, and appends and applies the records at once. The result resolves with the
   *  response once the records are committed. */
  submit<T>(decide: () => Decision<R, T>): Later<T> {
    if (this.#closed) return failed(this.#closed)
    let decision: Decision<R, T>
    try {
      decision = decide()
      if (decision.records.length > 0) this.#append(decision.records)
    } catch (error) {
      return failed(error)
    }
    const held = new HeldResponse(this.#endOffset, decision.response)
    if (held.endOffset <= this.#log.highWatermark) held.release()
    else this.#held.push(held)
    return held.later
  }

  /** Called when the high watermark has moved. Releases held responses in order. */
  advance(): void {
    const highWatermark = this.#log.highWatermark
    this.#state.committed(Math.min(highWatermark, this.#endOffset))
    let count = 0
    while (count < this.#held.length && this.#held[count]!.endOffset <= highWatermark) count++
    if (count === 0) return
    for (const held of this.#held.splice(0, count)) held.release()
  }

  /** Called when the leadership is lost or the log has failed. Held responses fail, the state returns to what is
   *  committed, and further requests are refused. */
  close(error: Error = new MoldauError('ERR_NOT_LEADER', 'leadership was lost')): void {
    if (this.#closed) return
    this.#closed = error
    this.#state.rollback(this.#log.highWatermark)
    for (const held of this.#held.splice(0)) held.fail(error)
  }

  #append(records: readonly R[]): void {
    const endOffset = this.#log.append(records)
    for (const record of records) this.#state.apply(record, endOffset)
    this.#endOffset = endOffset
  }
}

function failed<T>(error: unknown): Later<T> {
  const later = new Later<T>()
  later.fail(error)
  return later
}
