// Conditions on records as people type them: key=customer-1, value=*paid*, value.customer.id=7, header:source=web,
// any=*paid*, value~"total":\d{4,}
import { MoldauError } from '../../protocol/failure.ts'
import type { LogRecord } from '../../protocol/records/records.ts'

export type Filter = (record: LogRecord) => boolean

const FORM = /^(?<field>any|key|(?:key|value)\.[^=~]+|value|header:[^=~]+)(?<operator>[=~])(?<text>.*)$/s

export const FILTERS_HELP = `A FILTER is
  key=customer-1    the key, the value or a header has this text
  value=*paid*      * stands for any text
  value.customer=7  a field of a JSON value; value.items.sku is any item's sku
  header:source=web
  any=*paid*        the key, the value or any header
  'value~"total":\\d{4,}'  a regular expression`

/** Compiles a regular expression in which a dot also matches line ends. */
type Compile = (expression: string) => Pick<RegExp, 'test'>

/** Throws ERR_USAGE for an invalid filter. The message lists the valid forms. */
export function parseFilter(typed: string): Filter {
  return parseFilterWith(typed, expression => new RegExp(expression, 'su'))
}

export function parseFilterWith(typed: string, compile: Compile): Filter {
  const { field = '', operator, text = '' } = FORM.exec(typed)?.groups ?? {}
  if (operator === undefined)
    throw new MoldauError('ERR_USAGE', `'${typed}' is not a filter; write key=TEXT, value=TEXT or header:NAME=TEXT`)
  const matches = operator === '=' ? matchText(text) : matchExpression(text, compile)
  // A missing key or value is compared like an empty one.
  if (field === 'key') return record => matches(record.key?.toString() ?? '')
  if (field === 'value') return record => matches(record.value?.toString() ?? '')
  if (field === 'any') {
    return ({ key, value, headers }) =>
      matches(key?.toString() ?? '') ||
      matches(value?.toString() ?? '') ||
      headers.some(each => matches(each.value?.toString() ?? ''))
  }
  if (field.startsWith('header:')) {
    const name = field.slice('header:'.length)
    return record => record.headers.some(each => each.key === name && matches(each.value?.toString() ?? ''))
  }
  const [part, ...path] = field.split('.') as ['key' | 'value', ...string[]]
  return record => fieldsAt(parsedJson(record[part]?.toString() ?? ''), path).some(each => matches(textOf(each)))
}

/** Returns undefined if the text is not JSON. */
function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Returns the values at a path in a JSON value. In an array, a name is looked up in each element, and a number selects
 *  one element. */
function fieldsAt(value: unknown, path: readonly string[]): readonly unknown[] {
  const [name, ...rest] = path
  if (name === undefined) return value === undefined ? [] : [value]
  if (typeof value !== 'object' || value === null) return []
  if (Array.isArray(value) && !/^\d+$/.test(name)) return value.flatMap(each => fieldsAt(each, path))
  return Object.hasOwn(value, name) ? fieldsAt((value as Record<string, unknown>)[name], rest) : []
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}

/** Returns a filter that accepts the records that match all given filters. */
export function allOf(filters: readonly Filter[]): Filter {
  return record => filters.every(matches => matches(record))
}

/** Compares a value with a text in which `*` stands for any characters. Searches for the parts between the `*` one
 *  after another, because a regular expression with several `.*` could take very long on large values. */
function matchText(text: string): (value: string) => boolean {
  const parts = text.split('*')
  if (parts.length === 1) return value => value === text
  const first = parts[0]!
  const last = parts.at(-1)!
  return value => {
    if (!value.startsWith(first)) return false
    let at = first.length
    for (const part of parts.slice(1, -1)) {
      const found = value.indexOf(part, at)
      if (found < 0) return false
      at = found + part.length
    }
    return value.length - last.length >= at && value.endsWith(last)
  }
}

function matchExpression(text: string, compile: Compile): (value: string) => boolean {
  let expression: ReturnType<Compile>
  try {
    expression = compile(text)
  } catch (error) {
    throw new MoldauError('ERR_USAGE', (error as Error).message, { cause: error })
  }
  return value => expression.test(value)
}
