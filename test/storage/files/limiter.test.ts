// A limited number of tasks run at a time. Even if the tasks never wait, the event loop can do other work.
import { test } from 'tap'
import { Limiter, severalAtOnce } from '../../../storage/files/limiter.ts'
import { TestClock } from '../../harness/clock.ts'

/** Resolves when all promises that do not depend on the test clock have settled. */
const settled = (): Promise<void> => new Promise(resolve => setImmediate(resolve))

test('synchronous tasks yield to the event loop after four milliseconds', async t => {
  const clock = new TestClock()
  const limiter = new Limiter(16, { clock })
  let done = 0
  const piece = async () => {
    clock.ms += 1.25
    done++
  }
  const all = Promise.all(Array.from({ length: 20 }, () => limiter.run(piece)))
  await settled()
  t.equal(done, 4, 'the fifth task would begin after 5 ms')
  clock.endTurn()
  await settled()
  t.equal(done, 8)
  for (let turn = 0; turn < 5; turn++) {
    clock.endTurn()
    await settled()
  }
  await all
  t.equal(done, 20)
})

test('a limited number of tasks run at a time, in order of arrival, and a failed task frees its slot', async t => {
  const limiter = new Limiter(2, { clock: new TestClock() })
  const started: number[] = []
  const ends: (() => void)[] = []
  const runs = [0, 1, 2, 3].map(index =>
    limiter.run(async () => {
      started.push(index)
      await new Promise<void>(resolve => ends.push(resolve))
      if (index === 0) throw new Error('refused')
    })
  )
  const outcomes = Promise.allSettled(runs)
  await settled()
  t.strictSame(started, [0, 1])
  ends.shift()?.()
  await settled()
  t.strictSame(started, [0, 1, 2])
  for (let turn = 0; turn < 3; turn++) {
    ends.shift()?.()
    await settled()
  }
  t.strictSame(
    (await outcomes).map(each => each.status),
    ['rejected', 'fulfilled', 'fulfilled', 'fulfilled']
  )
})

/** Tasks that run until the test ends them. */
class Tasks {
  readonly started: string[] = []
  readonly #ends = new Map<string, (failure?: Error) => void>()

  readonly work = (name: string): Promise<string> => {
    this.started.push(name)
    return new Promise((resolve, reject) =>
      this.#ends.set(name, failure => (failure ? reject(failure) : resolve(name)))
    )
  }

  async end(name: string, failure?: Error): Promise<void> {
    this.#ends.get(name)!(failure)
    await settled()
  }
}

test('an urgent task starts before those that came earlier, also if it became urgent while it waited', async t => {
  const limiter = new Limiter(1)
  const tasks = new Tasks()
  const urgent = new Set(['d'])
  for (const name of 'abcd') void limiter.run(() => tasks.work(name), { isUrgent: () => urgent.has(name) })
  t.equal(limiter.waiting, 3)
  await tasks.end('a')
  urgent.add('c')
  await tasks.end('d')
  await tasks.end('c')
  t.equal(limiter.isIdle, false)
  await tasks.end('b')
  t.strictSame(tasks.started, [...'adcb'])
  t.equal(limiter.isIdle, true)
})

test('the last place can be kept for urgent tasks, unless it is the only one', async t => {
  let limit = 3
  const limiter = new Limiter(() => limit, { keepsOneForUrgent: true })
  const tasks = new Tasks()
  const urgent = new Set<string>()
  for (const name of 'abcd') void limiter.run(() => tasks.work(name), { isUrgent: () => urgent.has(name) })
  await settled()
  t.strictSame(tasks.started, [...'ab'])
  urgent.add('d')
  limiter.startWaiting()
  await settled()
  t.strictSame(tasks.started, [...'abd'])
  limit = 1
  await tasks.end('a')
  await tasks.end('b')
  t.strictSame(tasks.started, [...'abd'], 'the lower limit holds at once')
  await tasks.end('d')
  t.strictSame(tasks.started, [...'abdc'])
})

test('a task that is aborted before it starts is not run, and a later abort affects no other task', async t => {
  const limiter = new Limiter(1)
  const tasks = new Tasks()
  const early = new AbortController()
  const late = new AbortController()
  const run = (name: string, options = {}) => limiter.run(() => tasks.work(name), options).catch(reason => reason)
  const results = [run('a'), run('b', { signal: late.signal }), run('c', { signal: early.signal }), run('d')]
  early.abort('given up')
  results.push(run('e', { signal: early.signal }))
  await tasks.end('a')
  late.abort('too late')
  await tasks.end('b')
  t.strictSame(tasks.started, [...'abd'])
  t.equal(limiter.waiting, 0)
  await tasks.end('d')
  t.strictSame(await Promise.all(results), ['a', 'b', 'given up', 'd', 'given up'])
})

test('the items of a list are worked on a few at a time, and their results keep their order', async t => {
  const tasks = new Tasks()
  const results = severalAtOnce(2, [...'abc'], tasks.work)
  t.strictSame(tasks.started, [...'ab'])
  for (const name of 'bca') await tasks.end(name)
  t.strictSame(await results, [...'abc'])
})

test('after a failure no further item is begun, and those under way are awaited unless the caller declines', async t => {
  for (const rejectsAtOnce of [false, true]) {
    const tasks = new Tasks()
    const failures: string[] = []
    severalAtOnce(2, [...'abc'], tasks.work, { rejectsAtOnce }).catch(error => failures.push(error.message))
    await tasks.end('b', new Error('first'))
    t.strictSame(failures, rejectsAtOnce ? ['first'] : [])
    await tasks.end('a')
    t.strictSame(failures, ['first'])
    t.strictSame(tasks.started, [...'ab'])
  }
})
