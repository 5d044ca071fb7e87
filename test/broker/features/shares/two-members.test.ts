// Two members on one share partition: who gets a released record, and what the coordinator is asked.
import { test } from 'tap'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { LONG, queueOf } from './fixture.ts'

test('a released record goes to a member that is already waiting', async t => {
  const { worker, add, untilWaiting } = await queueOf(t)
  const a = await worker('a')
  const b = await worker('b')
  await add(1)
  t.equal(await a.take(), '0-0#1')
  const waiting = b.take(LONG)
  await untilWaiting(1)
  t.equal(await a.acknowledge(0, 0, AcknowledgeType.RELEASE), 'NONE')
  t.equal(await waiting, '0-0#2')
})

test('an acknowledgement is stored without reading the stored state again', async t => {
  const { worker, add, persister } = await queueOf(t)
  const a = await worker('a')
  await add(1)
  t.equal(await a.take(), '0-0#1')
  const reads = t.capture(persister, 'read', persister.read)
  t.equal(await a.acknowledge(0, 0, AcknowledgeType.ACCEPT), 'NONE')
  t.equal(reads.calls.length, 0)
})
