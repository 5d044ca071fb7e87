// What shows() accepts, and what it refuses.
import { inspect } from 'node:util'
import { Test, test } from 'tap'
import { shows } from './shows.ts'

/** Runs the assertion in a test of its own, whose failure does not fail this file. */
function outcome(actual: unknown, expected: unknown): { returned: boolean; passing: boolean } {
  const inner = new Test({ name: 'inner', bail: false }) as unknown as Test
  const returned = shows(inner, actual, expected)
  inner.end()
  return { returned, passing: inner.passing() }
}

const ACCEPTED: [actual: unknown, expected: unknown][] = [
  [{ a: 1, b: 2 }, { a: 1 }],
  [{ a: { b: 1, c: 2 } }, { a: { b: 1 } }],
  [{ a: [{ b: [1, 2], c: 3 }] }, { a: [{ b: [1, 2] }] }],
  [[], []],
  [{}, {}],
  [{ a: 1 }, { b: undefined }],
  [{ a: ['one', 'two'] }, { a: [/^o/, /^t/] }],
  [{ a: Buffer.from('one') }, { a: /^one$/ }],
  [new RangeError('too large'), { name: 'RangeError', message: /large/ }],
  [{ a: Buffer.from('ab') }, { a: Buffer.from('ab') }],
  [{ a: new Map([[1, 2]]) }, { a: new Map([[1, 2]]) }]
]

const REFUSED: [actual: unknown, expected: unknown][] = [
  [[1], []],
  [[undefined], []],
  [[], [undefined]],
  [[1, 2, 3], [1]],
  [[1], [1, 2]],
  [
    [2, 1],
    [1, 2]
  ],
  [{ a: [{ b: [1, 2] }] }, { a: [{ b: [1] }] }],
  [{ a: [{ b: 1 }, { b: 1 }] }, { a: [{ b: 1 }] }],
  [{ a: null }, { a: [] }],
  [{ a: {} }, { a: [] }],
  [{ a: [] }, { a: {} }],
  [{ a: 1 }, {}],
  [{ b: 1 }, { a: 1 }],
  [undefined, { a: undefined }],
  [null, { a: undefined }],
  [{ a: '' }, { a: 0 }],
  [{ a: false }, { a: 0 }],
  [{ a: 1n }, { a: 1 }],
  [{ a: undefined }, { a: null }],
  [{ a: null }, { a: undefined }],
  [{ a: 'ab' }, { a: 'a' }],
  [{ a: 'b' }, { a: /a/ }],
  [{ a: undefined }, { a: /undefined/ }],
  [{ a: ['a'] }, { a: /a/ }],
  [{ a: Buffer.from('b') }, { a: /a/ }],
  [{ a: Buffer.from('ab') }, { a: Buffer.from('a') }],
  [{ a: new Set([1, 2]) }, { a: new Set([1]) }],
  [{ a: new Map([[1, 2]]) }, { a: new Map() }]
]

const oneLine = (pair: unknown): string => inspect(pair, { depth: null }).replace(/\s+/g, ' ')

test('fields that are not named are ignored, at every depth', async t => {
  for (const pair of ACCEPTED) t.strictSame(outcome(...pair), { returned: true, passing: true }, oneLine(pair))
})

test('lists are compared by length and element, and primitives strictly', async t => {
  for (const pair of REFUSED) t.strictSame(outcome(...pair), { returned: false, passing: false }, oneLine(pair))
})
