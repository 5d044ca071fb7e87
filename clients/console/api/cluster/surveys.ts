// The latest survey of the nodes, and a client that knows from it which brokers not to wait for.
import { setTimeout as pause } from 'node:timers/promises'
import { type Diagnosis, diagnose, isOutage, readerFor, unusable } from '../../../admin/checks/index.ts'
import type { Remote } from '../../../remote/remote.ts'
import { Cached } from './cached.ts'

const KEEP_MS = 2000
/** How long figures may take in an outage, and how long otherwise before the nodes are surveyed again. */
const FIGURES_MS = 300

export class Surveys {
  readonly #remote: () => Promise<Remote>
  readonly #onChange: () => void
  /** A survey spends its time waiting, so a long one is no reason to keep it longer. */
  readonly #cached = new Cached(KEEP_MS, () => this.#survey(), 0)
  #reader: { readonly key: string; readonly remote: Promise<Remote> } | null = null
  #conditions: string | null = null

  /** `onChange` is called when the condition of a node has changed. */
  constructor(remote: () => Promise<Remote>, onChange: () => void) {
    this.#remote = remote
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
  async waitUnlessOutage(work: Promise<unknown>): Promise<void> {
    const ended = work.then(() => true)
    for (let waitMs = FIGURES_MS; ; waitMs *= 2) {
      const found = await this.get()
      if (await Promise.race([ended, pause(isOutage(found) ? FIGURES_MS : waitMs, false)])) return
      if (isOutage(found)) return
      this.#cached.forget()
      if (await Promise.race([ended, this.get().then(isOutage)])) return
    }
  }

  reset(): void {
    this.#cached.forget()
    this.#closeReader()
  }

  #closeReader(): void {
    this.#reader?.remote.then(
      remote => remote.close(),
      () => {}
    )
    this.#reader = null
  }

  async #survey(): Promise<Diagnosis> {
    // A new connection, because the shared one may be held up by a request that waits for a controller.
    const remote = await (await this.#remote()).another()
    const found = await diagnose(remote).finally(() => remote.close())
    const conditions = JSON.stringify([found.nodes, found.hasController, found.causes.length])
    if (this.#conditions !== null && conditions !== this.#conditions) this.#onChange()
    this.#conditions = conditions
    return found
  }
}
