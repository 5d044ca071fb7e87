// The exactly-once part of a consumer: it writes a receipt for each record, with the offsets in the same transaction.

import { ignore } from '../../../../clients/cluster/waiting.ts'
import { keyOf, type Place } from '../checks/ledger.ts'
import { RECEIPTS } from '../plan/plan.ts'
import type { Instance } from './instance.ts'
import { Writer } from './writer.ts'

export interface Received extends Place {
  readonly offset: number
  readonly value: string
  /** `Handlers.movesOf` when the handler got the record. */
  readonly moves: number
}

const FLUSH_MS = 2000

export class Receipts {
  readonly writer: Writer
  readonly #instance: Instance
  readonly #seen = new Set<string>()
  #collected: Received[] = []
  #writing: readonly Received[] = []
  #lastFlush: Promise<void> = Promise.resolve()

  constructor(instance: Instance) {
    this.#instance = instance
    this.writer = new Writer(instance)
  }

  get isBusy(): boolean {
    return this.#collected.length + this.#writing.length > 0
  }

  /** Keeps a record for the next flush. */
  collect(record: Received): void {
    this.#exitIfOvertaken([...this.#collected, ...this.#writing])
    if (!this.#seen.has(record.value)) this.#collected.push(record)
    this.#seen.add(record.value)
  }

  async keepFlushing(): Promise<void> {
    while (!this.#instance.isStopping) {
      await this.flush()
      await this.#instance.machine.wait(FLUSH_MS)
    }
  }

  /** No handler would repeat the records of a failed flush, so the process exits. */
  flush(): Promise<void> {
    const write = async (): Promise<void> => {
      this.#writing = this.#collected.splice(0)
      if (this.#writing.length > 0) await this.write(this.#writing)
      this.#writing = []
    }
    this.#lastFlush = this.#lastFlush.then(write).catch(() => this.#instance.exit('a flush has failed'))
    return this.#lastFlush
  }

  async write(records: readonly Received[]): Promise<void> {
    const instance = this.#instance
    const { machine, supervisor } = instance
    const group = supervisor.group!
    const messages = records.map(each => ({
      partition: 0,
      value: `${group.groupId} ${each.value} ${keyOf(each)}@${each.offset}`
    }))
    const newest = new Map(records.map(each => [keyOf(each), each]))
    const topics = [...newest.values()].map(({ topic, partition, offset }) => ({
      topic,
      partitions: [{ partition, offset: String(offset + 1) }]
    }))
    await this.writer.transaction(async transaction => {
      await this.writer.send(transaction, { topic: RECEIPTS, messages })
      await instance.work('handler', instance.service.consumer!.handler, () =>
        group.disturb(group.times.longestPauseMs)
      )
      if (records === this.#writing) this.#exitIfOvertaken(records)
      const offsets = { consumerGroupId: group.groupId, topics }
      await this.writer.sendOffsets(transaction, offsets)
      if (!machine.isDead) for (const each of records) group.mayBeWritten(each.value)
    }, ignore)
  }

  /** No client can fence records from before a partition has left and returned. The application must drop them. */
  #exitIfOvertaken(records: readonly Received[]): void {
    const { reader, supervisor } = this.#instance
    const held = new Set(reader!.status().partitions.map(keyOf))
    if (records.some(each => held.has(keyOf(each)) && supervisor.handlers!.movesOf(each) !== each.moves))
      this.#instance.exit('it has regained a partition with unwritten records')
  }
}
