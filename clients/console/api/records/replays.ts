// Replays that the page has started. They run in this process, and the page asks for their progress.
import { randomUUID } from 'node:crypto'
import { isFailure } from '../../../../protocol/failure.ts'
import type { Copy } from '../../../operations/replay-copy.ts'
import { type Part, timeFilters } from '../../../operations/replay-plan.ts'
import type { Replay } from '../../contract/contract.ts'

export interface RunningReplay {
  /** The replay ends when the login of this request is not valid any more (console-thread.ts). */
  readonly requestId: number
  readonly topic: string
  readonly into: string
}

interface Job {
  about: RunningReplay
  readonly copy: Copy
  readonly parts: readonly Part[]
  readonly warnings: readonly string[]
  readonly stop: AbortController
  state: 'running' | 'done' | 'stopped' | 'failed'
  error: string | null
}

/** Finished replays are evicted when the number of stored replays exceeds this limit. */
const KEPT_MAX = 100

export class Replays {
  readonly #jobs = new Map<string, Job>()

  get running(): number {
    return this.allRunning().length
  }

  allRunning(): (RunningReplay & { readonly id: string })[] {
    return [...this.#jobs].flatMap(([id, { state, about }]) => (state === 'running' ? [{ ...about, id }] : []))
  }

  /** `release` is called when the copy has ended. */
  start(
    about: RunningReplay,
    copy: Copy,
    range: Pick<Job, 'parts' | 'warnings'>,
    stop: AbortController,
    release: () => void
  ): string {
    const id = randomUUID()
    const job: Job = { about, copy, ...range, stop, state: 'running', error: null }
    this.#jobs.set(id, job)
    copy
      .run()
      .then(
        () => {
          job.state = job.error !== null ? 'failed' : stop.signal.aborted ? 'stopped' : 'done'
        },
        (error: Error) => {
          job.state = 'failed'
          job.error ??= isFailure(error) ? error.message : (error.stack ?? error.message)
        }
      )
      .finally(release)
    const ended = [...this.#jobs].filter(([, each]) => each.state !== 'running')
    if (this.#jobs.size > KEPT_MAX && ended[0] !== undefined) this.#jobs.delete(ended[0][0])
    return id
  }

  stop(id: string): void {
    this.#jobs.get(id)?.stop.abort()
  }

  /** From now on, the replay depends on the login of this request. So a program can replace its token in time. */
  renew(id: string, requestId: number): void {
    const job = this.#jobs.get(id)
    if (job !== undefined) job.about = { ...job.about, requestId }
  }

  /** Ends a replay whose user may not go on with it. */
  revoke({ requestId }: RunningReplay, reason: string): void {
    for (const job of this.#jobs.values()) {
      if (job.about.requestId !== requestId || job.state !== 'running') continue
      job.error = reason
      job.stop.abort()
    }
  }

  /** Null if the replay is not known, for example because the broker was started again. */
  view(id: string): Replay | null {
    const job = this.#jobs.get(id)
    if (job === undefined) return null
    const { copy, parts, state, error } = job
    const rest = state === 'running' || state === 'done' ? [] : copy.rest()
    return {
      ...rangeOf(parts),
      id,
      state,
      error,
      done: copy.done,
      copied: copy.written,
      notes: state === 'running' ? [] : copy.filter.notes().map(each => each.text),
      warnings: [...job.warnings],
      rest: rest.map(({ partition, from, to, times }) => ({
        partition,
        from,
        to,
        ...(times && { filters: timeFilters(times) })
      }))
    }
  }
}

export function rangeOf(parts: readonly Part[]): Pick<Replay, 'offsets' | 'first' | 'last'> {
  const firsts = parts.flatMap(each => each.first ?? [])
  const lasts = parts.flatMap(each => each.last ?? [])
  return {
    offsets: parts.reduce((sum, { from, to }) => sum + to - from, 0),
    first: firsts.length === 0 ? null : Math.min(...firsts),
    last: lasts.length === 0 ? null : Math.max(...lasts)
  }
}
