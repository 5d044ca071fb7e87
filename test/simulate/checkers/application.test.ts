// Tests that the checker of a kafkajs application finds each violation, and excuses what kafkajs does under faults.
import { test } from 'tap'
import { ApplicationHistory, type Logs } from '../../../clients/simulate/checkers/application.ts'
import { violationOf } from '../../../clients/simulate/world/violation.ts'

const logsOf = (...values: string[]): Logs => new Map([['p', new Map(values.entries())]])

/** The violated invariant through planned changes, and the one under faults. */
function verdictsOf(play: (history: ApplicationHistory) => void): string[] {
  return [true, false].map(isPlanned => {
    try {
      play(new ApplicationHistory({ isPlanned, isMended: false }))
      return 'ok'
    } catch (error) {
      return violationOf(error).invariant
    }
  })
}

test('a resolved send must be stored whole, at its offset, and once if it is idempotent', async t => {
  const sent = (isIdempotent: boolean, logs: Logs) =>
    verdictsOf(history => {
      history.resolved({
        service: 's',
        number: 0,
        values: ['a', 'b'],
        isIdempotent,
        batches: [{ partition: 'p', offset: 0 }]
      })
      history.checkSends(logs)
    })
  t.strictSame(sent(false, logsOf('a', 'b', 'b')), ['ok', 'ok'])
  t.strictSame(sent(true, logsOf('a', 'b', 'b')), ['send-whole', 'ok'])
  t.strictSame(sent(false, logsOf('a')), ['send-whole', 'send-whole'])
  t.strictSame(sent(false, logsOf('x', 'a', 'b')), ['acked-is-committed', 'acked-is-committed'])
})

test('moldau/kafkajs must store its sends and keep their order, also under faults', async t => {
  const history = new ApplicationHistory({ isPlanned: false, isMended: true })
  for (const [number, value] of ['a', 'b'].entries()) {
    const batches = [{ partition: 'p', offset: 1 - number }]
    history.resolved({ service: 's', number, values: [value], isIdempotent: true, batches })
  }
  t.throws(() => history.checkSends(logsOf('b')), /send-whole/)
  t.throws(() => history.checkSends(logsOf('b', 'a')), /send-order/)
})

test('a group must read what the log has, without a gap after its first commit', async t => {
  const read = (offset: number, value: string) =>
    verdictsOf(history => {
      history.committed('p', 1)
      history.handled('p', offset, value)
      history.checkReads(logsOf('a', 'b', 'c'))
    })
  t.strictSame(read(1, 'b'), ['ok', 'ok'])
  t.strictSame(read(1, 'x'), ['reads-committed', 'reads-committed'])
  t.strictSame(read(2, 'c'), ['nothing-skipped', 'nothing-skipped'])
  const history = new ApplicationHistory({ isPlanned: true, isMended: false })
  history.handled('p', 0, 'a')
  t.equal(history.unread(logsOf('a')), null)
  t.match(history.unread(logsOf('a', 'b')), /offset 1 of p/)
})

test('through planned changes a member joins only for a reason, keeps its id, and does not crash', async t => {
  const joined = (memberId: string, ms: number) =>
    verdictsOf(history => {
      history.joined('first', 'id', 0)
      history.allowJoinsUntil(10)
      history.joined('first', memberId, ms)
    })
  t.strictSame(joined('id', 10), ['ok', 'ok'])
  t.strictSame(joined('id', 11), ['group-stays', 'ok'])
  t.strictSame(joined('other', 10), ['members-sent-on', 'ok'])
  t.strictSame(
    verdictsOf(history => history.crashed('first', 'refused')),
    ['members-sent-on', 'ok']
  )
})

test('the records of a service with one send at a time keep their order', async t => {
  const stored = (...values: string[]) =>
    verdictsOf(history => {
      for (const value of ['a', 'killed', 'b']) history.sequenced('s', value, value !== 'killed')
      history.checkSends(logsOf(...values))
    })
  t.strictSame(stored('a', 'a', 'b'), ['ok', 'ok'])
  t.strictSame(stored('b', 'a'), ['send-order', 'send-order'])
  t.strictSame(stored('a', 'b', 'a'), ['send-order', 'ok'])
  t.strictSame(stored('a', 'b', 'killed'), ['send-order', 'ok'])
})
