// The rule for the size of fetches and of Produce requests.
import { test } from 'tap'
import { TransferSize } from '../../../clients/cluster/transfer-size.ts'

const MB = 1_000_000
const fresh = (timeoutMs = 30_000) => new TransferSize(MB, timeoutMs)

test('the size follows the link in both directions, and limits requests once the link has been slow', async t => {
  const size = fresh()
  size.noteTransfer(MB, 100)
  t.strictSame([size.bytes, size.limitBytes], [20 * MB, Number.POSITIVE_INFINITY])
  size.noteTransfer(20 * MB, 10_000)
  t.equal(size.limitBytes, 4 * MB)
  size.noteTransfer(4 * MB, 60_000)
  t.equal(size.limitBytes, MB)
  size.noteTransfer(MB, 200)
  t.equal(size.limitBytes, 10 * MB)
})

test('few records, and the wait of a fetch for them, say nothing about the link', async t => {
  const size = fresh()
  size.noteTransfer(MB, 100)
  size.noteTransfer(100, 100)
  size.noteTransfer(100, 5100, 5000)
  t.strictSame([size.bytes, size.limitBytes], [20 * MB, Number.POSITIVE_INFINITY])
})

test('a quota halves the size, which then at most doubles', async t => {
  const size = fresh()
  size.noteTransfer(MB, 10)
  size.noteThrottle(10 * MB)
  t.equal(size.limitBytes, 5 * MB)
  size.noteTransfer(3 * MB, 10)
  t.equal(size.limitBytes, 6 * MB)
})

test('a short timeout shortens the target', async t => t.equal(fresh(3000).targetMs, 200))
