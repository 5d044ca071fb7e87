// The state of the producers at the end of an upload. The log has snapshots only where a checkpoint happened to fall, so
// the state is carried from one upload to the next, and updated with each uploaded batch.
import { batchesOf } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import { expiryMs } from '../files/storage-clock.ts'
import type { Log } from '../log/log.ts'
import { ProducerMemory, RETRY_MS } from '../log/producers/producer-memory.ts'
import { joinedProducers, readProducers, splitProducers } from '../log/producers/producer-snapshots.ts'
import { type ProducerState, ProducerStates } from '../log/producers/producers.ts'
import type { AbortedTransaction } from '../log/segments/aborted-index.ts'
import type { LogOptions } from '../log/state/options.ts'

const READ_BYTES = 1024 * 1024

type Options = Pick<LogOptions, 'clock' | 'producerIdExpirationMs'>

export class UploadedProducers {
  readonly #states: ProducerStates
  readonly #clock: LogOptions['clock']

  /** `snapshot` is the state at `offset`, if it is known. */
  static async at(log: Log, offset: Offset, snapshot: Buffer | null): Promise<UploadedProducers> {
    const producers = UploadedProducers.of(log.state.options, offset, snapshot)
    if (snapshot === null) await producers.#replay(log, offset)
    return producers
  }

  /** Without a snapshot, no producer is known. */
  static of(options: Options, offset: Offset, snapshot: Buffer | null): UploadedProducers {
    const producers = new UploadedProducers(options)
    if (snapshot !== null) readProducers(producers.#states, splitProducers(snapshot), offset)
    return producers
  }

  private constructor({ clock, producerIdExpirationMs }: Options) {
    this.#clock = clock
    // A memory of its own packs the states of very many producers, and displaces none of the log's.
    this.#states = new ProducerStates({ producerIdExpirationMs, producerMemory: new ProducerMemory(clock) })
  }

  get inTransactions(): ProducerState[] {
    return [...this.#states.unpacked()].filter(each => each.currentTxnFirstOffset >= 0)
  }

  /** Returns the transaction that the batch aborts, or null. */
  update(bytes: Buffer, at: number): AbortedTransaction | null {
    return this.#states.update(bytes, at)
  }

  snapshot(): Buffer {
    const nowMs = expiryMs(this.#clock)
    this.#states.expire(nowMs)
    // Each segment carries the whole snapshot, and a day of short-lived producers would make that larger than its records.
    // The 10,000 that have written last are never packed. Of the others, only those that may still retry are needed.
    this.#states.expirePacked(nowMs, RETRY_MS)
    return joinedProducers(this.#states)
  }

  async #replay(log: Log, upto: Offset): Promise<void> {
    const { snapshots } = log.state
    let next = log.localStartOffset
    for (const offset of snapshots.atOrBelow(upto)) {
      if (offset < next) break
      if (!(await snapshots.load(offset, this.#states))) continue
      next = offset
      break
    }
    while (next < upto) {
      const read = await log.read(next, { upto, maxBytes: READ_BYTES, minOneMessage: true })
      if (read.sizeInBytes === 0) return
      for (const bytes of read.records) for (const at of batchesOf(bytes)) this.update(bytes, at)
      next = read.endOffset
    }
  }
}
