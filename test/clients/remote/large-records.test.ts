// The reader of the commands, with a record that is larger than its fetches.
import { test } from 'tap'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { longOnly } from '../../form.ts'
import { startBroker } from '../../harness/brokers.ts'

const LARGE_BYTES = 30_000_000

test('a large record is copied few times, and does not wait for the end of another partition', longOnly, async t => {
  const broker = await startBroker({ settings: { 'message.max.bytes': 2 * LARGE_BYTES, 'num.partitions': 2 } })
  t.teardown(() => broker.stop())
  const producer = broker.kafka().producer()
  await producer.connect()
  const send = (partition: number, bytes: number) =>
    producer.send({ topic: 'files', messages: [{ partition, value: Buffer.alloc(bytes) }] })
  for (let count = 0; count < 3; count++) await send(0, 600_000)
  await send(1, LARGE_BYTES)
  const remote = await Remote.connect({ addresses: [{ host: '127.0.0.1', port: broker.port }] })
  t.teardown(() => remote.close())

  const { allocUnsafe } = Buffer
  let allocatedBytes = 0
  t.teardown(() => Object.assign(Buffer, { allocUnsafe }))
  Buffer.allocUnsafe = size => {
    allocatedBytes += size
    return allocUnsafe(size)
  }
  const spans = [3, 1].map((to, partition) => ({ topic: 'files', partition, from: 0, to }))
  const order: number[] = []
  for await (const { partition } of readSpans(remote, spans)) order.push(partition)
  t.strictSame(order, [0, 1, 0, 0])
  t.ok(allocatedBytes < 4 * LARGE_BYTES, `${allocatedBytes} bytes`)
})
