// Repeats background work on soft-deleted or paused topics while the broker runs and there are such topics.
import { Rounds } from '../../runtime/rounds.ts'
import type { UndeleteParts } from './parts.ts'

interface Task {
  readonly intervalMs: number
  isNeeded(): boolean
  work(): Promise<void>
}

export class Upkeep {
  readonly #task: Task
  readonly #rounds: Rounds
  #isStarted = false

  constructor({ clock, logger }: UndeleteParts, task: Task) {
    this.#task = task
    this.#rounds = new Rounds({
      clock,
      work: () => task.work(),
      ignores: () => !this.#isStarted,
      onFirstFailure: error => logger.warn({ err: error }, 'kept-topics-upkeep-failed'),
      onBug: error => logger.error({ err: error }, 'kept-topics-upkeep-failed'),
      onEnd: () => this.schedule(task.intervalMs)
    })
  }

  get isStarted(): boolean {
    return this.#isStarted
  }

  get isWorking(): boolean {
    return this.#rounds.isRunning
  }

  start(): void {
    this.#isStarted = true
    this.schedule(0)
  }

  stop(): void {
    this.#isStarted = false
    this.#rounds.cancel()
  }

  schedule(delayMs: number): void {
    if (this.#isStarted && this.#task.isNeeded()) this.#rounds.within(delayMs)
  }
}
