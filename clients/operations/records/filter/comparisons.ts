// Turns the operator and the operand of a condition into a test for the content of a field.
import { parseAge } from '../../../../broker/config/units.ts'
import { parseIsoTime, type Time, type Zone } from '../../iso-time.ts'
import type { Content } from './fields.ts'
import { compareNumbers, compareTexts, epochMsOf, isNumber } from './quantities.ts'
import { type Condition, cited, type Field, FilterRefusal, type Operand, type Order } from './syntax.ts'

/** Null if the content cannot be compared with the operand, such as a word with a number. */
export type Comparison = (content: Content) => boolean | null

/** Compiles a regular expression in which a dot also matches line ends. */
export type Compile = (expression: string, ignoresCase: boolean) => Pick<RegExp, 'test'>

export interface Context {
  readonly typed: string
  readonly compile: Compile
  readonly nowMs: number
  readonly zone: Zone
}

const HOLDS: Readonly<Record<Order, (sign: number) => boolean>> = {
  '<': sign => sign < 0,
  '<=': sign => sign <= 0,
  '>': sign => sign > 0,
  '>=': sign => sign >= 0
}
const TIMES = 'write 2026-12-18, 2026-12-18T09:00, 2026-12-18T09:00Z or now-2h'

/** Throws a FilterRefusal if the operand does not suit the operator or the field. */
export function comparisonOf(condition: Condition, context: Context): Comparison {
  switch (condition.operator) {
    case 'exists':
      return ({ type }) => type !== 'absent'
    case 'has content':
      return ({ type }) => type !== 'absent' && type !== 'null'
    case '=':
    case '==':
      return equality(condition.field, condition.operand, condition.operator === '==', context)
    case 'contains':
      return ({ text, type }) => type !== 'array' && text.includes(condition.operand.text)
    case 'like':
    case 'ilike':
      return like(condition.operand, condition.operator === 'ilike', context)
    case '~':
      return regularExpression(condition.operand, condition.ignoresCase, context)
    default: {
      const holds = HOLDS[condition.operator]
      const compare = ordering(condition.field, condition.operand, context)
      return content => {
        const sign = content.type === 'text' || content.type === 'number' ? compare(content) : null
        return sign === null ? null : holds(sign)
      }
    }
  }
}

function equality(field: Field, operand: Operand, isByValue: boolean, context: Context): Comparison {
  const { text, parts, isQuoted } = operand
  if (field.root === 'timestamp') {
    const { ms, endMs } = timestampOf(operand, context)
    return content => Number(content.text) >= ms && Number(content.text) < endMs
  }
  if (field.root === 'partition' || field.root === 'offset') {
    const compare = ordering(field, operand, context)
    return content => compare(content) === 0
  }
  if (parts.length > 1) return content => hasParts(content.text, parts)
  const time = isByValue ? parseIsoTime(text, context.zone) : null
  if (time !== null) return content => msOf(content, context.zone) === time.ms
  if (isQuoted || !isAmount(text)) return content => content.text === text
  return content => {
    const isByNumber = (isByValue || content.type === 'number') && isAmount(content.text)
    return isByNumber ? compareNumbers(content.text, text) === 0 : content.text === text
  }
}

/** Digits after a zero or a plus sign are rather a code, such as a postcode or a telephone number. */
export const isAmount = (text: string): boolean => isNumber(text) && !/^-?0\d|^\+/.test(text)

/** Searches for the parts one after another, because a regular expression with several `.*` could take very long on
 *  large values. */
function hasParts(text: string, parts: readonly string[]): boolean {
  const first = parts[0]!
  const last = parts.at(-1)!
  if (!text.startsWith(first)) return false
  let at = first.length
  for (const part of parts.slice(1, -1)) {
    const found = text.indexOf(part, at)
    if (found < 0) return false
    at = found + part.length
  }
  return text.length - last.length >= at && text.endsWith(last)
}

