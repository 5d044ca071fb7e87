// Sends the requests of all readers to the store, at most remote.log.reader.threads at once, and counts them.
import { isBug, isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { Limiter } from '../../../../storage/files/limiter.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { QuietPeriods } from '../../../runtime/quiet-periods.ts'
import type { Need, ReadParts, TieredPartition } from './parts.ts'

export class StoreRequests {
  readonly slots: Limiter
  isClosed = false
  readonly #parts: ReadParts
  readonly #quiet: QuietPeriods

  constructor(parts: ReadParts) {
    this.#parts = parts
    this.#quiet = new QuietPeriods(parts.clock)
    this.slots = new Limiter(() => parts.config.get('remote.log.reader.threads'), { keepsOneForUrgent: true })
  }

  send<T>({ topicPartition }: TieredPartition, need: Need, request: (store: ObjectStore) => Promise<T>): Promise<T> {
    const { access, counts } = this.#parts
    const work = async (): Promise<T> => {
      if (this.isClosed) throw new MoldauError('ERR_CLOSED', 'the broker is closing')
      counts.add(topicPartition.topic, 'fetchRequests')
      try {
        return await request(await access.open())
      } catch (error) {
        counts.add(topicPartition.topic, 'fetchErrors')
        throw error
      }
    }
    return this.slots.run(work, { isUrgent: () => need.isUrgent })
  }

  /** Logs why a reader gets no records, and returns that as a failure. */
  failed({ topicPartition }: TieredPartition, error: unknown): MoldauError {
    const failure = isFailure(error) ? error : new MoldauError('ERR_REMOTE_STORE', String(error), { cause: error })
    // While the store is down, one line is enough for all partitions of a topic.
    const { topic, partition } = topicPartition
    const key = failure.code === 'ERR_REMOTE_STORE' ? topic : `${topic}/${partition}`
    const isExpected = this.isClosed || failure.code === 'ERR_OUT_OF_RANGE'
    if (isExpected || !this.#quiet.mayLog(key)) return failure
    if (isBug(error)) this.#parts.logger.error({ topic, partition, error }, 'remote-read-failed')
    else this.#parts.logger.warn({ topic, partition, error }, 'remote-read-failed')
    return failure
  }
}
