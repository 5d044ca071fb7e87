// The search field: a text that occurs anywhere in a record, or conditions such as `key=customer-7 and value.total>12`.
import { parseExpression } from '../../../operations/records/filter/parser.ts'
import { FilterRefusal, quoted } from '../../../operations/records/filter/syntax.ts'
import { withoutZone } from '../../../operations/records/filter/zones.ts'

/** Such a text is certainly meant as a condition, so a mistake in it is reported. */
const BEGINS_AS_CONDITION = /^(any|key|value|(key|value)\.[^=~\s]+|header:[^=~]+)[=~]/
/** An operator, or the beginning of a field. */
const LIKE_CONDITION = /^[^=~<>]*[\w\])] ?(!?[=~]|[<>])|^[(!]*(not )?((key|value|headers?|\$)[.:[]|\.[a-z])/i
const HAS_TIME = /\d{4}-\d\d-\d\d|\bnow\b/i

/** Converts the search text to filters in the syntax of /api and `--filter`. */
export function filtersOf(typed: string): readonly string[] {
  const text = typed.trim()
  if (text === '') return []
  const conditions = withoutZone(text)
  if (parseExpression(conditions) instanceof FilterRefusal)
    return [BEGINS_AS_CONDITION.test(text) ? text : anywhere(text)]
  // The page shows times in the browser's zone, and the broker may have another.
  return [
    conditions === text && HAS_TIME.test(text)
      ? `${text} at time zone "${Intl.DateTimeFormat().resolvedOptions().timeZone}"`
      : text
  ]
}

/** The filter that finds a text in the key, the value or a header. */
export function anywhere(text: string): string {
  return `any=${quoted(`*${text}*`)}`
}

/** Why a search text that resembles a condition is searched for as a text. Null for all other search texts. */
export function whyNoCondition(typed: string): FilterRefusal | null {
  const text = typed.trim()
  if (!LIKE_CONDITION.test(text) || /^[{["<]/.test(text) || filtersOf(text)[0] !== anywhere(text)) return null
  return parseExpression(withoutZone(text)) as FilterRefusal
}
