// A change of the code must not leave a known bug without its place or its tests.
import { existsSync } from 'node:fs'
import { test } from 'tap'
import { firstSetOf } from '../sets.ts'
import { builtTest, KNOWN_BUGS, withBug } from './bug-list.ts'
import { BUILD } from './build-copy.ts'

test('every known bug can be planted, and names test files that exist', async t => {
  for (const bug of KNOWN_BUGS) {
    t.doesNotThrow(() => withBug(bug, BUILD), bug.name)
    t.ok(bug.tests.length > 0 && bug.tests.every(each => existsSync(builtTest(each, BUILD))), bug.tests.join(', '))
  }
  t.throws(() => withBug({ ...KNOWN_BUGS[0]!, find: 'no such code' }, BUILD), /found 0 times/)
})

test('.ci/run runs each file that catches a known bug', async t => {
  const files = KNOWN_BUGS.flatMap(each => each.tests)
  t.strictSame(
    files.filter(file => !['short', 'ci'].includes(firstSetOf(file))),
    []
  )
})
