// Checks the arguments of the test kit at run time. Tests are often run without a check of types, and a misspelt name
// that is ignored lets a test pass for the wrong reason.
import { inspect } from 'node:util'
import { editDistance } from '../../../protocol/edit-distance.ts'
import { MoldauError } from '../../../protocol/failure.ts'

/** What a value must be, in words, and the test for it. */
export type Rule = readonly [expected: string, holds: (value: unknown) => boolean]

const LOG_LEVELS = ['silent', 'fatal', 'error', 'warn', 'info', 'debug', 'trace']
const NAMES_LISTED = 10
const SUGGESTED = 3

const isText = (value: unknown): boolean => typeof value === 'string' && value !== ''
export const isObject = (value: unknown): value is Record<string, unknown> =>
  Object.prototype.toString.call(value) === '[object Object]'

export const TEXT: Rule = ['a text', isText]
export const MILLISECONDS: Rule = ['a number of milliseconds', value => typeof value === 'number' && value >= 0]
export const COUNT: Rule = ['a whole number from 0', value => Number.isSafeInteger(value) && (value as number) >= 0]

export const START_RULES = {
  topics: [
    "a list such as ['orders:3']",
    value => Array.isArray(value) && value.every(each => typeof each === 'string')
  ],
  schemas: ["an object such as { 'orders-value': 'order.avsc' }", isObject],
  settings: ["an object such as { 'num.partitions': 3 }", isObject],
  apply: ['the path or URL of a file', value => isText(value) || (value as URL | null)?.protocol === 'file:'],
  dataDirectory: TEXT,
  logLevel: [`one of ${LOG_LEVELS.join(', ')}`, value => LOG_LEVELS.includes(value as string)]
} satisfies Record<string, Rule>

export function refuse(call: string, why: string): never {
  throw new MoldauError('ERR_USAGE', `${call}: ${why}`)
}

const shown = (value: unknown): string =>
  inspect(value, { depth: 1, breakLength: Number.POSITIVE_INFINITY, maxStringLength: 80 })

export function checkValue(call: string, name: string, value: unknown, [expected, holds]: Rule): void {
  if (!holds(value)) refuse(call, `${name} must be ${expected}, not ${shown(value)}`)
}

/** An option that is undefined counts as not given. */
export function checkOptions(
  call: string,
  options: unknown,
  rules: Readonly<Record<string, Rule>>,
  what = 'option'
): void {
  const names = Object.keys(rules)
  checkValue(call, `the ${what}s`, options, [`an object with ${names.join(', ')}`, isObject])
  for (const [name, value] of Object.entries(options as object)) {
    checkName(call, what, name, names)
    if (value !== undefined) checkValue(call, name, value, rules[name]!)
  }
}

export function checkName(call: string, what: string, name: unknown, names: readonly string[]): void {
  if (names.includes(name as string)) return
  const near = typeof name === 'string' ? similarTo(name, names) : []
  const listed =
    names.length <= NAMES_LISTED ? `there are ${names.join(', ')}` : `the names are Kafka's, such as '${names[0]}'`
  refuse(
    call,
    `there is no ${what} ${shown(name)}; ${near.length > 0 ? `did you mean ${near.map(shown).join(' or ')}?` : listed}`
  )
}

/** The name in another style, or else the names with a typing error or the same beginning. */
function similarTo(name: string, names: readonly string[]): readonly string[] {
  const plain = (text: string): string => text.toLowerCase().replace(/[^a-z]|(request|exception|error)$/g, '')
  const wanted = plain(name)
  const distance = (each: string): number => editDistance(plain(each), wanted)
  const same = names.filter(each => distance(each) === 0)
  if (same.length > 0) return same
  const hasBeginning = (each: string): boolean =>
    wanted.length > 2 &&
    (plain(each).includes(wanted) || (wanted.length > 9 && plain(each).startsWith(wanted.slice(0, 9))))
  const similar = names.filter(each => distance(each) <= 2 || hasBeginning(each))
  return similar.sort((a, b) => distance(a) - distance(b)).slice(0, SUGGESTED)
}
