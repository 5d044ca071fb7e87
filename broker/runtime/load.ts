// The load that clients put on a partition or a broker, as one number that combines bytes and requests. The controller
// uses this number to place new leaders, and `moldau cluster balance` uses it to move existing leaders.
import type { Clock } from './clock.ts'

export interface Traffic {
  bytesIn: number
  bytesOut: number
  /** The number of appends plus the number of consumer fetches that returned records. */
  requests: number
}

interface Totals {
  allTopics(): { readonly bytesIn: number; readonly bytesOut: number; readonly produceRequests: number }
}

/** The fixed CPU cost of a request is roughly the cost of handling this many bytes. */
const REQUEST_BYTES = 16 * 1024
const SAMPLE_MS = 2000
/** Time constant of the moving average: the weight of past load falls to 1/e in this time. */
const MEMORY_MS = 60_000

export function loadOf({ bytesIn, bytesOut, requests }: Readonly<Traffic>): number {
  return bytesIn + bytesOut + requests * REQUEST_BYTES
}

/** Returns a function that gives the recent load of this broker per second. The returned function has to be called
 *  regularly. */
export function recentLoad(measures: Totals, clock: Clock): () => number {
  let sampledMs = clock.monotonicMs()
  let sampled = 0
  let average = 0
  return () => {
    const elapsedMs = clock.monotonicMs() - sampledMs
    if (elapsedMs >= SAMPLE_MS) {
      const { bytesIn, bytesOut, produceRequests } = measures.allTopics()
      // Count only Produce requests, because the fetch counter includes empty fetches of idle consumers and followers.
      const total = loadOf({ bytesIn, bytesOut, requests: produceRequests })
      const perSecond = ((total - sampled) * 1000) / elapsedMs
      average += (perSecond - average) * (1 - Math.exp(-elapsedMs / MEMORY_MS))
      sampled = total
      sampledMs += elapsedMs
    }
    return Math.round(average)
  }
}
