// Simulated system calls, which complete in a random order. A seed determines the order, so that each run can be
// repeated.
import assert from 'node:assert/strict'
import type { Dice } from '../../storage/files/memory-disk.ts'

export class Agenda {
  readonly #dice: Dice
  #pending: (() => void)[] = []

  constructor(dice: Dice) {
    this.#dice = dice
  }

  /** Adds a pending system call. */
  add(complete: () => void): void {
    this.#pending.push(complete)
  }

  /** Called when the simulated process has ended: its pending calls never complete. */
  forget(): void {
    this.#pending = []
  }

  async run(count: number): Promise<void> {
    for (let tick = 0; tick < count; tick++) await this.completeOne()
  }

  /** Completes system calls until none is pending and no promise adds another one. */
  async drain(): Promise<void> {
    for (let idle = 0; idle < 20; idle = this.#pending.length > 0 ? 0 : idle + 1) await this.completeOne()
  }

  /** Completes one random pending system call. */
  async completeOne(): Promise<void> {
    if (this.#pending.length > 0) {
      const [complete] = this.#pending.splice(this.#dice.below(this.#pending.length), 1)
      complete?.()
    }
    for (let turn = 0; turn < 4; turn++) await null
  }

  /** Completes system calls until `promise` settles, but at most `calls` of them. Returns whether it has settled. */
  async happens(promise: Promise<unknown>, calls: number): Promise<boolean> {
    let isSettled = false
    const settle = () => {
      isSettled = true
    }
    promise.then(settle, settle)
    let idle = 0
    for (let call = 0; !isSettled;) {
      if (call >= calls) return false
      idle = this.#pending.length > 0 ? 0 : idle + 1
      assert(idle < 200, 'a promise never settles')
      if (this.#pending.length > 0) call++
      await this.completeOne()
    }
    return true
  }

  async settled<T>(promise: Promise<T>): Promise<T> {
    await this.happens(promise, Number.POSITIVE_INFINITY)
    return await promise
  }
}
