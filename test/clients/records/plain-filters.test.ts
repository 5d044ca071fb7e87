// Filters that were written for release 0.2.0 go on finding their records. That release knew only FIELD=TEXT and
// FIELD~EXPRESSION, without quotes; its rules are the model here.
import fc from 'fast-check'
import { test } from 'tap'
import { Filter } from '../../../clients/records/filter/filter.ts'
import { parseExpression } from '../../../clients/records/filter/parser.ts'
import { FilterRefusal } from '../../../clients/records/filter/syntax.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'
import { byForm } from '../../form.ts'

const escaped = (text: string): string => text.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&')

function matchedInRelease(typed: string, { key, value, headers }: LogRecord): boolean {
  const [, field = '', operator, text = ''] = /^([^=~]+)([=~])(.*)$/s.exec(typed) ?? []
  const pattern = new RegExp(operator === '~' ? text : `^${text.split('*').map(escaped).join('.*')}$`, 'su')
  const inHeaders = headers.filter(each => field === 'any' || field === `header:${each.key}`).map(each => each.value)
  const whole = [
    ...(/^(any|key)$/.test(field) ? [key] : []),
    ...(/^(any|value)$/.test(field) ? [value] : []),
    ...inHeaders
  ]
  const inJson = field.startsWith('value.') ? [JSON.parse(String(value))[field.slice('value.'.length)]] : []
  return [...whole, ...inJson].some(each => each !== undefined && pattern.test(String(each ?? '')))
}

const WORDS = [
  'a',
  'b',
  '1',
  '1.0',
  ' ',
  ' or ',
  ' and ',
  'not ',
  ' in ',
  '&&',
  '||',
  '>',
  '<',
  '!',
  '(',
  ')',
  '[0]',
  '"',
  "'",
  ',',
  '\\',
  '*',
  '\n',
  'null',
  'é'
]
const textOf = (words: readonly string[], minLength: number) =>
  fc.array(fc.constantFrom(...words), { minLength, maxLength: 5 }).map(parts => parts.join(''))
const text = textOf([...WORDS, '=', '~', 'key=a', ' or key=b', ' and offset>5'], 0)
const name = textOf(
  WORDS.filter(each => each !== '1.0'),
  1
)

const recordWith = (name: string, text: string): LogRecord => ({
  offset: 0,
  timestamp: 0,
  key: Buffer.from(text),
  value: Buffer.from(JSON.stringify({ [name]: text })),
  headers: [{ key: name, value: Buffer.from(text) }]
})

/** A filter that is made from a record, so that it mostly matches, and another record. */
const example = fc
  .record({ name, text, other: text, field: fc.nat(4), style: fc.nat(2) })
  .map(({ name, text, other, field, style }) => {
    const record = recordWith(name, text)
    const content = field === 1 ? String(record.value) : text
    const rest = [`=${content}`, `=*${content}*`, `~${escaped(content)}`][style]
    return {
      typed: ['key', 'value', 'any', `header:${name}`, `value.${name}`][field]! + rest,
      record,
      other: recordWith(name, other)
    }
  })

test('a record that a filter matched in release 0.2.0 still matches, and the filter is not refused', t => {
  let matched = 0
  let exact = 0
  fc.assert(
    fc.property(example, ({ typed, record, other }) => {
      if (!matchedInRelease(typed, record)) return true
      matched++
      const filter = new Filter([typed])
      if (!filter.matches(record, 0) || filter.pendingRefusal !== null) return false
      // Further records may match only through new syntax: other conditions or operators, quotes, or spaces at the ends.
      const parsed = parseExpression(typed)
      const isAsBefore =
        parsed instanceof FilterRefusal ||
        ('operand' in parsed &&
          typed === parsed.field.typed + parsed.operator + parsed.operand.text &&
          parsed.operator !== '==' &&
          /^[=~]$/.test(parsed.operator) &&
          !/["'[]/.test(parsed.field.typed))
      if (!isAsBefore) return filter.matches(other, 0) || !matchedInRelease(typed, other)
      exact++
      return filter.matches(other, 0) === matchedInRelease(typed, other)
    }),
    { seed: 1, numRuns: byForm({ short: 5000, long: 50_000 }) }
  )
  t.ok(matched > 4000 && exact > 3000, `${matched} filters matched, and ${exact} of them have no new syntax`)
  t.end()
})
