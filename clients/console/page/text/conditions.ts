// The search field: a text that occurs anywhere in a record, or conditions such as `key=customer-7 and value.total>12`.
import { parseExpression } from '../../../records/filter/parser.ts'
import { FilterRefusal, quoted } from '../../../records/filter/syntax.ts'

const PLAIN_FORM = /^(any|key|value|(key|value)\.[^=~\s]+|header:[^=~]+)[=~]/
/** An operator, or the beginning of a field. */
const LIKE_CONDITION = /^[^=~<>]*[\w\])] ?(!?[=~]|[<>])|^[(!]*(not )?((key|value|headers?|\$)[.:[]|\.[a-z])/i

/** Converts the search text to filters in the syntax of /api and `--filter`. */
export function filtersOf(typed: string): readonly string[] {
  const text = typed.trim()
  if (text === '') return []
  const whole = parseExpression(text)
  const parts = text.split(/\s+and\s+/i)
  const isWrong = whole instanceof FilterRefusal
  // Separate filters keep the plain form, in which a text needs no quotes.
  const isList =
    isWrong || (whole.kind === 'and' && parts.every(each => !(parseExpression(each) instanceof FilterRefusal)))
  if (isList && parts.every(each => PLAIN_FORM.test(each))) return parts
  return [isWrong ? anywhere(text) : text]
}

/** The filter that finds a text in the key, the value or a header. */
export function anywhere(text: string): string {
  return /^[\p{L}\d\s.,:@_/-]*$/u.test(text) ? `any=*${text}*` : `any=${quoted(`*${text}*`)}`
}

/** Why a search text that resembles a condition is searched for as a text. Null for all other search texts. */
export function whyNoCondition(typed: string): FilterRefusal | null {
  const text = typed.trim()
  if (!LIKE_CONDITION.test(text) || /^[{["<]/.test(text) || filtersOf(text)[0] !== anywhere(text)) return null
  return parseExpression(text) as FilterRefusal
}
