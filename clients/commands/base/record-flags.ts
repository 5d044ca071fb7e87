// Flags that consume, produce and replay have in common.
import { Option } from 'commander'
import { parseAge } from '../../../broker/config/units.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Place } from '../../operations/ranges.ts'
import { parsePlace } from '../../operations/requests/places.ts'
import type { RangeOptions } from '../../operations/requests/spans.ts'
import { note } from './print.ts'

/** Wraps `parse` as a parser for a commander option, so that its error messages name the flag. */
export function parsed<T>(flag: string, parse: (text: string) => T): (text: string) => T {
  return text => {
    try {
      return parse(text)
    } catch (error) {
      if (!isFailure(error, 'ERR_USAGE')) throw error
      throw new MoldauError('ERR_USAGE', `${flag}: ${error.message}`, { cause: error })
    }
  }
}

/** Like `parsed`, for options that may be repeated. */
export function parsedList<T>(
  flag: string,
  parse: (text: string) => T | readonly T[]
): (text: string, earlier: readonly T[] | undefined) => readonly T[] {
  const one = parsed(flag, parse)
  return (text, earlier = []) => earlier.concat(one(text))
}

export const PLACES_HELP = `A PLACE is an offset or a time:
  4                 an offset
  -10               this many records before the end of each partition
  2026-12-18T09:00  a time, local or with a zone (2026-12-18T09:00Z)
  2h, 1h30m         this long ago
  start, end`

export function parsePlaceOf(flag: string): (text: string) => Place {
  return parsed(flag, text => parsePlace(text))
}

export function exactOption(): Option {
  return new Option(
    '--exact',
    'select records by their timestamps (default, except on Apache Kafka, where it reads to the end)'
  )
}

export function noExactOption(): Option {
  const description = 'a time stands for the first offset that has reached it, so late records are included'
  return new Option('--no-exact', description)
}

/** An explicit --no-exact would override what --max-lateness implies. */
export function checkRangeFlags({ exact, maxLateness }: Pick<RangeOptions, 'exact' | 'maxLateness'>): void {
  if (exact === false && maxLateness !== undefined)
    throw new MoldauError('ERR_USAGE', '--max-lateness cannot be used with --no-exact')
}

export function openTransactionsOption(): Option {
  const description = 'wait for the outcome of open transactions (default), or stop before their first record'
  return new Option('--open-transactions <MODE>', description).choices(['wait', 'stop'])
}

export function noteWarnings(warnings: readonly string[]): void {
  for (const each of warnings) note(`moldau: ${each}`)
}

export function latenessOption(): Option {
  return new Option(
    '--max-lateness <AGE>',
    'like --exact, but stop at the first record that is this much later than --to'
  )
    .argParser(parsed('--max-lateness', parseLateness))
    .implies({ exact: true })
}

function parseLateness(text: string): number {
  const ms = text === '0' ? 0 : parseAge(text)
  if (ms === null) throw new MoldauError('ERR_USAGE', `'${text}' is not a duration, such as 10m or 1h`)
  return ms
}

export function parseCount(text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text)
  throw new MoldauError('ERR_USAGE', `'${text}' is not a number of at least 1`)
}

export function allowExpiredOption(): Option {
  return new Option('--allow-expired', "write records although the topic's retention has passed their timestamps")
}

export function allowMissingOption(): Option {
  return new Option('--allow-missing', 'succeed although records of the range have been deleted')
}
