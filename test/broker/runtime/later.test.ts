// A `Later` passes its result to a single callback, once. If the callback was added first, it runs inside the call that
// provides the result. If the result was there first, it runs inside the call that adds the callback.
import { test } from 'tap'
import { isLater, Later } from '../../../broker/runtime/later.ts'

test('the promise-like class Later calls its one callback when the result arrives, and can be awaited', async t => {
  const told: unknown[] = []
  const tell = (what: unknown): void => void told.push(what)
  const before = new Later<number>()
  before.then(tell, tell)
  before.settle(1)
  t.strictSame(told, [1], 'the callback runs in the call that settles the result')
  const after = new Later<number>()
  after.settle(2)
  after.then(tell, tell)
  const failed = new Later<number>()
  failed.fail('no')
  failed.then(() => tell('wrong'), tell)
  t.strictSame(told, [1, 2, 'no'])
  t.throws(() => before.settle(3), 'a result is settled only once')
  t.throws(() => before.then(tell, tell), 'a result has only one callback')
  const awaited = new Later<string>()
  setImmediate(() => awaited.settle('here'))
  t.equal(await awaited, 'here')
  t.ok(isLater(awaited) && isLater(Promise.resolve(1)) && !isLater(1))
})

test('Later.map transforms the result, and an error in the mapping function becomes a rejection', async t => {
  const ok = new Later<number>()
  const doubled = ok.map(
    value => value * 2,
    () => -1
  )
  ok.settle(4)
  t.equal(await doubled, 8)
  const bad = new Later<number>()
  const mended = bad.map(
    value => value,
    error => (error === 'no' ? 7 : 0)
  )
  bad.fail('no')
  t.equal(await mended, 7)
  const thrown = new Later<number>()
  const refused = thrown.map(
    () => {
      throw new Error('cannot be encoded')
    },
    () => 'answered'
  )
  // The next line does not throw. The error in the callback becomes the error of the transformed object.
  thrown.settle(1)
  await t.rejects(Promise.resolve(refused as unknown as Promise<string>), { message: 'cannot be encoded' })
})
