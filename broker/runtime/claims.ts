// Remembers the latest run of each seek, redrive or replay, so that two tools do not execute the same action together.
// This is only in memory. After a restart, a run that is in progress claims its action again within seconds.
import { CLAIM_MS } from '../../protocol/constants.ts'

/** The actions that were claimed longest ago are forgotten beyond this number. */
const ACTIONS_MAX = 10_000

export class Claims {
  readonly #actions = new Map<string, { readonly lastRun: string; readonly untilMs: number }>()

  /** The result changes when a run begins or ends. It is empty if no run is known. */
  lastRun(action: string): string {
    return this.#actions.get(action)?.lastRun ?? ''
  }

  /** Begins or renews a run, unless another one holds the action, or has followed `expected`. Null expects any. */
  hold(action: string, runId: string, expected: string | null, nowMs: number): void {
    const last = this.#actions.get(action)
    const isFree = last === undefined || (last.untilMs <= nowMs && (expected === null || expected === last.lastRun))
    if (!isFree && last.lastRun !== runId) return
    this.#actions.delete(action)
    this.#actions.set(action, { lastRun: runId, untilMs: nowMs + CLAIM_MS })
    if (this.#actions.size > ACTIONS_MAX) this.#actions.delete(this.#actions.keys().next().value as string)
  }

  end(action: string, runId: string, nowMs: number): void {
    if (this.#actions.get(action)?.lastRun !== runId) return
    this.#actions.set(action, { lastRun: `${runId} ended`, untilMs: nowMs })
  }
}
