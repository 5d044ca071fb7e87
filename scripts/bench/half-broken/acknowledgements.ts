// What one client has had acknowledged, and when. Pure.

import { violationsOf } from '../../harness/ledger.ts'
import { Histogram } from '../histogram.ts'

interface Acknowledgement {
  readonly value: string
  /** The time of the first attempt. */
  readonly sentMs: number
  readonly atMs: number
}

export class Acknowledgements {
  readonly #ofPartitions: Acknowledgement[][]

  constructor(partitions: number) {
    this.#ofPartitions = Array.from({ length: partitions }, () => [])
  }

  add(partition: number, acknowledgement: Acknowledgement): void {
    this.#ofPartitions[partition]?.push(acknowledgement)
  }

  /** Whether each partition has acknowledged a record that was first sent after this time. */
  allTakeWritesSince(ms: number): boolean {
    return this.#ofPartitions.every(all => (all.at(-1)?.sentMs ?? Number.NEGATIVE_INFINITY) > ms)
  }

  /** The longest part of the period in which some partition has acknowledged nothing. */
  longestGapMs(fromMs: number, toMs: number): number {
    let longestMs = 0
    for (const all of this.#ofPartitions) {
      let lastMs = fromMs
      for (const { atMs } of all.filter(each => each.atMs > fromMs && each.atMs < toMs)) {
        longestMs = Math.max(longestMs, atMs - lastMs)
        lastMs = atMs
      }
      longestMs = Math.max(longestMs, toMs - lastMs)
    }
    return longestMs
  }

  /** Of the slowest partition, because a slow one has few records. Null if one has acknowledged nothing. */
  p99Ms(fromMs: number, toMs: number): number | null {
    const each = this.#ofPartitions.map(all => {
      const histogram = new Histogram()
      for (const { sentMs, atMs } of all) if (atMs > fromMs && atMs < toMs) histogram.record(atMs - sentMs)
      return histogram.at(0.99)
    })
    return each.some(Number.isNaN) ? null : Math.max(...each)
  }

  get count(): number {
    return this.#ofPartitions.reduce((sum, all) => sum + all.length, 0)
  }

  /** `logs` has the values of each partition. */
  lostIn(logs: readonly ReadonlySet<string>[]): number {
    return this.#ofPartitions.flatMap((acknowledged, index) =>
      violationsOf({ log: logs[index]?.entries() ?? [], acknowledged }, 'lost')
    ).length
  }
}
