// Compares the linked list of waiting requests with a sorted array.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { test } from 'tap'
import { OffsetWaiters } from '../../../broker/partitions/partition/offset-waiters.ts'
import { ErrorCode } from '../../../protocol/errors.ts'

test('each request is called back once, in the order of the offsets and then of the arrival', async t => {
  const step = fc.tuple(fc.constantFrom('add', 'add', 'add', 'release', 'fail'), fc.nat(6))
  const property = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), steps => {
    const waiters = new OffsetWaiters()
    let waiting: { id: number; offset: number }[] = []
    const told: number[][] = []
    for (const [id, [operation, offset]] of steps.entries()) {
      const errorCode = operation === 'fail' ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NONE
      const due = waiting.filter(each => operation === 'fail' || (operation === 'release' && each.offset <= offset))
      waiting = waiting.filter(each => !due.includes(each))
      if (operation === 'add') {
        waiters.add(offset, { done: code => told.push([id, code]) })
        waiting.push({ id, offset })
      } else if (operation === 'release') waiters.release(offset)
      else waiters.fail(errorCode)
      const expected = due.sort((a, b) => a.offset - b.offset).map(each => [each.id, errorCode])
      assert.deepEqual(told.splice(0), expected)
      assert.equal(waiters.isEmpty, waiting.length === 0)
    }
  })
  await t.resolves(fc.assert(property, { seed: 1, numRuns: 300 }))
})

test('a request that a callback adds waits for the next release', async t => {
  const waiters = new OffsetWaiters()
  const told: string[] = []
  const waiter = (name: string) => ({ done: () => told.push(name) })
  waiters.add(1, { done: () => waiters.add(1, waiter('added')) })
  waiters.add(2, waiter('second'))
  waiters.add(3, waiter('third'))
  waiters.release(2)
  t.strictSame(told, ['second'])
  waiters.release(3)
  t.strictSame(told, ['second', 'added', 'third'])
})
