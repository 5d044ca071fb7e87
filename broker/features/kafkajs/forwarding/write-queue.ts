// The batches of one connection for one partition, from their refusal at this broker until their result. Pure.
//
// Invariant: a batch leaves only after all earlier ones, and several are in flight only to a leader that has accepted a
// batch in its current epoch. A broker that is becoming the leader of epoch 7 could refuse A, and append B a moment later.
// So A goes alone, and after its success B and C go together. Any failure, or epoch 8, makes them go one at a time again.
import assert from 'node:assert/strict'
import type { LeaderEpoch } from '../../../../protocol/types.ts'

export class WriteQueue<Batch> {
  /** In their order, each with whether it is in flight. */
  readonly #batches = new Map<Batch, boolean>()
  #inFlightCount = 0
  #acceptedEpoch: LeaderEpoch | null = null

  get isEmpty(): boolean {
    return this.#batches.size === 0
  }

  /** True if a new queue would behave in the same way. */
  get isBlank(): boolean {
    return this.isEmpty && this.#acceptedEpoch === null
  }

  add(batch: Batch): void {
    this.#batches.set(batch, false)
  }

  /** The batches to send now. One that `goesAlone` has no other in flight beside it. */
  take(leaderEpoch: LeaderEpoch, goesAlone: (batch: Batch) => boolean): Batch[] {
    const taken: Batch[] = []
    for (const [batch, isInFlight] of this.#batches) {
      if (isInFlight) continue
      const isAlone = leaderEpoch !== this.#acceptedEpoch || goesAlone(batch)
      if (isAlone && this.#inFlightCount > 0) break
      this.#batches.set(batch, true)
      this.#inFlightCount++
      taken.push(batch)
      if (isAlone) this.holdBack()
    }
    return taken
  }

  /** Gives out no further batch before all of those in flight have ended. */
  holdBack(): void {
    this.#acceptedEpoch = null
  }

  /** The leader of this epoch has accepted the batch. */
  succeeded(batch: Batch, leaderEpoch: LeaderEpoch): void {
    this.#landed(batch)
    this.#batches.delete(batch)
    // A batch that is held back may not have left yet, and the next one would overtake it.
    if (this.#inFlightCount === 0) this.#acceptedEpoch = leaderEpoch
  }

  /** A batch that `isRetried` keeps its place. */
  failed(batch: Batch, isRetried: boolean): void {
    this.#landed(batch)
    if (!isRetried) this.#batches.delete(batch)
    this.holdBack()
  }

  #landed(batch: Batch): void {
    assert(this.#batches.get(batch) === true, 'only a batch in flight has a result')
    this.#batches.set(batch, false)
    this.#inFlightCount--
  }
}
