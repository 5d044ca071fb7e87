// A group of moldau/kafkajs whose processes are stopped or killed, and replaced by ones with either group protocol.
// Some members are static, and some handlers are slow, but never so slow that a rebalance continues without them.
import type { Batch, Consumer, Producer } from 'kafkajs'
import { pause } from '../../../../storage/files/pause.ts'
import { copiesIn, type Logs } from '../../checkers/application.ts'
import { demandSoon } from '../../checkers/groups/settled.ts'
import { type MemberProcess, RunningHandlers, recordName, unhandledIn } from '../../checkers/handlers.ts'
import type { Room } from '../../world/courier.ts'
import { demand } from '../../world/violation.ts'
import { type Application, ORDERS, QUIET } from './application.ts'
import { ignoreFailure } from './transfers.ts'

/** Gets the name of each record that the transactional service has handled. */
export const RECEIPTS = 'kafkajs-receipts'

const MEMBERS = 3
const LONGEST_LIFE_MS = 40_000
const LONGEST_DOWN_MS = 2000
const HANDLER = { usualMs: 20, slowMs: 8000, slowOneIn: 5 }

export interface DeployedServiceOptions {
  readonly application: Application
  readonly room: Room
  readonly isPlanned: boolean
  readonly isTransactional: boolean
  readonly readReceipts: () => Promise<Map<number, string>>
  readonly onFailed: (error: unknown) => void
}

export class DeployedService {
  readonly counts = { kafkajsReplacements: 0 }
  readonly #o: DeployedServiceOptions
  readonly #groupId: string
  readonly #running: RunningHandlers
  readonly #handled = new Set<string>()
  #isStopping = false

  constructor(options: DeployedServiceOptions) {
    this.#o = options
    this.#groupId = options.isTransactional ? 'deployed-transactional' : 'deployed'
    this.#running = new RunningHandlers(options.isPlanned)
  }

  start(): void {
    for (let slot = 0; slot < MEMBERS; slot++) this.#supervise(`${this.#groupId}-${slot}`).catch(this.#o.onFailed)
  }

  /** Ends the deploys and the slow handlers. The members read until the run ends. */
  stop(): void {
    this.#isStopping = true
  }

  async verify(logs: Logs): Promise<void> {
    const { room, isTransactional, readReceipts } = this.#o
    await demandSoon(room.clock, 'nothing-skipped', async () => {
      if (!isTransactional) return unhandledIn(logs, this.#handled, this.#groupId)
      const receipts = copiesIn(new Map([[RECEIPTS, await readReceipts()]]))
      for (const [name, count] of receipts) demand(count === 1, 'exactly-once', () => `${name} has ${count} receipts`)
      return unhandledIn(logs, receipts.keys(), this.#groupId)
    })
  }

  async #supervise(slot: string): Promise<never> {
    const { application, room, isTransactional, onFailed } = this.#o
    const { clock, random } = room
    const groupInstanceId = random.below(3) === 0 ? slot : undefined
    for (;;) {
      const groupProtocol = random.below(3) === 0 ? 'classic' : 'consumer'
      const life = new AbortController()
      const exit = () => life.abort()
      const member = { name: `${slot} (${groupProtocol}${groupInstanceId ? ', static' : ''})`, life, confirmedMs: 0 }
      const kafka = application.client(this.#groupId, life.signal)
      const config = { groupId: this.#groupId, groupProtocol, groupInstanceId }
      const consumer = kafka.consumer(config)
      const producer = isTransactional ? kafka.producer({ transactionalId: slot, idempotent: true }) : null
      this.#run(member, consumer, producer).catch(exit)
      do await pause(clock, random.below(LONGEST_LIFE_MS), life.signal)
      while (this.#isStopping && !life.signal.aborted)
      if (!life.signal.aborted && random.below(3) > 0) await consumer.disconnect()
      exit()
      // This only ends the timers: the process has no connections.
      Promise.all([consumer.disconnect(), producer?.disconnect()]).catch(onFailed)
      this.counts.kafkajsReplacements++
      await pause(clock, random.below(LONGEST_DOWN_MS))
    }
  }

  async #run(member: MemberProcess, consumer: Consumer, producer: Producer | null): Promise<void> {
    const { room, onFailed } = this.#o
    const confirm = (): void => {
      member.confirmedMs = room.clock.monotonicMs()
    }
    consumer.on(consumer.events.GROUP_JOIN, confirm)
    consumer.on(consumer.events.HEARTBEAT, confirm)
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || member.life.abort())
    await producer?.connect()
    await consumer.connect()
    await consumer.subscribe({ topics: [ORDERS, QUIET], fromBeginning: true })
    await consumer.run({
      autoCommit: producer === null,
      partitionsConsumedConcurrently: producer === null ? 4 : 1,
      eachBatch: ({ batch }) => this.#handle(member, batch, producer).catch(onFailed)
    })
  }

  async #handle(member: MemberProcess, batch: Batch, producer: Producer | null): Promise<void> {
    const { clock, random } = this.#o.room
    const { life } = member
    if (life.signal.aborted) return
    const partition = `${batch.topic}-${batch.partition}`
    const names = batch.messages.map(each => recordName(partition, each.offset))
    const end = this.#running.begin(member, partition, clock.monotonicMs())
    const isSlow = !this.#isStopping && random.below(HANDLER.slowOneIn) === 0
    try {
      await pause(clock, random.below(isSlow ? HANDLER.slowMs : HANDLER.usualMs))
      if (life.signal.aborted) return
      if (producer === null) for (const name of names) this.#handled.add(name)
      else await this.#writeReceipts(producer, batch, names)
    } catch (error) {
      ignoreFailure(error)
      // A failed commit may have taken effect. The next process finds out from the committed offsets.
      life.abort()
    } finally {
      end()
    }
  }

  async #writeReceipts(producer: Producer, batch: Batch, names: readonly string[]): Promise<void> {
    const partitions = [{ partition: batch.partition, offset: String(Number(batch.lastOffset()) + 1) }]
    const transaction = await producer.transaction()
    await transaction.send({ topic: RECEIPTS, messages: names.map(value => ({ value })) })
    await transaction.sendOffsets({ consumerGroupId: this.#groupId, topics: [{ topic: batch.topic, partitions }] })
    await transaction.commit()
  }
}
