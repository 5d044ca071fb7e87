// Decides whether a run of `consume` or `kafka-console-consumer` has delivered all that was asked for. That decides its
// exit code, and whether a run with a stop condition may commit.
import { MoldauError } from '../../../protocol/failure.ts'
import type { DeletedRange, OffsetRange } from '../../operations/ranges.ts'
import { deletionWarnings } from '../../operations/requests/spans.ts'
import { interrupts } from '../base/interrupt.ts'
import { Output } from '../base/output.ts'
import { noteWarnings } from '../base/record-flags.ts'

export interface DeliveryOptions {
  /** Whether the run has a stop condition. Otherwise Ctrl-C and a closed pipe are the normal ways to end it. */
  readonly isBounded: boolean
  readonly allowsMissing: boolean
  /** The flag that sets `allowsMissing`. */
  readonly remedy: string
  readonly group: string | undefined
}

export class Delivery {
  readonly output: Output
  readonly isBounded: boolean
  /** Aborted by Ctrl-C, and when the output fails. */
  readonly signal: AbortSignal
  readonly #interrupt = interrupts()
  readonly #o: DeliveryOptions
  #lacksRecords = false
  #isSettled = false

  constructor(options: DeliveryOptions) {
    this.#o = options
    this.isBounded = options.isBounded
    this.output = new Output({ isEndless: !options.isBounded })
    this.signal = AbortSignal.any([this.#interrupt.signal, this.output.closed])
  }

  /** Reading goes on, because retention may be about to delete the next records too. */
  noteDeleted(ranges: readonly DeletedRange[]): void {
    noteWarnings(deletionWarnings(ranges))
    this.#lacksRecords ||= ranges.length > 0 && !this.#o.allowsMissing
  }

  readonly onGap = (gap: OffsetRange): void => this.noteDeleted([{ ...gap, certain: true }])

  /** Called after the last record, and returns whether the offsets may be committed. A later Ctrl-C does not change
   *  the exit code: a script would discard the output of a run that has moved its group. */
  settle(): boolean {
    if (this.signal.aborted || this.#lacksRecords) return false
    this.output.sync()
    this.#isSettled = true
    return true
  }

  /** Throws or exits unless the run was complete. */
  end(): void {
    if (this.#isSettled) return
    const { isBounded, group, remedy } = this.#o
    const unmoved = isBounded && group !== undefined ? `, so group ${group} was not moved` : ''
    if (this.#lacksRecords) {
      throw new MoldauError('ERR_OUT_OF_RANGE', `the output lacks deleted records${unmoved}; ${remedy} accepts that`)
    }
    if (unmoved !== '' && this.signal.aborted) noteWarnings([`not all records were delivered${unmoved}`])
    const { exitCode } = this.#interrupt
    // Exits explicitly, because unread output in a pipe would keep the process running.
    if (exitCode !== null) process.exit(isBounded ? exitCode : 0)
  }
}
