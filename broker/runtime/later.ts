// A promise that has only one callback and calls it synchronously as soon as there is a result. With native promises,
// each step between a handler and its connection would need four objects and two rounds of microtasks. For a small
// request, that costs more than the actual work.
import assert from 'node:assert/strict'

/** A waiting request that may be able to do without the bytes with which it arrived. */
export interface Releasable {
  /** Returns true if the request has dropped them. */
  release(): boolean
}

export class Later<T> {
  /** The request whose result this is. */
  releasable: Releasable | null = null
  #isSettled = false
  #value: T | undefined
  #error: unknown = null
  #done: ((value: T) => void) | null = null
  #failed: ((error: unknown) => void) | null = null

  settle(value: T): void {
    assert(!this.#isSettled, 'a result must not be delivered twice')
    this.#isSettled = true
    if (this.#done === null) this.#value = value
    else this.#done(value)
  }

  fail(error: unknown): void {
    assert(!this.#isSettled, 'a result must not be delivered twice')
    this.#isSettled = true
    if (this.#failed === null) this.#error = error
    else this.#failed(error)
  }

  /** Registers the only callback. It runs at once if the result exists. Because the method is named `then`, the object
   *  can also be awaited. */
  // biome-ignore lint/suspicious/noThenProperty: code that is not time-critical may await this object
  then(done: (value: T) => void, failed: (error: unknown) => void): void {
    assert(this.#done === null, 'only one callback may wait for a result')
    this.#done = done
    this.#failed = failed
    if (!this.#isSettled) return
    if (this.#error === null) done(this.#value as T)
    else failed(this.#error)
  }

  /** Transforms the result or the failure. An exception in either function becomes the failure of the new object. */
  map<U>(of: (value: T) => U, ofFailure: (error: unknown) => U): Later<U> {
    const mapped = new Later<U>()
    mapped.releasable = this.releasable
    this.then(
      value => mapped.#take(of, value),
      error => mapped.#take(ofFailure, error)
    )
    return mapped
  }

  #take<V>(of: (value: V) => T, value: V): void {
    let result: T
    try {
      result = of(value)
    } catch (error) {
      this.fail(error)
      return
    }
    this.settle(result)
  }
}

export function isLater<T>(answer: T | Promise<T> | Later<T>): answer is Promise<T> | Later<T> {
  return answer instanceof Later || answer instanceof Promise
}

/** Continues with the result, at once if it exists. `next` may take time itself. */
export function andThen<T, U>(
  answer: T | Promise<T> | Later<T>,
  next: (value: T) => U | Promise<U>
): U | Promise<U> | Later<U> {
  if (answer instanceof Promise) return answer.then(next)
  if (!(answer instanceof Later)) return next(answer)
  const later = new Later<U>()
  later.releasable = answer.releasable
  const settle = (value: U): void => later.settle(value)
  const fail = (error: unknown): void => later.fail(error)
  answer
    .map(next, error => Promise.reject(error))
    .then(result => (result instanceof Promise ? void result.then(settle, fail) : settle(result)), fail)
  return later
}
