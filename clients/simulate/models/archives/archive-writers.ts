// The producers of an archive: one without a producer id, and one whose transactions are long enough to span segments.
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { Protocol } from '../../raw-producer.ts'
import type { Courier } from '../../world/courier.ts'
import { deliver } from '../delivery.ts'
import { TransactionalProducer } from '../transactional-producer.ts'
import type { Archive } from './archive.ts'

const TRANSACTION_TIMEOUT_MS = 10_000

export interface WriterOptions {
  readonly courier: Courier
  readonly archive: Archive
  /** The pauses are multiplied by this number. */
  readonly rest: number
  readonly isStopping: () => boolean
}

function recordsOf({ room: { clock, random } }: Courier) {
  const timestamp = Math.floor(clock.nowMs())
  const value = (): Buffer => Buffer.from(random.uuid().padEnd(random.below(200)))
  return Array.from({ length: 1 + random.below(3) }, () => ({ timestamp, key: null, value: value() }))
}

export async function writePlainly({ courier, archive, rest, isStopping }: WriterOptions): Promise<void> {
  const { clock, random } = courier.room
  const isOver = (): boolean => isStopping() || archive.watched.isDeleted
  while (!isOver()) {
    await deliver(courier, archive.topic, buildBatch({ records: recordsOf(courier) }), isOver)
    await pause(clock, Math.min(random.below(1500) * rest, 20_000))
  }
  courier.close()
}

export async function writeTransactions(o: WriterOptions, protocol: Protocol): Promise<void> {
  const { courier, archive, rest, isStopping } = o
  const { clock, random } = courier.room
  const idle = (ms: number): Promise<void> => pause(clock, Math.min(random.below(ms) * rest, 5000))
  while (!isStopping()) {
    const producer = new TransactionalProducer(courier, archive.topic, protocol)
    for (let isWell = await producer.init(TRANSACTION_TIMEOUT_MS); isWell && !isStopping();) {
      isWell = await producer.addPartition(archive.topic)
      for (let left = 1 + random.below(4); isWell && left > 0; left--) {
        isWell = await producer.send(archive.topic, producer.batchOf(archive.topic, recordsOf(courier)))
        await idle(1000)
      }
      isWell &&= (await producer.endTxn(random.below(2) === 0)) && !producer.hasUnanswered
      await idle(1500)
    }
    await idle(1000)
  }
  courier.close()
}
