// Fetches of a large batch while the memory for responses is used up.
import { test } from 'tap'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { until } from '../../harness/waiting.ts'
import { refuseSpans } from '../../storage/log/state-access.ts'
import { worldOf } from '../broker-fixture.ts'

const TAKEN = 2 ** 27

for (const cacheBytes of [0, 2 ** 24]) {
  test(`the batch is sent from its file, or else waits for memory; tail cache of ${cacheBytes} bytes`, async t => {
    const world = await worldOf(t, `moldau.tail.cache.bytes=${cacheBytes}`)
    await world.create('t')
    for (const letter of 'ab') await world.produce('t', [{ value: Buffer.alloc(500_000, letter) }])
    const { records: expected } = await world.fetch('t', 1)
    const { consumer } = world.broker.memory.answers
    consumer.take(TAKEN)
    t.ok((await world.fetch('t', 1)).records?.equals(expected as Buffer))

    refuseSpans(world.broker.services.partitions.locate('t', null, 0).partition!.log)
    const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 1, partitionMaxBytes: 1000 }] }]
    const staying = await world.connect()
    const leaving = await world.connect()
    const answer = staying.send(fetch, 12, { maxWaitMs: 0, topics })
    leaving.send(fetch, 12, { maxWaitMs: 0, topics }).catch(() => {})
    await until(() => consumer.waiting === 2, 'the wait for memory')
    leaving.destroy()
    await until(() => consumer.waiting === 1, 'the end of a wait')
    world.clock.advance(2000)
    consumer.take(-TAKEN)
    t.ok((await answer).responses[0]?.partitions[0]?.records?.equals(expected as Buffer))
    await until(() => consumer.usedBytes === 0, 'all memory is returned')
  })
}
