// Shows on standard error how far a run of `moldau sim` is. A run never lets the timers of the process fire, so the run
// itself reports its time.

const CLEAR_LINE = '\r\u001b[K'
/** On a terminal one line is rewritten. In a log, each report is a new line. */
const INTERVALS_MS = { terminal: 250, log: 10_000 }
/** Quick runs are reported only by their results. */
const FIRST_REPORT_MS = 2000

export interface ProgressOutput {
  readonly isTTY?: boolean
  write(text: string): unknown
}

export class RunProgress {
  readonly #output: ProgressOutput
  readonly #nowMs: () => number
  #nextMs: number
  #isShown = false

  constructor(output: ProgressOutput, nowMs = (): number => performance.now()) {
    this.#output = output
    this.#nowMs = nowMs
    this.#nextMs = nowMs() + (output.isTTY ? 0 : FIRST_REPORT_MS)
  }

  report(seed: number, doneMs: number, totalMs: number): void {
    if (this.#nowMs() < this.#nextMs) return
    const { isTTY = false } = this.#output
    this.#nextMs = this.#nowMs() + (isTTY ? INTERVALS_MS.terminal : INTERVALS_MS.log)
    const text =
      doneMs < totalMs
        ? `${Math.floor(doneMs / 1000)} of ${Math.round(totalMs / 1000)} simulated seconds (--hours sets the length)`
        : 'the faults are over; checking that everything recovers'
    this.#output.write(isTTY ? `${CLEAR_LINE}seed ${seed}: ${text}` : `seed ${seed}: ${text}\n`)
    this.#isShown = isTTY
  }

  /** Call this before printing a result. */
  clear(): void {
    if (this.#isShown) this.#output.write(CLEAR_LINE)
    this.#isShown = false
    if (!this.#output.isTTY) this.#nextMs = this.#nowMs() + INTERVALS_MS.log
  }
}
