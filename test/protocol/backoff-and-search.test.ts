// The pause between attempts, and the binary search.
import { test } from 'tap'
import { backoffMs } from '../../protocol/backoff.ts'
import { firstIndexNotBefore } from '../../protocol/search.ts'

test('the pause doubles with each failure, up to its limit', async t => {
  t.strictSame(
    [0, 1, 2, 3, 4, 5000].map(failures => backoffMs(failures, 20, 100)),
    [0, 20, 40, 80, 100, 100]
  )
  t.equal(backoffMs(5000, 0, 100), 0)
})

test('the search finds every boundary in lists of every short length', async t => {
  for (let count = 0; count < 10; count++) {
    const boundaries = Array.from({ length: count + 1 }, (_, index) => index)
    t.strictSame(
      boundaries.map(boundary => firstIndexNotBefore(count, index => index < boundary)),
      boundaries
    )
  }
})
