// Reads a histogram from moldau's /metrics: the processor time of each turn (iteration) of the event loop. The counts
// only grow, so the difference between two readings covers the time between them.

const NAME = 'moldau_loop_turn_cpu_seconds'

/** The buckets of the histogram. `count` is the number of turns that took at most `boundMs`. The last bucket has no
 *  upper bound. */
export type Turns = readonly { readonly boundMs: number; readonly count: number }[]

export function turnsIn(text: string): Turns {
  const lines = text.matchAll(new RegExp(`^${NAME}_bucket\\{le="([^"]+)"\\} (\\d+)`, 'gm'))
  return [...lines].map(([, bound, count]) => ({
    boundMs: bound === '+Inf' ? Number.POSITIVE_INFINITY : Number(bound) * 1000,
    count: Number(count)
  }))
}

/** Returns the upper bound of the bucket that contains this quantile of all turns since `before`. Returns NaN if there
 *  were no turns. */
export function turnMs(before: Turns, after: Turns, quantile: number): number {
  const since = after.map(({ boundMs, count }, index) => ({ boundMs, count: count - (before[index]?.count ?? 0) }))
  const total = since.at(-1)?.count ?? 0
  if (total === 0) return Number.NaN
  return since.find(each => each.count >= total * quantile)?.boundMs ?? Number.NaN
}

/** Returns an empty list if the broker has no metrics. */
export async function lookAtTurns(url: string | undefined): Promise<Turns> {
  if (url === undefined) return []
  try {
    const answer = await fetch(url)
    return answer.ok ? turnsIn(await answer.text()) : []
  } catch {
    return []
  }
}
