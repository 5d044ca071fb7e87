// `kafka.replay()` on records that are only in the object store.
import { test } from 'tap'
import { Kafka } from '../../../../clients/kafkajs/index.ts'
import { TIERED, tieredOf } from '../../../broker/features/tiering/reads/fixture.ts'

test('a range of times begins in the store and ends on the disk', async t => {
  const { world, add, offload } = await tieredOf(t)
  await world.create('old', TIERED)
  await add('old', 10, 20, 90, 30)
  await offload('old')
  await add('old', 40, 50)
  const brokers = [`127.0.0.1:${world.portOf('PLAINTEXT')}`]
  const kafka = new Kafka({ brokers, logLevel: 0, connectionTimeout: 60_000 })
  for (const order of ['partition', 'timestamp'] as const) {
    const timestamps: string[] = []
    for await (const { message } of kafka.replay({ topic: 'old', from: new Date(20), to: new Date(50), order }))
      timestamps.push(message.timestamp)
    t.strictSame(timestamps, ['20', '30', '40'], order)
  }
})
