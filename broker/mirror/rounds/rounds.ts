// Repeats one kind of a mirror's work, never twice at once, and keeps the outcome of the last round.
import { isFailure } from '../../../protocol/failure.ts'
import { firstLines } from '../../../protocol/listing.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { MirrorContext } from '../context.ts'
import type { Round } from '../reports.ts'

export type Findings = Pick<Round, 'obstacles' | 'notes'>

export const NO_FINDINGS: Findings = { obstacles: [], notes: [] }
/** A pause is at least this many times as long as a round that has succeeded, so a large source is asked less often. */
const PAUSE_FACTOR = 4
const PAUSE_MS_MAX = 60_000
const HURRIED_MS = 100
const LINES_MAX = 20

export class Rounds {
  readonly #context: MirrorContext
  readonly #name: string
  readonly #work: () => Promise<Findings>
  #findings = NO_FINDINGS
  #failure: string | null = null
  #succeededMs: number | null = null
  #timer: Timer | null = null
  #dueMs = Number.POSITIVE_INFINITY
  #endedMs = Number.NEGATIVE_INFINITY
  #isBusy = false
  #isHurried = false
  #waiting: (() => void)[] = []

  constructor(context: MirrorContext, name: string, work: () => Promise<Findings>) {
    this.#context = context
    this.#name = name
    this.#work = work
  }

  get report(): Round {
    const nowMs = this.#context.parts.clock.monotonicMs()
    const { obstacles, notes } = this.#findings
    const ageMs = this.#succeededMs === null ? -1 : Math.round(nowMs - this.#succeededMs)
    return {
      ageMs,
      failure: this.#failure,
      obstacles: firstLines(obstacles, LINES_MAX),
      notes: firstLines(notes, LINES_MAX)
    }
  }

  hurry(): void {
    if (this.#isBusy) this.#isHurried = true
    else this.#schedule(Math.max(0, this.#endedMs + HURRIED_MS - this.#context.parts.clock.monotonicMs()))
  }

  /** Resolves after a round that has begun after this call. */
  next(): Promise<void> {
    if (!this.#context.isRunning) return Promise.resolve()
    return new Promise(resolve => {
      this.#waiting.push(resolve)
      this.hurry()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    for (const resolve of this.#waiting.splice(0)) resolve()
  }

  #schedule(ms: number): void {
    const { clock } = this.#context.parts
    if (!this.#context.isRunning || clock.monotonicMs() + ms >= this.#dueMs) return
    this.#timer?.cancel()
    this.#dueMs = clock.monotonicMs() + ms
    this.#timer = clock.after(ms, () => void this.#run())
  }

  async #run(): Promise<void> {
    const { clock, config } = this.#context.parts
    const waiting = this.#waiting.splice(0)
    const startMs = clock.monotonicMs()
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#isBusy = true
    this.#isHurried = false
    try {
      this.#findings = await this.#work()
      this.#succeededMs = startMs
      this.#noteFailure(null)
    } catch (error) {
      this.#noteFailure(error as Error)
    }
    this.#isBusy = false
    this.#endedMs = clock.monotonicMs()
    for (const resolve of waiting) resolve()
    const tookMs = this.#failure === null ? this.#endedMs - startMs : 0
    const pauseMs = Math.max(
      config.get('moldau.mirror.refresh.interval.ms'),
      Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * tookMs)
    )
    this.#schedule(this.#isHurried ? HURRIED_MS : pauseMs)
  }

  #noteFailure(error: Error | null): void {
    const { parts, mirror, isRunning } = this.#context
    const facts = { mirror: mirror.name, of: this.#name }
    const hadFailed = this.#failure !== null
    this.#failure = error?.message ?? null
    if (!isRunning) return
    if (error !== null && !isFailure(error)) parts.logger.error({ ...facts, err: error }, 'mirror-failed')
    else if (error !== null && !hadFailed) parts.logger.warn({ ...facts, reason: error.message }, 'mirror-interrupted')
    else if (error === null && hadFailed) parts.logger.info(facts, 'mirror-continues')
  }
}
