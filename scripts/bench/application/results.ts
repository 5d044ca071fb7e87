// Judges, adds up and words the results of events.

import { STOCK } from '../client/names.ts'
import { figureOf } from '../summary.ts'
import { linesOf } from '../table.ts'
import { type Counts, NO_COUNTS } from './reports.ts'
import type { Result } from './round.ts'

const WORDS: Readonly<Record<keyof Counts, string>> = {
  confirmed: 'confirmed',
  lost: 'lost',
  lostSingles: 'of them single',
  skipped: 'skipped',
  twice: 'stored twice',
  twiceIdempotent: 'of them idempotent',
  outOfOrder: 'out of order',
  failedSends: 'failed sends',
  joins: 'joins',
  crashes: 'consumer crashes'
}
const COUNTS = Object.keys(WORDS) as (keyof Counts)[]
/** From this delay on, a line says whether the producer or the group took the time. */
const EXPLAINED_MS = 1500

/** True if the result breaks what moldau promises for this client. Times are not judged. */
export function isWrong(result: Result): boolean {
  const { client, event, lost, skipped, twiceIdempotent, outOfOrder, crashes, isStuck } = result
  if (isStuck || skipped > 0 || (event.needsFailover && crashes > 0)) return true
  const duplicates = client === STOCK && (event.name === 'restart' || !event.isPlanned) ? 0 : twiceIdempotent
  return lost + duplicates > 0 || (client !== STOCK && outOfOrder > 0)
}

export function sumOf(results: readonly Counts[]): Counts {
  const sum = { ...NO_COUNTS }
  for (const each of results) for (const name of COUNTS) sum[name] += each[name]
  return sum
}

export function countsText(counts: Counts): string {
  const shown = COUNTS.filter(name => counts[name] > 0 || name === 'lost' || name === 'skipped')
  return shown.map(name => `${counts[name]} ${WORDS[name]}`).join(', ')
}

export function resultText(result: Result): string {
  const { longestDelayMs, slowest, stopMs, failoverMs, notes, coordinated, isStuck } = result
  const times = [
    `longest delay ${longestDelayMs} ms${longestDelayMs < EXPLAINED_MS ? '' : ` (${slowest})`}`,
    ...(failoverMs === undefined ? [] : [`new leaders after ${failoverMs} ms`]),
    ...(stopMs === undefined ? [] : [`stopped after ${stopMs} ms`]),
    ...coordinated.map(group => `coordinator of ${group}`),
    ...(isStuck ? ['stuck'] : [])
  ]
  return [`${countsText(result)}; ${times.join(', ')}`, ...notes].join('\n    ')
}

/** A row for each client and kind of event. */
export function resultTable(results: readonly Result[]): string {
  const distinct = (of: (result: Result) => string) => [...new Set(results.map(of))]
  const rows = distinct(each => each.client).flatMap(client =>
    distinct(each => each.event.name).flatMap(event => {
      const own = results.filter(each => each.client === client && each.event.name === event)
      return own.length === 0 ? [] : [[client, event, own.length, ...cellsOf(own)].map(String)]
    })
  )
  const times = ['delay', 'failover', 'delay - failover', 'stop']
  return linesOf(
    ['client', 'event', 'events', 'at a coordinator', ...Object.values(WORDS), ...times],
    rows,
    false
  ).join('\n')
}

function cellsOf(results: readonly Result[]): (string | number)[] {
  const sum = sumOf(results)
  const time = (of: (result: Result) => number | undefined) => {
    const { median, max } = figureOf(results.flatMap(each => of(each) ?? []))
    return Number.isNaN(max) ? '-' : `${Math.round(median)}; ${max}`
  }
  return [
    results.filter(each => each.coordinated.length > 0).length,
    ...COUNTS.map(name => sum[name]),
    time(each => each.longestDelayMs),
    time(each => each.failoverMs),
    time(each => each.longestDelayMs - (each.failoverMs ?? Number.NaN)),
    time(each => each.stopMs)
  ]
}
