// The plain form of a filter: a field, the first `=` or `~`, and all the rest as one text. It needs no quotes, whatever
// the text contains. Scripts rely on it, so a record that matches a filter in this reading is always found.
import { bareOperand } from './scanner.ts'
import type { Condition, Expression, Field } from './syntax.ts'

const FORM = /^(?<name>any|key|(?:key|value)\.[^=~]+|value|header:[^=~]+)(?<operator>[=~])(?<text>.*)$/s

export type PlainForm = Extract<Condition, { operand: unknown }>

/** Null if the filter does not have the plain form. */
export function plainFormOf(typed: string): PlainForm | null {
  const { name, operator, text = '' } = FORM.exec(typed)?.groups ?? {}
  if (name === undefined) return null
  const common = { kind: 'condition', field: fieldOf(name), operand: bareOperand(text, name.length + 1) } as const
  return operator === '=' ? { ...common, operator } : { ...common, operator: '~', ignoresCase: false }
}

function fieldOf(typed: string): Field {
  if (typed === 'any') return { root: typed, typed }
  if (typed.startsWith('header:')) return { root: 'header', name: typed.slice('header:'.length), typed }
  const [root, ...path] = typed.split('.') as ['key' | 'value', ...string[]]
  return { root, path, typed }
}

/** Whether the filter is a text or a regular expression beyond doubt, such as `value=*salt or pepper*`. */
export function isClearlyPlain({ field, operator, operand: { text } }: PlainForm): boolean {
  if (/[\s<>!]/.test(field.typed)) return false
  if (
    /(?:\s(?:and|or)\s|&&|\|\|)[\s(!]{0,9}(?:not |[\w.:$-]{1,200} ?(?:[=~<>]|!=)|(?:key|value|header)[.:])/i.test(text)
  ) {
    return false
  }
  return operator === '~' || /^\*[^*]*\*$/.test(text)
}

/** Whether the plain form names a field such as `total>`, which is rather a field and a part of an operator. */
export function isImplausible({ field }: PlainForm): boolean {
  return /[<>!]$|\s(?:[<>]|and|or|&&|\|\|)\s/i.test(field.typed)
}

/** Which readings count for a filter that has both. */
export function readingsOf(plain: PlainForm, expression: Expression): 'plain' | 'expression' | 'both' {
  if (expression.kind !== 'condition') {
    // As one regular expression, `key~a || key=b` has an empty alternative, and would match every record.
    return hasAlternatives(plain) && plain.operand.text.includes('||') ? 'expression' : 'both'
  }
  if (expression.operator !== plain.operator || expression.field.typed !== plain.field.typed) return 'both'
  const isSameField = JSON.stringify(expression.field) === JSON.stringify(plain.field)
  const { text, isQuoted } = expression.operand
  if (!isSameField || isQuoted) return 'both'
  if (text === plain.operand.text) return 'expression'
  // Spaces at the ends of a regular expression are a part of it. Without its space, `key= *` would match every record.
  return (plain.operator === '~' || text === '*') && text === plain.operand.text.trim() ? 'plain' : 'both'
}

/** Whether the filter is a regular expression with a `|` outside of all brackets. */
export function hasAlternatives({ operator, operand }: PlainForm): boolean {
  if (operator !== '~') return false
  let depth = 0
  for (const one of operand.text.replace(/\\./gs, '')) {
    if (one === '|' && depth === 0) return true
    if (one === '(' || one === '[') depth++
    else if (one === ')' || one === ']') depth--
  }
  return false
}
