// The latest survey of the nodes, and a client that knows from it which brokers not to wait for.

import { setTimeout as pause } from 'node:timers/promises'
import { type Diagnosis, diagnose, isOutage, readerFor, unusable } from '../../../operations/checks/index.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { Cached } from './cached.ts'
import { closeWhenConnected } from './changing-clients.ts'

const KEEP_MS = 2000
/** In an outage, a request waits for figures until it is this old, but for at least SHORTEST_WAIT_MS. */
const REQUEST_MS = 1300
const SHORTEST_WAIT_MS = 300

export class Surveys {
  readonly #remote: () => Promise<Remote>
  readonly #connect: () => Promise<Remote>
  readonly #onChange: () => void
  /** A survey spends its time waiting, so a long one is no reason to keep it longer. */
  readonly #cached = new Cached(KEEP_MS, () => this.#survey(), 0)
  #reader: { readonly key: string; readonly remote: Promise<Remote> } | null = null
  #conditions: string | null = null

  /** `connect` opens the client of one survey. `onChange` is called when the condition of a node has changed. */
  constructor(remote: () => Promise<Remote>, connect: () => Promise<Remote>, onChange: () => void) {
    this.#remote = remote
    this.#connect = connect
    this.#onChange = onChange
  }

  /** Rejects if the console cannot reach its own broker. */
  get(): Promise<Diagnosis> {
    return this.#cached.get()
  }

  get last(): Diagnosis | null {
    return this.#cached.last?.value ?? null
  }

  async reader(): Promise<Remote> {
    const found = await this.get()
    const key = JSON.stringify([unusable(found), found.hasController, found.informed])
    if (this.#reader?.key === key) return await this.#reader.remote
    this.#closeReader()
    const reader = { key, remote: this.#remote().then(remote => readerFor(remote, found)) }
    this.#reader = reader
    reader.remote.catch(() => {
      if (this.#reader === reader) this.#reader = null
    })
    return await reader.remote
  }

  /** Resolves when `work` has ended, or soon after an outage is known. A large cluster may take long without one. */
  async waitUnlessOutage(work: Promise<unknown>, beganMs: number): Promise<void> {
    const ended = work.then(() => true)
    const endsWithin = (ms: number): Promise<boolean> => Promise.race([ended, pause(ms, false)])
    // A node may have stopped responding after the last survey.
    for (let waitMs = SHORTEST_WAIT_MS; !isOutage(await this.get()); waitMs *= 2) {
      if (await endsWithin(waitMs)) return
      this.#cached.forget()
      if (await Promise.race([ended, this.get().then(() => false)])) return
    }
    await endsWithin(Math.max(SHORTEST_WAIT_MS, beganMs + REQUEST_MS - performance.now()))
  }

  reset(): void {
    this.#cached.forget()
    this.#closeReader()
  }

  #closeReader(): void {
    closeWhenConnected(this.#reader?.remote)
    this.#reader = null
  }

  async #survey(): Promise<Diagnosis> {
    // A new connection, because the shared one may be held up by a request that waits for a controller.
    const remote = await this.#connect()
    const found = await remote.closingAfter(diagnose)
    const conditions = JSON.stringify([found.nodes, found.hasController, found.causes.length])
    if (this.#conditions !== null && conditions !== this.#conditions) this.#onChange()
    this.#conditions = conditions
    return found
  }
}
