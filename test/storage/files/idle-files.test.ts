// Compares the linked list of idle files with an array.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { IdleFiles, type Linked } from '../../../storage/files/idle-files.ts'

interface File extends Linked<File> {
  readonly id: number
}

test('after any additions and deletions, the files are in the order of their last use', async t => {
  const steps = fc.array(fc.tuple(fc.constantFrom('add', 'delete'), fc.nat(4)), { maxLength: 40, size: 'max' })
  const property = fc.property(steps, all => {
    const files: File[] = [0, 1, 2, 3, 4].map(id => ({ id }))
    const idle = new IdleFiles<File>()
    let expected: number[] = []
    for (const [operation, id] of all) {
      idle[operation](files[id]!)
      expected = expected.filter(other => other !== id)
      if (operation === 'add') expected.push(id)
      const found: number[] = []
      for (let file = idle.oldest; file && found.length <= files.length; file = file.newer ?? null) found.push(file.id)
      assert.deepEqual({ found, size: idle.size }, { found: expected, size: expected.length })
    }
  })
  await t.resolves(fc.assert(property, { seed: 1, numRuns: 300 }))
})
