// The filters of searches, live views and replays. All users share the console's thread, so regular expressions use
// RE2, whose matching time grows only linearly with the size of a record.
import { RE2JS } from 're2js'
import { allOf, type Filter, parseFilterWith } from '../../../records/filter.ts'

const LENGTH_MAX = 1000
const PROGRAM_SIZE_MAX = 1000

/** Accepts the records that match all filters. Throws ERR_USAGE. */
export function filterOf(typed: readonly string[] = []): Filter {
  return allOf(typed.map(each => parseFilterWith(each, compile)))
}

function compile(expression: string): RE2JS {
  const compiled = expression.length > LENGTH_MAX ? null : RE2JS.compile(expression, RE2JS.DOTALL)
  if (compiled === null || compiled.programSize() > PROGRAM_SIZE_MAX)
    throw new Error('the regular expression is too large')
  return compiled
}
