// Long lists in messages are cut short, and say how much is left out.
import { test } from 'tap'
import { firstLines, listed } from '../../protocol/listing.ts'

test('a list names its first items and counts the others, but never only one', async t => {
  t.strictSame(
    ['', 'ab', 'abc', 'abcd'].map(letters => listed([...letters], 2)),
    ['', 'a, b', 'a, b, c', 'a, b and 2 more']
  )
  t.equal(
    listed([1, 2, 3], 1, each => `t-${each}`),
    't-1 and 2 more'
  )
  t.strictSame(firstLines([...'abc'], 2), ['a', 'b', 'c'])
  t.strictSame(firstLines([...'abcd'], 2), ['a', 'b', 'and 2 more'])
})
