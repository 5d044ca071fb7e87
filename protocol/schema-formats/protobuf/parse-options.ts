// Reads options from .proto text. Their values are in Protobuf's text format.
import { type Literal, NESTING_MAX, type Option, word } from './model.ts'
import type { Scanner } from './scanner.ts'

/** What follows the keyword `option`. */
export function optionStatement(scanner: Scanner): Option {
  const found = option(scanner)
  scanner.expect(';')
  return found
}

/** The options in square brackets, if any. `default` and `json_name` come last, as in Confluent's stored text. */
export function bracketOptions(scanner: Scanner): Option[] {
  const options: Option[] = []
  if (!scanner.takes('[')) return options
  while (scanner.token !== ']') {
    options.push(option(scanner))
    if (!scanner.takes(',')) break
  }
  scanner.expect(']')
  const rank = ({ name }: Option): number => ['default', 'json_name'].indexOf(name[0] as string)
  return options.sort((one, other) => rank(one) - rank(other))
}

function option(scanner: Scanner): Option {
  const name: string[] = []
  do {
    if (scanner.takes('(')) {
      name.push(`(${scanner.path('the name of an option')})`)
      scanner.expect(')')
    } else name.push(scanner.name('the name of an option'))
  } while (scanner.takes('.'))
  scanner.expect('=')
  return { name, value: literal(scanner, name.length - 1) }
}

function literal(scanner: Scanner, depth: number): Literal {
  if (depth > NESTING_MAX) scanner.fail(`an option is nested more than ${NESTING_MAX} levels deep`)
  if (scanner.kind === 'string') return { kind: 'string', bytes: scanner.string('a value') }
  if (scanner.takes('{')) return message(scanner, '}', depth + 1)
  if (scanner.takes('<')) return message(scanner, '>', depth + 1)
  if (scanner.takes('[')) return list(scanner, depth)
  const sign = scanner.takes('-') ? '-' : ''
  if (sign === '') scanner.takes('+')
  return word(sign + (scanner.kind === 'number' ? scanner.next() : scanner.path('a value')))
}

function list(scanner: Scanner, depth: number): Literal {
  const items: Literal[] = []
  while (scanner.token !== ']') {
    if (scanner.token === '[') scanner.fail('a list cannot contain a list')
    items.push(literal(scanner, depth))
    if (!scanner.takes(',')) break
  }
  scanner.expect(']')
  return { kind: 'list', items }
}

/** The values of a key that is repeated become one list. */
function message(scanner: Scanner, closing: string, depth: number): Literal {
  const values = new Map<string, Literal[]>()
  while (!scanner.takes(closing)) {
    const name = key(scanner)
    if (!scanner.takes(':') && !['{', '<', '['].includes(scanner.token)) scanner.expected("':'")
    if (!values.has(name)) values.set(name, [])
    values.get(name)?.push(literal(scanner, depth))
    if (!scanner.takes(',')) scanner.takes(';')
  }
  const joined = (all: Literal[]): Literal =>
    all.length === 1
      ? (all[0] as Literal)
      : { kind: 'list', items: all.flatMap(each => (each.kind === 'list' ? each.items : each)) }
  return { kind: 'message', entries: new Map([...values].map(([name, all]) => [name, joined(all)])) }
}

function key(scanner: Scanner): string {
  if (!scanner.takes('[')) return scanner.name('the name of a field')
  let name = scanner.path('the name of an extension')
  if (scanner.takes('/')) name += `/${scanner.path('the name of a type')}`
  scanner.expect(']')
  return `[${name}]`
}
