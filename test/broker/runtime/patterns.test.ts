// Tests how the broker compiles and matches regular expressions that clients send.
import { test } from 'tap'
import { matcherOf } from '../../../broker/runtime/patterns.ts'

test('a pattern must match the whole text', async t => {
  const matches = matcherOf('orders-[0-9a-f]{8}(-\\d{2,4}){3}', 100) as (text: string) => boolean
  t.strictSame(['orders-0123abcd-11-22-33', 'orders-0123abcd-11-22-33x'].map(matches), [true, false])
})

test('a pattern with large repetitions is refused before it is compiled', async t => {
  // Each pattern gets an unclosed parenthesis. If the pattern were compiled, the error would be about that parenthesis.
  for (const pattern of ['a{1000}'.repeat(11), '(abcdefghijk[(]\\(){1,1000}'])
    t.equal(matcherOf(`${pattern}(`, 10_000), 'it is too complex')
  t.match(matcherOf('a{1000}(', 10_000), 'missing closing )')
})