/** As in SQL, `%` stands for any text and `_` for one character. */
function like(operand: Operand, ignoresCase: boolean, context: Context): Comparison {
  const pieces = operand.parts.join('%').split(/(?<!\\)%/)
  const finders = pieces.map((piece, index) => {
    const source = piece.replace(/\\[%_]|[_$()*+.?[\\\]^{|}]/g, each => {
      return each === '_' ? '.' : each.length === 2 ? each.charAt(1) : `\\${each}`
    })
    const anchored = `${index === 0 ? '^' : ''}${source}${index === pieces.length - 1 ? '$' : ''}`
    if (piece.length > 1000) throw new FilterRefusal(context.typed, operand.at, 'this pattern is too long')
    return new RegExp(anchored, ignoresCase ? 'gisu' : 'gsu')
  })
  return ({ text }) => {
    let at = 0
    return finders.every(finder => {
      finder.lastIndex = at
      const isFound = finder.test(text)
      at = finder.lastIndex
      return isFound
    })
  }
}

function regularExpression({ text, at }: Operand, ignoresCase: boolean, { typed, compile }: Context): Comparison {
  try {
    const expression = compile(text, ignoresCase)
    return content => expression.test(content.text)
  } catch (error) {
    throw new FilterRefusal(typed, at, (error as Error).message)
  }
}

/** The operand decides whether numbers, times or texts are compared. */
function ordering(field: Field, operand: Operand, context: Context): (content: Content) => number | null {
  const { text, isQuoted, at } = operand
  const refuse = (why: string): never => {
    throw new FilterRefusal(context.typed, at, `${cited(text)} ${why}`)
  }
  if (field.root === 'timestamp') {
    const { ms } = timestampOf(operand, context)
    return content => Number(content.text) - ms
  }
  if (isNumber(text)) {
    return content => (isNumber(content.text.trim()) ? compareNumbers(content.text.trim(), text) : null)
  }
  if (field.root === 'partition' || field.root === 'offset') refuse('is not a number')
  const ms = parseIsoTime(text, context.zone)?.ms ?? (isQuoted ? null : relativeMsOf(text, context.nowMs))
  if (ms !== null) {
    return content => {
      const found = msOf(content, context.zone)
      return found === null ? null : found - ms
    }
  }
  if (/^\d{4}-\d\d?-\d|^\d\d?[./]\d\d?[./]\d{4}/.test(text)) refuse(`is not a time; ${TIMES}`)
  if (!isQuoted && /^[-+$\u20ac]?\d|^now\b|\s/i.test(text)) {
    const reason = `${cited(text)} is neither a number nor a time; to compare texts, put it in quotes`
    throw new FilterRefusal(context.typed, at, reason)
  }
  return content => (content.type === 'number' ? null : compareTexts(content.text, text))
}

function msOf({ text }: Content, zone: Zone): number | null {
  return isNumber(text) ? epochMsOf(Number(text)) : (parseIsoTime(text, zone)?.ms ?? null)
}

/** Parses `now`, `now-2h` and `now+1d`. */
function relativeMsOf(text: string, nowMs: number): number | null {
  const [found, sign, age = '0s'] = /^now(?:\(\))?(?: ?([-+]) ?(\w+))?$/i.exec(text) ?? []
  const ageMs = found === undefined ? null : parseAge(age)
  return ageMs === null ? null : nowMs + (sign === '-' ? -ageMs : ageMs)
}

function timestampOf({ text, at }: Operand, { typed, nowMs, zone }: Context): Time {
  // A number of ten digits is the seconds of a date of our time; as milliseconds it would be in the year 1970.
  const count = /^-?\d+$/.test(text) ? Number(text) * (/^\d{10}$/.test(text) ? 1000 : 1) : null
  const ms = count ?? relativeMsOf(text, nowMs) ?? relativeMsOf(`now-${text}`, nowMs)
  const time = ms === null ? parseIsoTime(text, zone) : { ms, endMs: ms + 1 }
  if (time === null) throw new FilterRefusal(typed, at, `${cited(text)} is not a time; ${TIMES}`)
  return time
}
