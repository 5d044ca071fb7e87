// A limit on work that does not depend on a clock.
import { SchemaError } from '../base/format.ts'

export class Steps {
  readonly #most: number
  readonly #work: string
  #taken = 0

  /** `work` begins the message of the error. */
  constructor(most: number, work: string) {
    this.#most = most
    this.#work = work
  }

  take(count: number): void {
    this.#taken += count
    if (this.#taken > this.#most) throw new SchemaError(`${this.#work} takes more than ${this.#most} steps`)
  }
}
