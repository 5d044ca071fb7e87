// Runs `moldau group seek` while the group is running. The group's members use kafkajs and commit all the time. After
// each seek, they must continue at the new offsets.
import { Kafka, logLevel } from 'kafkajs'
import { test } from 'tap'
import { committedOffsets } from '../../../clients/operations/requests/groups.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { brokerWith, run } from './command-process.ts'

const PARTITIONS = 4
const RECORDS = 2000
const SEEKS = 20

/** Waits until a member has read the record at the new offset of each partition. */
class Arrivals {
  readonly #target: number
  /** The next offset to read in each partition. A partition is missing in this map until a member has read the record
   *  at the new offset. */
  readonly next = new Map<number, number>()
  readonly all: Promise<void>
  #resolve = (): void => {}

  constructor(target: number) {
    this.#target = target
    this.all = new Promise(resolve => {
      this.#resolve = resolve
    })
  }

  read(partition: number, offset: number): void {
    if (offset === (this.next.get(partition) ?? this.#target)) this.next.set(partition, offset + 1)
    if (this.next.size === PARTITIONS) this.#resolve()
  }
}

test('moldau group seek moves all members of a running group to the new offsets, even while they commit', async t => {
  const settings = { 'group.initial.rebalance.delay.ms': 0 }
  const { broker, remote } = await brokerWith(t, { orders: PARTITIONS }, { settings })
  const writer = await RecordWriter.open(remote, { compression: 'none' })
  for (let i = 0; i < PARTITIONS * RECORDS; i++) {
    await writer.write({ topic: 'orders', partition: i % PARTITIONS, key: null, value: Buffer.from(`${i}`) })
  }
  await writer.flush()
  let arrivals = new Arrivals(0)
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
  const members = [0, 1].map(() => kafka.consumer({ groupId: 'billing', heartbeatInterval: 100 }))
  t.teardown(() => Promise.all(members.map(each => each.disconnect())))
  for (const member of members) {
    await member.connect()
    await member.subscribe({ topics: ['orders'], fromBeginning: true })
    await member.run({
      autoCommitThreshold: 1,
      partitionsConsumedConcurrently: PARTITIONS,
      eachMessage: async ({ partition, message, heartbeat }) => {
        arrivals.read(partition, Number(message.offset))
        await heartbeat()
      }
    })
  }
  await arrivals.all
  for (let i = 0; i < SEEKS; i++) {
    // Each new offset is far from the offsets that the group is reading.
    const target = 1 + ((i * 700) % (RECORDS - 500))
    arrivals = new Arrivals(target)
    const { code, err } = await run(broker, ['group', 'seek', 'billing', '--to', `${target}`])
    t.strictSame({ code, err }, { code: 0, err: '' })
    await arrivals.all
    for (const { partition, offset } of await committedOffsets(remote, 'billing')) {
      const isFrom = offset >= target && offset <= (arrivals.next.get(partition) ?? 0)
      t.ok(isFrom, `seek ${i} to ${target}: partition ${partition} has committed ${offset}`)
    }
  }
})
