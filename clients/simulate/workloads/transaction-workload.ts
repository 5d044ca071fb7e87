// The transactional clients of one run: a processor for each partition of the input, and a consumer with read_committed
// for each output. At the end all outputs are read from the beginning and compared with the input.
import { pause } from '../../../storage/files/pause.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import { shown } from '../checkers/replicas/rows.ts'
import { checkEffects, Transactions } from '../checkers/transactions.ts'
import type { Watch } from '../checkers/watch.ts'
import { CommittedReader, type Delivered } from '../models/committed-reader.ts'
import { createOwnTopic, downgradeTransactions } from '../models/delivery.ts'
import { OUTPUTS, Processor, STATE_TOPIC, stateKeyOf } from '../models/processor.ts'
import type { Protocol } from '../raw-producer.ts'
import type { Courier } from '../world/courier.ts'
import type { Dice } from '../world/random.ts'
import { demand } from '../world/violation.ts'

/** Segments are short, so that transactions span several of them. */
const OUTPUT_SETTINGS = { 'segment.ms': '15000', 'retention.ms': '-1' }
const STATE_SETTINGS = {
  'cleanup.policy': 'compact',
  'segment.ms': '10000',
  'min.cleanable.dirty.ratio': '0.01',
  'delete.retention.ms': '10000'
}
/** For each task, the transaction protocols that its producers choose from when transaction.version is 2. */
const PROTOCOLS: readonly (readonly Protocol[])[] = [[0], [2], [0, 2]]
/** How long the final check waits for open transactions to end. It exceeds every transaction timeout of the
 *  processors. */
const END_LIMIT_MS = 60_000

export interface TransactionWorkloadOptions {
  readonly watch: Watch
  readonly dice: Dice
  readonly inputs: readonly Ledger[]
  /** The finalised transaction.version. */
  readonly level: Protocol
  readonly rest: number
  readonly newCourier: (name: string) => Courier
  readonly onFailed: (error: unknown) => void
}

export class TransactionWorkload {
  readonly transactions = new Transactions()
  readonly #o: TransactionWorkloadOptions
  readonly #admin: Courier
  readonly #processors: readonly Processor[]
  readonly #readers = new Map<string, CommittedReader>()
  #processing: Promise<unknown> = Promise.resolve()

  constructor(options: TransactionWorkloadOptions) {
    this.#o = options
    const { watch, dice, inputs, level, rest, newCourier, onFailed } = options
    const { transactions } = this
    this.#admin = newCourier('transaction-admin')
    this.#processors = inputs.map((input, task) => {
      const name = `processor-${task}`
      const protocols = PROTOCOLS[level === 0 ? 0 : task % PROTOCOLS.length] as readonly Protocol[]
      const courier = newCourier(name)
      return new Processor({ task, courier, dice: dice.of(name), input, transactions, protocols, rest, onFailed })
    })
    for (const topic of [...OUTPUTS, STATE_TOPIC]) {
      const ledger = topic === STATE_TOPIC ? null : watch.ledger(`${topic}-0`)
      if (ledger !== null) ledger.onCommitted = row => transactions.stored(ledger.name, row)
      this.#readers.set(topic, new CommittedReader({ courier: newCourier(topic), topic, ledger, transactions }))
    }
  }

  /** Resolves when the consumers have stopped. The processors continue until `verify`. */
  async run(): Promise<void> {
    if (this.#o.level === 0) await downgradeTransactions(this.#admin)
    for (const topic of OUTPUTS) await createOwnTopic(this.#admin, topic, OUTPUT_SETTINGS)
    await createOwnTopic(this.#admin, STATE_TOPIC, STATE_SETTINGS)
    this.#processing = Promise.all(this.#processors.map(each => each.run().catch(this.#o.onFailed)))
    await Promise.all(Array.from(this.#readers.values(), each => each.run()))
  }

  stop(): void {
    for (const each of this.#readers.values()) each.stop()
  }

  /** Called when the cluster has recovered from all faults and the input is complete. */
  async verify(): Promise<void> {
    for (const each of this.#processors) each.finish()
    await this.#processing
    await this.#awaitMarkers()
    for (const [topic, reader] of this.#readers) {
      const delivered = await reader.readAll()
      if (topic === STATE_TOPIC) this.#checkState(delivered)
      else this.#checkOutput(topic, delivered)
    }
  }

  async #awaitMarkers(): Promise<void> {
    const { clock } = this.#admin.room
    const untilMs = clock.monotonicMs() + END_LIMIT_MS
    for (const { name, stable } of this.#o.watch.ledgers.values()) {
      while (stable.open.size > 0) {
        const open = (): string => Array.from(stable.open.values(), shown).join(' and ')
        demand(clock.monotonicMs() < untilMs, 'transactions-end', () => `${name}: no marker follows ${open()}`)
        await pause(clock, 200)
      }
    }
  }

  #checkOutput(topic: string, delivered: readonly Delivered[]): void {
    for (const [task, { end }] of this.#o.inputs.entries()) {
      const own = delivered.filter(({ number }) => this.transactions.attempts[number]?.task === task)
      const inputs = own.map(({ input }) => input)
      checkEffects(`${topic}, task ${task}`, inputs, end)
    }
  }

  #checkState(delivered: readonly Delivered[]): void {
    const found = new Map(delivered.map(({ key, number }) => [key, number]))
    const committed = this.transactions.attempts.filter(({ result }) => result === 'commit')
    for (const [key, number] of new Map(committed.map(each => [stateKeyOf(each), each.number]))) {
      if (key === null) continue
      demand(
        found.get(key) === number,
        'compaction',
        () => `${STATE_TOPIC}: transaction ${number} has set ${key}, but a consumer gets the value of ${found.get(key)}`
      )
    }
  }
}
