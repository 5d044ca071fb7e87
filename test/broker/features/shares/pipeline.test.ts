// ShareFetch with `isPipelined`: results in later responses, waits that the next request ends, and withdrawals.
import { test } from 'tap'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { withdraw } from '../../../../broker/features/shares/window/acquire.ts'
import { Latch } from '../../../../clients/cluster/waiting.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { shows } from '../../../harness/shows.ts'
import { LONG, queueOf } from './fixture.ts'
import { Model } from './model.ts'

const { ACCEPT, RELEASE } = AcknowledgeType
const ONE = { isPipelined: true, maxRecords: 1, shareAcquireMode: 1 }
const NONE = { ...ONE, maxRecords: 0 }

test('the next record is delivered at once, and an acknowledgement is confirmed only when it is stored', async t => {
  const { worker, add, persister } = await queueOf(t)
  const a = await worker('a')
  await add(2)
  shows(t, await a.fetch(ONE), { hasBacklog: true })
  const stored = new Latch()
  const write = persister.write.bind(persister)
  persister.write = (...call) => stored.opened.then(() => write(...call))
  const second = await a.fetch({ ...ONE, ...a.acknowledging(0, 0, ACCEPT) })
  shows(t, second, { results: [], hasBacklog: false })
  shows(t, second.responses[0]?.partitions[0]?.acquiredRecords, [{ firstOffset: 1 }])
  const refused = await a.fetch({ ...NONE, ...LONG, awaitsResults: true, ...a.acknowledging(0, 0, RELEASE) })
  shows(t, refused.results, [{ shareSessionEpoch: 2, errorCode: ErrorCode.INVALID_RECORD_STATE }])
  const confirmed = a.fetch({ ...NONE, ...LONG, awaitsResults: true })
  stored.open()
  shows(t, (await confirmed).results, [{ shareSessionEpoch: 1, errorCode: ErrorCode.NONE }])
})

test('the next request ends a wait, and a fetch for no records reports a backlog once', async t => {
  const { worker, add, untilWaiting } = await queueOf(t)
  const a = await worker('a')
  const first = a.take({ ...ONE, ...LONG })
  await untilWaiting(1)
  const second = a.take({ ...ONE, ...LONG })
  const third = a.fetch({ ...NONE, ...LONG })
  t.strictSame([await first, await second], ['', ''])
  await add(1)
  shows(t, await third, { hasBacklog: true, responses: [] })
  const events: string[] = []
  const known = a.fetch({ ...NONE, ...LONG }).then(() => events.push('response'))
  await add(1)
  events.push('request')
  t.equal(await a.take(ONE), '0-0#1')
  await known
  t.strictSame(events, ['request', 'response'])
})

test('withdrawn records go to a waiting member without a further delivery count', async t => {
  const { worker, add, untilWaiting } = await queueOf(t)
  const a = await worker('a')
  const b = await worker('b')
  await add(3)
  t.strictSame([await a.take(ONE), await a.take(ONE), await a.take(ONE)], ['0-0#1', '1-1#1', '2-2#1'])
  const waiting = b.take(LONG)
  await untilWaiting(1)
  await a.fetch({ ...NONE, withdrawnFetches: 2 })
  t.equal(await waiting, '1-2#1')
  t.equal(await a.acknowledge(0, 0, ACCEPT), 'NONE')
  t.equal(await a.take({ ...NONE, withdrawnFetches: 3 }), 'INVALID_REQUEST')
})

test('a withdrawal changes neither the order of a key, nor which records are isolated', async t => {
  const ordered = new Model(4, { isOrdered: true })
  ordered.keyOf = offset => (offset < 3 ? 'a' : 'b')
  t.equal(ordered.take(4), '0-0#1 3-3#1')
  withdraw(ordered.window, 'a', ordered.previous)
  t.equal(ordered.take(4), '0-0#1 3-3#1')
  // A release with a delay shows that the worker has survived.
  for (const [delays, last] of [
    [{}, '0-0#2'],
    [{ delayMs: 0 }, '0-3#2']
  ] as const) {
    const model = new Model(4, { deliveryLimit: 2 }, 4)
    model.take(4)
    model.acknowledge(0, 3, RELEASE, 'a', delays)
    model.write()
    model.take(4)
    withdraw(model.window, 'a', model.previous)
    t.equal(model.take(4), last)
  }
})
