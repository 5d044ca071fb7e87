// Requests and responses between a parent process and its child, over their IPC channel.

/** `process` in the child, or the ChildProcess in the parent. */
export interface IpcEnd {
  send?: ((message: object, done: (error: Error | null) => void) => boolean) | undefined
  on(event: 'message', listener: (message: unknown) => void): unknown
}

interface Message {
  readonly id: number
  readonly question?: string
  readonly answer?: unknown
}

/** `T` maps each request name to the type of its response. */
export class ProcessLink<T> {
  readonly #end: IpcEnd
  readonly #answerers = new Map<string, () => unknown>()
  readonly #waiting = new Map<number, (answer: unknown) => void>()
  #nextId = 0

  constructor(end: IpcEnd) {
    this.#end = end
    end.on('message', message => void this.#received(message as Message))
  }

  on<Q extends keyof T & string>(question: Q, answer: () => T[Q] | Promise<T[Q]>): void {
    this.#answerers.set(question, answer)
  }

  /** Resolves with null if the other process has exited, cannot handle the request, or does not respond in time. */
  ask<Q extends keyof T & string>(question: Q, limitMs: number): Promise<T[Q] | null> {
    const id = this.#nextId++
    return new Promise(resolve => {
      const settle = (answer: unknown): void => {
        clearTimeout(timer)
        this.#waiting.delete(id)
        resolve((answer ?? null) as T[Q] | null)
      }
      const timer = setTimeout(settle, limitMs)
      this.#waiting.set(id, settle)
      this.#end.send?.({ id, question }, error => error && settle(null))
    })
  }

  async #received({ id, question, answer }: Message): Promise<void> {
    if (question === undefined) return this.#waiting.get(id)?.(answer)
    const own = await Promise.resolve()
      .then(this.#answerers.get(question))
      .catch(() => null)
    this.#end.send?.({ id, answer: own }, () => {})
  }
}
