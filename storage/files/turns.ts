// Runs asynchronous tasks of the same name one after another, whether they succeed or fail. Tasks of different names
// are independent.

export class Turns {
  readonly #last = new Map<string, Promise<unknown>>()

  run<T>(name: string, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(name)
    const done = before ? before.then(work, work) : work()
    this.#last.set(name, done)
    const forget = () => {
      if (this.#last.get(name) === done) this.#last.delete(name)
    }
    done.then(forget, forget)
    return done
  }

  isBusy(name: string): boolean {
    return this.#last.has(name)
  }

  /** Resolves when all tasks submitted so far have ended. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#last.values())
  }
}
