// A progress line on the terminal for long operations. Nothing is printed when standard error is a file or a pipe, or
// when the operation takes less than a second.

const INTERVAL_MS = 1000
const CLEAR_LINE = '\r\u001b[K'

export class Progress {
  readonly #timer: NodeJS.Timeout | null = null
  readonly #startMs = performance.now()
  #isShown = false

  /** `text` is called once a second with the seconds since the start. It returns null to show nothing yet. */
  constructor(text: (seconds: number) => string | null) {
    if (!process.stderr.isTTY) return
    this.#timer = setInterval(() => {
      const line = text((performance.now() - this.#startMs) / 1000)
      if (line === null) return
      this.#isShown = true
      process.stderr.write(`${CLEAR_LINE}${line}`)
    }, INTERVAL_MS)
    this.#timer.unref()
  }

  /** Removes the progress line. */
  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer)
    if (this.#isShown) process.stderr.write(CLEAR_LINE)
    this.#isShown = false
  }
}

/** Formats a count: "1 record", "12,000 records". */
export function recordsText(count: number): string {
  return `${count.toLocaleString('en-US')} record${count === 1 ? '' : 's'}`
}

/** Formats the progress as "12,000 of 50,000 records, 24 %, 6,000/s". `total` is null if it is unknown. */
export function progressText(done: number, total: number | null, seconds: number): string {
  const share = total === null || total === 0 ? '' : `, ${Math.floor((100 * done) / total)} %`
  const of = total === null ? '' : `${done.toLocaleString('en-US')} of `
  return `${of}${recordsText(total ?? done)}${share}, ${Math.round(done / seconds).toLocaleString('en-US')}/s`
}
