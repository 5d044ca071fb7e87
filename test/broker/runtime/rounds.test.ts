// Background work runs one round at a time, and a series of failures is reported once.
import { test } from 'tap'
import { Rounds } from '../../../broker/runtime/rounds.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { SimulatedClock } from '../../harness/clock.ts'

function roundsOf(work: (clock: SimulatedClock) => Promise<void>) {
  const clock = new SimulatedClock()
  const reports: string[] = []
  const rounds = new Rounds({
    clock,
    work: () => work(clock),
    ignores: error => error?.message === 'stopped',
    onFirstFailure: error => reports.push(`failed: ${error.message}`),
    onBug: error => reports.push(`bug: ${error.message}`),
    onResumed: () => reports.push('resumed')
  })
  return { clock, reports, rounds }
}

test('the first failure, every bug and the first success afterwards are reported', async t => {
  const failure = (message: string) => new MoldauError('ERR_TIMEOUT', message)
  const outcomes = [null, failure('a'), failure('b'), failure('stopped'), new TypeError('c'), null, null, failure('d')]
  const { reports, rounds } = roundsOf(async () => {
    const error = outcomes.shift()
    if (error) throw error
  })
  const failures: (string | null)[] = []
  while (outcomes.length > 0) {
    await rounds.run()
    failures.push(rounds.failure)
  }
  t.strictSame(reports, ['failed: a', 'bug: c', 'resumed', 'failed: d'])
  t.strictSame(failures, [null, 'a', 'b', 'b', 'c', null, null, 'd'])
})

test('the earliest wish for a round counts, and waits for the round that is under way', async t => {
  const times: number[] = []
  const { clock, rounds } = roundsOf(clock => {
    times.push(clock.monotonicMs() - beganMs)
    return new Promise(resolve => clock.after(100, resolve))
  })
  const beganMs = clock.monotonicMs()
  t.strictSame([rounds.within(50), rounds.within(10), rounds.within(20)], [true, true, false])
  await clock.advance(20)
  t.equal(rounds.run(), rounds.run())
  rounds.within(0)
  await clock.advance(500)
  rounds.within(10)
  rounds.cancel()
  await clock.advance(500)
  t.strictSame(times, [10, 110])
})
