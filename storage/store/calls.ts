// Gives the calls of a real store their time limit and their form of failure, and ends them when the store is closed.
import { isBug, isFailure, MoldauError } from '../../protocol/failure.ts'
import type { StorageClock } from '../files/storage-clock.ts'

export interface CallOptions {
  readonly clock: StorageClock
  readonly timeoutMs: number
}

export interface Call {
  /** Aborted when the caller has stopped waiting. */
  readonly signal: AbortSignal
  /** Why the last attempt has failed. It is added to the message if the time runs out. */
  lastCause: string | null
}

/** `Calls.run` adds the store and the call to `why`. */
export function storeFailure(why: string): MoldauError {
  return new MoldauError('ERR_REMOTE_STORE', why)
}

export class Calls {
  readonly #name: string
  readonly #o: CallOptions
  readonly #running = new Set<(error: Error) => void>()
  #isClosed = false

  constructor(name: string, options: CallOptions) {
    this.#name = name
    this.#o = options
  }

  /** Settles in time even if `work` never does. */
  run<T>(what: string, work: (call: Call) => Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(this.#closed())
    const { clock, timeoutMs } = this.#o
    const aborter = new AbortController()
    const call: Call = { signal: aborter.signal, lastCause: null }
    return new Promise<T>((resolve, reject) => {
      const fail = (error: Error): void => {
        forget()
        const isFinal = isBug(error) || isFailure(error, 'ERR_CLOSED')
        reject(isFinal ? error : storeFailure(`${this.#name}: cannot ${what}: ${error.message}`))
        aborter.abort(error)
      }
      const timer = clock.after(timeoutMs, () => {
        const before = call.lastCause === null ? '' : ` (${call.lastCause})`
        fail(storeFailure(`no response within ${timeoutMs} ms${before}`))
      })
      const forget = (): void => {
        timer.cancel()
        this.#running.delete(fail)
      }
      this.#running.add(fail)
      work(call).then(result => {
        forget()
        resolve(result)
      }, fail)
    })
  }

  close(): void {
    this.#isClosed = true
    for (const fail of [...this.#running]) fail(this.#closed())
  }

  #closed(): MoldauError {
    return new MoldauError('ERR_CLOSED', `${this.#name} was closed`)
  }
}

/** Keys also come from listings and from objects, so a wrong one is a failure and no bug. Returns the key's parts. */
export function partsOfKey(key: string): string[] {
  const parts = key.split('/')
  if (parts.some(each => /^\.{0,2}$|[\\\p{Cc}]/u.test(each))) throw storeFailure('this is no key of an object')
  return parts
}

export function* batchesOf<T>(all: readonly T[], size: number): Generator<T[]> {
  for (let from = 0; from < all.length; from += size) yield all.slice(from, from + size)
}
