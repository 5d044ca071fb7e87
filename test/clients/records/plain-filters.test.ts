// Operands without quotes: whatever they contain, they never swallow the next condition.
import * as fc from 'fast-check'
import { test } from 'tap'
import { anywhere } from '../../../clients/console/page/text/conditions.ts'
import { Filter } from '../../../clients/operations/records/filter/filter.ts'
import { FilterRefusal } from '../../../clients/operations/records/filter/syntax.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'

const PIECES = ['a', 'b', ' ', ' and ', '|', '(', ')', '[', ']', '"', "'", ',', '*', '.', '\\d', '=', '~', '\n', 'é']
const text = fc.array(fc.constantFrom(...PIECES), { maxLength: 6 }).map(parts => parts.join(''))

function recordWith(content: string): LogRecord {
  return { offset: 0, timestamp: 0, key: Buffer.from(content), value: Buffer.from(content), headers: [] }
}

test('a filter is refused, or its last condition holds for every match', async t => {
  const start = fc.constantFrom('key=', 'key!=', 'key~', 'key!~', 'value~', 'any~a|', 'key contains ')
  let accepted = 0
  const property = fc.property(start, text, text, (start, operand, content) => {
    try {
      const isMatch = new Filter([`${start}${operand} and offset>5`]).matches(recordWith(content), 0)
      accepted++
      return !isMatch
    } catch (error) {
      return error instanceof FilterRefusal
    }
  })
  await fc.assert(property, { numRuns: 20_000 })
  t.ok(accepted > 5000, `${accepted} filters were accepted`)
})

test('the search field finds any text', async t => {
  const property = fc.property(text, each => new Filter([anywhere(each)]).matches(recordWith(`x${each}y`), 0))
  await t.resolves(fc.assert(property, { numRuns: 2000 }))
})
