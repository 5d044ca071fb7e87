// Between two rebalances, a member handles the records of a partition one after another, and a seek decides the next one.
import type { Machine } from '../process/machine.ts'
import { keyOf, type Place } from './ledger.ts'

export class Sequence {
  readonly #machine: Machine
  /** By partition. */
  readonly #next = new Map<string, { offset: number; isSought: boolean }>()

  constructor(machine: Machine) {
    this.#machine = machine
  }

  forget(): void {
    this.#next.clear()
  }

  /** The offset -2 is the start, and -1 is not known. */
  sought(place: Place, offset: number): void {
    if (offset === -1) this.#next.delete(keyOf(place))
    else this.#next.set(keyOf(place), { offset, isSought: true })
  }

  handles(place: Place, offset: number): void {
    const { site, name } = this.#machine
    const next = this.#next.get(keyOf(place))
    this.#next.set(keyOf(place), { offset: offset + 1, isSought: false })
    if (next === undefined || offset === next.offset || !site.ledger.isSameSince(place.topic, this.#machine.startedMs))
      return
    const what = `${name} handles ${keyOf(place)}@${offset}`
    if (next.isSought && offset < next.offset) site.fail('seek-obeyed', `${what} after a seek to ${next.offset}`)
    const fromOffset = Math.max(next.offset, site.leaderOf(place)?.logStartOffset ?? offset)
    const skipped = site.ledger
      .recordsOf(place.topic)
      .find(each => each.partition === place.partition && each.offset >= fromOffset && each.offset < offset)
    if (skipped !== undefined)
      site.fail(next.isSought ? 'seek-obeyed' : 'nothing-skipped', `${what}, and has passed over ${skipped.offset}`)
  }
}
