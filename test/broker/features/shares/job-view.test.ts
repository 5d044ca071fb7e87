// What tools see of single records, and the early end of a backoff.
import { test } from 'tap'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { retryNow } from '../../../../broker/features/shares/window/retry-now.ts'
import { describeWindow } from '../../../../broker/features/shares/window/view.ts'
import { shows } from '../../../harness/shows.ts'
import { Model } from './model.ts'

const { ACCEPT, RELEASE } = AcknowledgeType
const failure = (workerError: string) => ({ workerError, delayMs: 60_000 })

test('a retry ends one backoff, and changes no other record', async t => {
  const model = new Model(10, { obeysNotBefore: true })
  model.notBefore.set(9, 60_000)
  model.take(10)
  model.acknowledge(0, 0, ACCEPT)
  model.acknowledge(1, 3, RELEASE, 'a', failure('down'))
  model.write()
  t.strictSame(
    [-1, 0, 2, 2, 4, 9, 10].filter(offset => retryNow(model.window, offset)),
    [2]
  )
  t.equal(model.take(10), '2-2#2')
})

test('the last errors are limited, and are kept until their records are finished', async t => {
  const model = new Model(300)
  const { lastErrors } = model.window
  model.take(300)
  model.acknowledge(0, 0, RELEASE, 'b', failure('without the lock'))
  t.strictSame(lastErrors.list(), [])
  model.acknowledge(0, 299, RELEASE, 'a', failure('x'.repeat(600)))
  model.write()
  t.equal(lastErrors.list().length, 250)
  retryNow(model.window, 0)
  model.take(1)
  model.acknowledge(0, 0, RELEASE, 'a', failure('later'))
  model.write()
  shows(t, lastErrors.list().slice(0, 2), [{ error: 'later' }, { error: 'x'.repeat(500) }])
  model.window.skip(0, 299)
  t.strictSame([lastErrors.list(), lastErrors.bytes], [[], 0])
})

test('many scheduled records do not hide one that backs off', async t => {
  const model = new Model(300, { obeysNotBefore: true })
  for (let offset = 0; offset < 299; offset++) model.notBefore.set(offset, 1000 + offset)
  model.take(300)
  model.acknowledge(299, 299, RELEASE, 'a', failure('down'))
  model.write()
  shows(t, describeWindow(model.window, 300, model.time).ranges.slice(-2), [
    { firstOffset: 249, cause: 'header' },
    { firstOffset: 299, cause: 'worker' }
  ])
})
