// Share fetches while the memory for responses is used up.
import { test } from 'tap'
import { until } from '../../../harness/waiting.ts'
import { LONG, queueOf } from './fixture.ts'

test('a small share fetch is answered at once, and a large batch when there is memory for it', async t => {
  const { world, worker, add } = await queueOf(t)
  const { consumer } = world.broker.memory.answers
  const member = await worker('one')
  consumer.take(2 ** 27)
  await add(1)
  t.equal(await member.take(LONG), '0-0#1')
  await add(1000)
  const taken = member.take({ ...LONG, maxRecords: 1000 })
  await until(() => consumer.waiting === 1, 'the wait for memory')
  consumer.take(-(2 ** 27))
  t.equal(await taken, '1-1000#1')
  await until(() => consumer.usedBytes === 0, 'all memory is returned')
})
