// Keeps separate state for each caller of /api, so that data read with one caller's permissions is never shown to another
// caller. A caller is identified by principal and IP address, because ACLs can name both.
import type { Caller } from '../../../broker/net/request-context.ts'
import { MoldauError } from '../../../protocol/failure.ts'

export interface CallerState {
  /** True while background work runs outside of a request. A busy state is never closed. */
  readonly isBusy: boolean
  close(): void
}

interface Entry<T> {
  readonly principal: string | undefined
  readonly state: T
  requests: number
  usedMs: number
}

export const CALLERS_MAX = 32
export const ADDRESSES_OF_USER_MAX = 8

export class Callers<T extends CallerState> {
  readonly #create: () => T
  readonly #entries = new Map<string, Entry<T>>()

  constructor(create: () => T) {
    this.#create = create
  }

  get states(): readonly T[] {
    return [...this.#entries.values()].map(each => each.state)
  }

  /** Runs a request with the state of its caller. On a broker without security, the caller is always null. */
  async use<R>(caller: Caller | null, work: (state: T) => Promise<R>): Promise<R> {
    const key = JSON.stringify([caller?.principal, caller?.clientHost])
    const entry = this.#entries.get(key) ?? this.#add(key, caller?.principal)
    entry.requests++
    try {
      return await work(entry.state)
    } finally {
      entry.requests--
      entry.usedMs = performance.now()
    }
  }

  closeUnusedSince(sinceMs: number): void {
    for (const [key, entry] of this.#entries) if (isIdle(entry) && entry.usedMs <= sinceMs) this.#close(key)
  }

  #add(key: string, principal: string | undefined): Entry<T> {
    const all = [...this.#entries]
    const own = all.filter(([, each]) => each.principal === principal)
    if (own.length >= ADDRESSES_OF_USER_MAX) this.#closeOneOf(own)
    else if (all.length >= CALLERS_MAX) this.#closeOneOf(all)
    const entry = { principal, state: this.#create(), requests: 0, usedMs: 0 }
    this.#entries.set(key, entry)
    return entry
  }

  #closeOneOf(entries: readonly (readonly [string, Entry<T>])[]): void {
    const [oldest] = entries.filter(([, each]) => isIdle(each)).sort(([, a], [, b]) => a.usedMs - b.usedMs)
    if (oldest === undefined) throw new MoldauError('ERR_TOO_LARGE', 'too many users are using the console; try again')
    this.#close(oldest[0])
  }

  #close(key: string): void {
    this.#entries.get(key)?.state.close()
    this.#entries.delete(key)
  }
}

function isIdle({ requests, state }: Entry<CallerState>): boolean {
  return requests === 0 && !state.isBusy
}
