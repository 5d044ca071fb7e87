// How long a slow link or a quota excuses a process: until it could have moved the bytes that it needs at half of the rate.
// With 1 MB in the logs and a link of 50 KB/s, that is 40 s, however many bytes it has received and dropped meanwhile.

const LEAST_SHARE = 1 / 2

export class Transfer {
  #neededBytes = 0
  #storedBytes = 0
  #isLimited = false

  get isExcused(): boolean {
    return this.#isLimited && this.#neededBytes > 0
  }

  /** For bytes that it sends, or reads a second time. */
  add(bytes: number): void {
    this.#neededBytes += bytes
  }

  /** After a fault or a rebalance, it may have to read everything again. */
  restart(): void {
    this.#neededBytes = Math.max(this.#neededBytes, this.#storedBytes)
  }

  /** `storedBytes` is the size of all logs. */
  pass(ms: number, bytesPerSecond: number, storedBytes: number): void {
    const grownBytes = Math.max(0, storedBytes - this.#storedBytes)
    const movedBytes = (LEAST_SHARE * bytesPerSecond * ms) / 1000
    this.#storedBytes = storedBytes
    this.#isLimited = Number.isFinite(bytesPerSecond)
    this.#neededBytes = this.#isLimited ? Math.max(0, this.#neededBytes + grownBytes - movedBytes) : storedBytes
  }
}
