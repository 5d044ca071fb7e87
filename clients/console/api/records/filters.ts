// The filters of searches, live views and replays. All users share the console's thread, so regular expressions use
// RE2, whose matching time grows only linearly with the size of a record.
import { RE2JS } from 're2js'
import { MoldauError } from '../../../../protocol/failure.ts'
import { Filter } from '../../../operations/records/filter/filter.ts'

const LENGTH_MAX = 1000
/** Each condition costs time for every record. */
const ALL_LENGTH_MAX = 16_384
const PROGRAM_SIZE_MAX = 1000

/** Accepts the records that match all filters. Throws ERR_USAGE. */
export function filterOf(typed: readonly string[] = [], nowMs = Date.now()): Filter {
  if (typed.join('').length > ALL_LENGTH_MAX) {
    throw new MoldauError('ERR_USAGE', `the filters have more than ${ALL_LENGTH_MAX} characters`)
  }
  return new Filter(typed, { compile, nowMs })
}

function compile(expression: string, ignoresCase: boolean): RE2JS {
  const flags = RE2JS.DOTALL | (ignoresCase ? RE2JS.CASE_INSENSITIVE : 0)
  const compiled = expression.length > LENGTH_MAX ? null : RE2JS.compile(expression, flags)
  if (compiled === null || compiled.programSize() > PROGRAM_SIZE_MAX)
    throw new Error('the regular expression is too large')
  return compiled
}
