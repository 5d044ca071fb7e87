// A change of the code must not leave a known bug without its place or its tests.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { PROJECT } from '../harness/directories.ts'
import { firstSetOf } from '../sets.ts'
import { KNOWN_BUGS, withBug } from './bug-list.ts'

test('every known bug can be planted, and names test files that exist', async t => {
  for (const bug of KNOWN_BUGS) {
    t.doesNotThrow(() => withBug(bug, PROJECT), bug.name)
    t.ok(bug.tests.length > 0 && bug.tests.every(each => existsSync(join(PROJECT, each))), bug.tests.join(', '))
  }
  t.throws(() => withBug({ ...KNOWN_BUGS[0]!, find: 'no such code' }, PROJECT), /found 0 times/)
})

test('.ci/run runs each file that catches a known bug', async t => {
  const files = KNOWN_BUGS.flatMap(each => each.tests)
  t.strictSame(
    files.filter(file => !['short', 'ci'].includes(firstSetOf(file))),
    []
  )
})
