// Flags that consume, produce and replay have in common.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { type Place, parsePlace } from '../../remote/places.ts'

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

export function parseCount(text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text)
  throw new MoldauError('ERR_USAGE', `'${text}' is not a number of at least 1`)
}
