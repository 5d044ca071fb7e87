// Parses a filter. docs/reference/record-filters.md has the grammar. It also accepts the spellings that people know from SQL,
// JavaScript, jq and JSONPath.
import { bareOperand, Scanner } from './scanner.ts'
import {
  type Condition,
  cited,
  type Expression,
  type Field,
  FilterRefusal,
  type Operand,
  type Order
} from './syntax.ts'

const DEPTH_MAX = 50
const SYMBOL = /===?|!==?|<>|<=|>=|=~|!~|[=~<>]/y
const WORD = /(?:in|between|i?like|contains|matches|starts[ _]?with|ends[ _]?with|exists)\b/iy
const NOT = /not(?=[\s(])/iy
const AND = /and(?=[\s(!]|$)|&&/iy
const OR = /or(?=[\s(!]|$)|\|\|/iy

/** Returns the refusal if the filter cannot be parsed. */
export function parseExpression(typed: string): Expression | FilterRefusal {
  const scanner = new Scanner(typed)
  try {
    const expression = anyOf(scanner, 0)
    if (scanner.next(/\)/y) !== null) scanner.refuse('this bracket was not opened', scanner.at - 1)
    if (scanner.at < typed.length) scanner.expected("'and' or 'or'")
    return expression
  } catch (error) {
    if (error instanceof FilterRefusal) return error
    throw error
  }
}

function anyOf(scanner: Scanner, depth: number): Expression {
  return joined(scanner, 'or', () => joined(scanner, 'and', () => single(scanner, depth)))
}

function joined(scanner: Scanner, kind: 'and' | 'or', part: () => Expression): Expression {
  const parts = [part()]
  while (scanner.next(kind === 'and' ? AND : OR) !== null) parts.push(part())
  return parts.length === 1 ? parts[0]! : { kind, parts }
}

const not = (part: Expression): Expression => ({ kind: 'not', part })

function single(scanner: Scanner, depth: number): Expression {
  if (depth > DEPTH_MAX) scanner.refuse(`a filter may have ${DEPTH_MAX} levels of brackets and 'not'`)
  if ((scanner.next(NOT) ?? scanner.take(/!/y)) !== null) return not(single(scanner, depth + 1))
  if (scanner.take(/(?:exists|has)(?=[\s(])/iy) !== null) {
    const field = inBrackets(scanner, () => scanner.field()) ?? scanner.field()
    return { kind: 'condition', field, operator: 'exists' }
  }
  return inBrackets(scanner, () => anyOf(scanner, depth + 1)) ?? condition(scanner)
}

/** Null if no bracket is next. */
function inBrackets<T>(scanner: Scanner, read: () => T): T | null {
  if (scanner.next(/\(/y) === null) return null
  const opened = scanner.at - 1
  const inner = read()
  if (scanner.next(/\)/y) !== null) return inner
  if (scanner.at === scanner.text.length) scanner.refuse('this bracket is not closed', opened)
  return scanner.expected("'and', 'or' or ')'")
}

function condition(scanner: Scanner): Expression {
  const field = scanner.field()
  const symbol = scanner.next(SYMBOL)
  if (symbol !== null) return withSymbol(scanner, field, symbol)
  if (scanner.take(/is\b/iy) !== null) {
    const isNegated = scanner.next(NOT) !== null
    if (scanner.next(/null\b/iy) === null) scanner.expected("'null' or 'not null'")
    return isNegated ? hasContent(field) : not(hasContent(field))
  }
  const isNegated = scanner.take(NOT) !== null
  const word = scanner.next(WORD)?.toLowerCase().replace(/[ _]/, '')
  if (word === undefined) {
    const { typed } = field
    if ('path' in field && field.path.length > 0 && scanner.peek(/[\p{L}\d ]+[=~<>]/uy) !== null) {
      scanner.refuseExplained('expected an operator; a name with a space needs quotes, as in value."first name"')
    }
    if (typed !== scanner.text.trim()) scanner.expected("an operator such as =, !=, >, ~, 'in' or 'exists'")
    return scanner.refuse(`${cited(typed)} is not a filter; write ${typed}=TEXT, ${typed}>NUMBER or ${typed} exists`)
  }
  const expression = withWord(scanner, field, word)
  return isNegated ? not(expression) : expression
}

const hasContent = (field: Field): Condition => ({ kind: 'condition', field, operator: 'has content' })

function withSymbol(scanner: Scanner, field: Field, symbol: string): Expression {
  const kind = 'condition'
  if (symbol.includes('~')) {
    const matches = regularExpression(scanner, field, symbol === '~')
    return symbol === '!~' ? not(matches) : matches
  }
  if (symbol === '=') {
    const turned = scanner.peek(/[<>](?=\s*-?[\d.]+(?:[\s)]|$))/y)
    if (turned !== null) scanner.refuseExplained(`'=${turned}' is not an operator; write ${turned}=`, scanner.at - 1)
    // Directly after `=`, any text is an operand, also the empty one.
    const isAdjacent = !/\s/.test(scanner.text.charAt(scanner.at - 2)) && scanner.peek(/\s+(?!and\b|or\b)/iy) === null
    return {
      kind,
      field,
      operator: '=',
      operand: isAdjacent ? (scanner.quoted() ?? unquotedText(scanner)) : operand(scanner)
    }
  }
  const compared = operand(scanner)
  if (/^[<>]=?$/.test(symbol)) return { kind, field, operator: symbol as Order, operand: compared }
  const isNegated = !symbol.startsWith('=')
  if (!compared.isQuoted && compared.text === 'null') return isNegated ? hasContent(field) : not(hasContent(field))
  const equals: Condition = { kind, field, operator: isNegated ? '=' : '==', operand: compared }
  return isNegated ? not(equals) : equals
}

function withWord(scanner: Scanner, field: Field, word: string): Expression {
  const kind = 'condition'
  if (word === 'exists') return { kind, field, operator: word }
  if (word === 'matches') return regularExpression(scanner, field, false)
  if (word === 'in')
    return { kind: 'or', parts: list(scanner).map(operand => ({ kind, field, operator: '=', operand })) }
  const first = inBrackets(scanner, () => operand(scanner)) ?? operand(scanner)
  if (word === 'like' || word === 'ilike' || word === 'contains') return { kind, field, operator: word, operand: first }
  if (word === 'between') {
    if (scanner.next(AND) === null) scanner.expected("'and' with the upper limit")
    const from: Condition = { kind, field, operator: '>=', operand: first }
    return { kind: 'and', parts: [from, { ...from, operator: '<=', operand: operand(scanner) }] }
  }
  const parts = word === 'startswith' ? [first.text, ''] : ['', first.text]
  return { kind, field, operator: '=', operand: { ...first, parts } }
}

function operand(scanner: Scanner, ends = ''): Operand {
  const isMissing = scanner.isAtEndOfCondition
  scanner.skipSpace()
  if (isMissing || scanner.peek(/[=<>~,\]]/y) !== null) scanner.expected('a number or a text')
  if (scanner.peek(/(?:key|value|\$)\.[a-z_]/iy) !== null) {
    scanner.refuseExplained('a field cannot be compared with another field; if this is a text, put it in quotes')
  }
  return scanner.quoted() ?? scanner.bare(ends)
}

function list(scanner: Scanner): readonly Operand[] {
  const open = scanner.next(/[([]/y) ?? scanner.expected('a list such as (paid, sent)')
  const close = open === '(' ? ')' : ']'
  const operands: Operand[] = []
  do {
    const item = operand(scanner, `,${close}`)
    if (!item.isQuoted && /\s/.test(item.text)) {
      scanner.refuseExplained('put commas between the items, and quotes around a text with spaces', item.at)
    }
    operands.push(item)
  } while (scanner.next(/,/y) !== null)
  if (scanner.take(open === '(' ? /\)/y : /\]/y) === null) scanner.expected(`',' or '${close}'`)
  return operands
}

function regularExpression(scanner: Scanner, field: Field, isTilde: boolean): Condition {
  const matches = (operand: Operand, ignoresCase = false): Condition => {
    return { kind: 'condition', field, operator: '~', operand, ignoresCase }
  }
  const isAdjacent = isTilde && scanner.peek(/\s/y) === null
  if (!isAdjacent && scanner.isAtEndOfCondition) scanner.expected('a regular expression')
  scanner.skipSpace()
  const { at } = scanner
  const slashed = isAdjacent ? null : scanner.take(/\/(?:[^\\/]|\\.)+\/i?/y)
  if (slashed !== null && scanner.isAtEndOfCondition) {
    return matches(bareOperand(slashed.slice(1, slashed.lastIndexOf('/')), at), slashed.endsWith('i'))
  }
  scanner.at = at
  // Quotes are frequent in expressions for JSON, such as "total":\d+. They enclose the expression only if it ends there.
  const keepsQuotes = isAdjacent && hasOwnQuotes(scanner, field)
  const inQuotes = keepsQuotes ? withQuotes(scanner) : scanner.quoted(true)
  if (inQuotes !== null && scanner.isAtEndOfCondition) return matches(inQuotes)
  scanner.at = at
  return matches(unquotedText(scanner))
}

function unquotedText(scanner: Scanner): Operand {
  const text = scanner.bare()
  scanner.hasUnquotedText = true
  return text
}

/** `value~"paid"` looks for a JSON string, with its quotes. Next to an anchor, a quote could never match. */
function hasOwnQuotes(scanner: Scanner, field: Field): boolean {
  const isWhole = field.root === 'any' || (field.root === 'value' && field.path.length === 0)
  return isWhole && scanner.peek(/"(?!\^)[^"]*(?<!\$)(?:"|$)/y) !== null
}

function withQuotes(scanner: Scanner): Operand | null {
  const { at } = scanner
  const text = scanner.take(/"[^"]*"/y)
  return text === null ? null : bareOperand(text, at)
}
