// When the rounds of one kind of a mirror's work are due, and what the last one has found.

import type { Round } from '../../../../protocol/calls/mirror.ts'
import { firstLines } from '../../../../protocol/listing.ts'
import { Rounds } from '../../../runtime/rounds.ts'
import type { MirrorContext } from '../context.ts'
import type { Matcher } from '../patterns.ts'
import { OtherCluster } from '../source/source.ts'

export interface Obstacle {
  /** Null if it stands in the way of all topics. */
  readonly topic: string | null
  readonly text: string
}

export interface Findings {
  readonly obstacles: readonly Obstacle[]
  readonly notes: readonly string[]
  /** When the source was read, on the monotonic clock, if that may have been before this round. */
  readonly readMs?: number
}

export function obstaclesOf(topic: string | null, texts: readonly string[]): Obstacle[] {
  return texts.map(text => ({ topic, text }))
}

export const NO_FINDINGS: Findings = { obstacles: [], notes: [] }
/** A pause is at least this many times as long as a round that has succeeded, so a large source is asked less often. */
const PAUSE_FACTOR = 4
const PAUSE_MS_MAX = 60_000
const HURRIED_MS = 100
const LINES_MAX = 20

export class MirrorSchedule {
  readonly #context: MirrorContext
  readonly #rounds: Rounds
  #findings = NO_FINDINGS
  #succeededMs: number | null = null
  #beganMs = 0
  #endedMs = Number.NEGATIVE_INFINITY
  #isHurried = false
  #isStopped = false
  #waitingForNext: (() => void)[] = []
  #waitingForCurrent: (() => void)[] = []

  constructor(context: MirrorContext, name: string, work: () => Promise<Findings>) {
    const { clock, logger } = context.parts
    const facts = { mirror: context.mirror.name, of: name }
    this.#context = context
    this.#rounds = new Rounds({
      clock,
      work: () => this.#round(work),
      ignores: () => !context.isRunning,
      onFirstFailure: error => logger.warn({ ...facts, reason: error.message }, 'mirror-interrupted'),
      onBug: err => logger.error({ ...facts, err }, 'mirror-failed'),
      onResumed: () => logger.info(facts, 'mirror-continues'),
      onEnd: error => {
        this.#isStopped = error instanceof OtherCluster
        this.#ended(error === null)
      }
    })
  }

  reportFor(isChosen: Matcher): Round {
    const nowMs = this.#context.parts.clock.monotonicMs()
    const { notes } = this.#findings
    const obstacles = this.#findings.obstacles
      .filter(each => each.topic === null || isChosen(each.topic))
      .map(each => each.text)
    const ageMs = this.#succeededMs === null ? -1 : Math.round(nowMs - this.#succeededMs)
    return {
      ageMs,
      failure: this.#rounds.failure,
      isStopped: this.#isStopped,
      obstacles: firstLines(obstacles, LINES_MAX),
      notes: firstLines(notes, LINES_MAX)
    }
  }

  hurry(): void {
    if (this.#rounds.isRunning) this.#isHurried = true
    else this.#schedule(Math.max(0, this.#endedMs + HURRIED_MS - this.#context.parts.clock.monotonicMs()))
  }

  /** Resolves after a round that has begun after this call. */
  next(): Promise<void> {
    if (!this.#context.isRunning) return Promise.resolve()
    return new Promise(resolve => {
      this.#waitingForNext.push(resolve)
      this.hurry()
    })
  }

  stop(): void {
    this.#rounds.cancel()
    for (const resolve of this.#waitingForNext.splice(0)) resolve()
  }

  #schedule(ms: number): void {
    if (this.#context.isRunning) this.#rounds.within(ms)
  }

  async #round(work: () => Promise<Findings>): Promise<void> {
    this.#waitingForCurrent = this.#waitingForNext.splice(0)
    this.#beganMs = this.#context.parts.clock.monotonicMs()
    this.#isHurried = false
    this.#findings = await work()
    this.#succeededMs = this.#findings.readMs ?? this.#beganMs
  }

  #ended(hasSucceeded: boolean): void {
    const { clock, config } = this.#context.parts
    this.#endedMs = clock.monotonicMs()
    for (const resolve of this.#waitingForCurrent.splice(0)) resolve()
    const tookMs = hasSucceeded ? this.#endedMs - this.#beganMs : 0
    const pauseMs = Math.max(
      config.get('moldau.mirror.refresh.interval.ms'),
      Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * tookMs)
    )
    this.#schedule(this.#isHurried ? HURRIED_MS : pauseMs)
  }
}
