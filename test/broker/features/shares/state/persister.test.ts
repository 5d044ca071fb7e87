// Tests how the persister orders and retries its operations on share state. The test supplies the result of each
// attempt.
import { test } from 'tap'
import { DONE, failure, type OperationResult } from '../../../../../broker/features/shares/state/operations.ts'
import { OrderedPersister, RETRY_LIMIT_MS } from '../../../../../broker/features/shares/state/ordered-persister.ts'
import { createLogger } from '../../../../../broker/runtime/logger.ts'
import { ErrorCode } from '../../../../../protocol/errors.ts'
import { SimulatedClock } from '../../../../harness/clock.ts'
import { shows } from '../../../../harness/shows.ts'
import { KEY, writeOf } from './fixture.ts'

const UNAVAILABLE = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }

/** Creates a persister whose attempts get these results, in order. Further attempts get no response. Only the
 *  partitions 0 and 1 exist. */
function persisterWith(...results: (OperationResult | null)[]) {
  const clock = new SimulatedClock()
  const attempts: string[] = []
  const lines: string[] = []
  const persister = new OrderedPersister({
    clock,
    logger: createLogger({ level: 'info', to: { write: line => lines.push(JSON.parse(line).msg) } }),
    exists: ({ partition }) => partition < 2,
    async attempt({ partition }, { kind }) {
      attempts.push(`${kind} ${partition}`)
      return results.shift() ?? null
    }
  })
  return { clock, attempts, lines, persister }
}

test('an operation that is being retried delays only later operations on the same share partition', async t => {
  const { clock, attempts, persister } = persisterWith(null, DONE, failure(ErrorCode.NOT_COORDINATOR), DONE, DONE)
  const results = Promise.all([
    persister.write(KEY, writeOf()),
    persister.delete(KEY),
    persister.summary({ ...KEY, partition: 1 })
  ])
  await clock.advance(1_000)
  t.strictSame(await results, [DONE, DONE, DONE])
  t.strictSame(attempts, ['write 0', 'summary 1', 'write 0', 'write 0', 'delete 0'])
})

test('the persister does not retry an operation that was fenced or whose topic was deleted', async t => {
  const { attempts, persister } = persisterWith(failure(ErrorCode.FENCED_LEADER_EPOCH))
  shows(t, await persister.read(KEY, 0), { errorCode: ErrorCode.FENCED_LEADER_EPOCH })
  shows(t, await persister.read({ ...KEY, partition: 2 }, 0), { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION })
  t.strictSame(attempts, ['read 0'])
})

test('without a share coordinator, operations fail after the timeout, and one line is logged', async t => {
  const { clock, lines, persister } = persisterWith()
  const results = Promise.all([persister.delete(KEY), persister.delete(KEY)])
  await clock.advance(RETRY_LIMIT_MS + 1_000)
  shows(t, await results, [UNAVAILABLE, UNAVAILABLE])
  t.strictSame(lines, ['share-state-unavailable'])
})

test('closing the persister completes its pending operations and cancels all timers', async t => {
  const { clock, persister } = persisterWith()
  const result = persister.delete(KEY)
  await clock.settle()
  persister.close()
  shows(t, await result, UNAVAILABLE)
  t.equal(clock.timerCount, 0)
})
