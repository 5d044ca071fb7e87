// A read-process-write program for one partition of the input. Each transaction writes one record per input record to
// two topics, and commits the offset. Half of the transactions also write to a compacted topic. Instances of the program
// follow each other with the same transactional id, and some of their transactions go wrong on purpose.

import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import { fingerprintAt } from '../checkers/replicas/rows.ts'
import type { Attempt, Transactions } from '../checkers/transactions.ts'
import type { Protocol } from '../raw-producer.ts'
import { Courier } from '../world/courier.ts'
import type { Dice } from '../world/random.ts'
import { coordinatorOf } from './coordinator-link.ts'
import { fetchOnce } from './reader.ts'
import { TransactionalProducer } from './transactional-producer.ts'

export const OUTPUTS = ['invoices', 'shipments'] as const
export const STATE_TOPIC = 'totals'
const GROUP = 'processors'
const OFFSET_FETCH_VERSION = 7
const RESPONSE_TIMEOUT_MS = 3000
const TIMEOUTS_MS = [2000, 6000, 20_000]
const STATE_KEYS = 4

/** The ways in which a transaction goes wrong. `late-write`: a batch arrives after the abort. `stall`: the instance
 *  pauses, often beyond its timeout. `zombie`: the instance pauses, and then continues while its successor runs.
 *  `crash`: the instance never continues. */
const MISHAPS = ['abort', 'abort', 'abort', 'late-write', 'stall', 'zombie', 'zombie', 'crash'] as const
type Step = () => Promise<boolean>

export interface ProcessorOptions {
  readonly task: number
  readonly courier: Courier
  readonly dice: Dice
  readonly input: Ledger
  readonly transactions: Transactions
  /** Each instance uses one of these transaction protocols. */
  readonly protocols: readonly Protocol[]
  /** The pauses between transactions are multiplied by this number. */
  readonly rest: number
  readonly onFailed: (error: unknown) => void
}

/** The key that a transaction writes to the compacted topic, or null if it does not write there. */
export function stateKeyOf({ number, task }: Attempt): string | null {
  return number % 2 === 0 ? `${task}-${(number / 2) % STATE_KEYS}` : null
}

export class Processor {
  readonly #o: ProcessorOptions
  #isFinishing = false
  #position: Offset = 0
  #zombies: Promise<unknown> = Promise.resolve()

  constructor(options: ProcessorOptions) {
    this.#o = options
  }

  /** Called when the input is complete. `run` then ends as soon as all input is processed. */
  finish(): void {
    this.#isFinishing = true
  }

  async run(): Promise<void> {
    while (!this.#isDone) await this.#instance()
    await this.#zombies
    // Leaves one last transaction open. No later producer aborts it, so only the transaction timeout can end it.
    const producer = this.#newProducer()
    if (await this.#init(producer, TIMEOUTS_MS[0]!)) {
      const attempt = this.#o.transactions.begin(this.#o.task, this.#position, this.#position + 1)
      await perform(this.#stepsOf(producer, attempt))
    }
    producer.courier.close()
  }

  get #isDone(): boolean {
    return this.#isFinishing && this.#position >= this.#o.input.end
  }

  #newProducer(): TransactionalProducer {
    const { courier, dice, protocols } = this.#o
    return new TransactionalProducer(
      new Courier(courier.room, courier.clientId),
      courier.clientId,
      dice.pick(protocols)
    )
  }

  async #instance(): Promise<void> {
    const { dice, rest, task, transactions } = this.#o
    const producer = this.#newProducer()
    let isAlive = await this.#init(producer, dice.pick(TIMEOUTS_MS))
    while (isAlive && !this.#isDone) {
      // Pauses only sometimes, so that most transactions begin while the markers of the previous transaction are being
      // written.
      if (!this.#isFinishing && dice.isOneIn(4)) await this.#pause(1000 * rest)
      const to = await this.#read()
      if (to === this.#position) continue
      const next = await this.#transact(producer, transactions.begin(task, this.#position, to))
      if (next === 'replace') return
      // In the old protocol, a broker cannot distinguish a delayed request from a request of the next transaction in
      // the same epoch. So the producer needs a new epoch after any request that got no response.
      const needsEpoch = next === 'init' || (producer.protocol === 0 && producer.hasUnanswered)
      if (needsEpoch) isAlive = dice.isOneIn(2) && (await this.#init(producer, dice.pick(TIMEOUTS_MS)))
    }
    producer.courier.close()
  }

  async #init(producer: TransactionalProducer, timeoutMs: number): Promise<boolean> {
    const { task, transactions } = this.#o
    if (!(await producer.init(timeoutMs))) return false
    transactions.initialised(task)
    for (;;) {
      const offset = await this.#committedOffset(true)
      if (offset !== null) {
        transactions.continued(task, offset)
        this.#position = offset
        return true
      }
      await this.#pause(600)
    }
  }

  /** Returns the offset up to which input was read. */
  async #read(): Promise<Offset> {
    const { courier, dice, input, task } = this.#o
    // Half of the fetches are small, so that input is left over and the next transaction can start at once.
    const maxBytes = this.#isFinishing || dice.isOneIn(2) ? 100_000 : 200
    const at = { topic: input.topic, partition: task, from: this.#position, maxBytes }
    const to = await fetchOnce(courier, courier.clientId, input, at)
    if (to !== null) return to
    await this.#pause(600)
    await courier.refresh()
    return this.#position
  }

  async #transact(producer: TransactionalProducer, attempt: Attempt): Promise<'continue' | 'init' | 'replace'> {
    const { dice, onFailed } = this.#o
    const mishap = !this.#isFinishing && dice.isOneIn(3) ? dice.pick(MISHAPS) : null
    const steps = this.#stepsOf(producer, attempt)
    const later = steps.splice(dice.between(0, steps.length))
    const isWritten = await perform(steps)
    const conclude = async (): Promise<boolean> => {
      const commits = isWritten && (await perform(later))
      // After a failed write, the producer's next sequence numbers are unknown, so it needs a new epoch. In protocol 2,
      // EndTxn bumps the epoch.
      return (await this.#end(producer, attempt, commits)) && (commits || producer.protocol === 2)
    }
    if (mishap === 'zombie' || mishap === 'crash') {
      const last: Promise<unknown> = mishap === 'zombie' ? this.#pause(3000).then(conclude) : Promise.resolve()
      this.#zombies = Promise.all([this.#zombies, last.then(() => producer.courier.close(), onFailed)])
      return 'replace'
    }
    if (mishap === 'late-write') {
      const topic = dice.pick(OUTPUTS)
      const batch = this.#batchOf(producer, attempt, topic, [-1])
      const isAborted = await this.#end(producer, attempt, false)
      await this.#pause(dice.pick([1, 200]))
      await producer.send(topic, batch)
      return isAborted && producer.protocol === 2 ? 'continue' : 'init'
    }
    if (mishap === 'abort') return (await this.#end(producer, attempt, false)) && isWritten ? 'continue' : 'init'
    if (mishap === 'stall') await this.#pause(9000)
    if (!(await conclude())) return 'init'
    if (attempt.mayCommit) this.#position = attempt.to
    return 'continue'
  }

  async #end(producer: TransactionalProducer, attempt: Attempt, commits: boolean): Promise<boolean> {
    const { transactions } = this.#o
    if (commits) transactions.committing(attempt)
    const isEnded = await producer.endTxn(commits)
    if (isEnded) transactions.ended(attempt, commits ? 'commit' : 'abort', 'the response to EndTxn')
    return isEnded
  }

  /** Everything that a transaction does before EndTxn. */
  #stepsOf(producer: TransactionalProducer, attempt: Attempt): Step[] {
    const { dice, input } = this.#o
    const { number, task, from, to } = attempt
    const inputs = Array.from({ length: to - from }, (_, index) => from + index)
    const topics: string[] = stateKeyOf(attempt) === null ? [...OUTPUTS] : [...OUTPUTS, STATE_TOPIC]
    const parts = topics.map((topic): Step[] => {
      const cut = dice.isOneIn(3) ? dice.below(inputs.length) : 0
      const batches = topic === STATE_TOPIC ? [[to]] : [inputs.slice(0, cut), inputs.slice(cut)]
      const sends = batches
        .filter(each => each.length > 0)
        .map(each => () => producer.send(topic, this.#batchOf(producer, attempt, topic, each)))
      return [() => producer.addPartition(topic), ...sends]
    })
    const offset = { partitionIndex: task, committedOffset: to, committedMetadata: String(number) }
    parts.push([() => producer.addOffsets(GROUP), () => producer.txnOffsetCommit(GROUP, input.topic, offset)])
    parts.push(...parts.splice(0, dice.below(parts.length)))
    const atOnce: Step = async () => (await Promise.all(parts.map(perform))).every(Boolean)
    const steps = dice.isOneIn(3) ? [atOnce] : parts.flat()
    // Sometimes reads the group's offset while the transaction's offset commit is pending.
    if (dice.isOneIn(4)) steps.push(() => this.#committedOffset(dice.isOneIn(2)).then(() => true))
    // A pause makes it likely that a fault hits while the transaction is open.
    if (dice.isOneIn(2)) steps.splice(dice.between(1, steps.length), 0, () => this.#pause(1000).then(() => true))
    return steps
  }

  #batchOf(producer: TransactionalProducer, attempt: Attempt, topic: string, inputs: readonly Offset[]): Buffer {
    const timestamp = Math.floor(this.#o.courier.room.clock.nowMs())
    const key = Buffer.from(topic === STATE_TOPIC ? String(stateKeyOf(attempt)) : topic)
    const records = inputs.map(input => ({ timestamp, key, value: Buffer.from(`${attempt.number} ${input}`) }))
    const batch = producer.batchOf(topic, records)
    if (topic !== STATE_TOPIC) this.#o.transactions.sending(attempt, fingerprintAt(batch, 0))
    return batch
  }

  /** Sends one OffsetFetch without retries. Returns null after an error. */
  async #committedOffset(requireStable: boolean): Promise<Offset | null> {
    const { courier, input, task, transactions } = this.#o
    const nodeId = await coordinatorOf(courier, { kind: 'group', key: GROUP }, RESPONSE_TIMEOUT_MS)
    if (nodeId === null) return null
    const request = { groupId: GROUP, requireStable, topics: [{ name: input.topic, partitionIndexes: [task] }] }
    const answer = await courier.ask(nodeId, offsetFetch, OFFSET_FETCH_VERSION, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered' || answer.response.errorCode !== ErrorCode.NONE) return null
    const told = answer.response.topics[0]?.partitions[0]
    if (told?.errorCode !== ErrorCode.NONE) return null
    if (told.committedOffset >= 0) transactions.offsetRead(Number(told.metadata), task, told.committedOffset)
    return Math.max(0, told.committedOffset)
  }

  #pause(mostMs: number): Promise<void> {
    return pause(this.#o.courier.room.clock, this.#o.dice.between(1, mostMs))
  }
}

/** Stops at the first step that fails. */
async function perform(steps: readonly Step[]): Promise<boolean> {
  for (const step of steps) if (!(await step())) return false
  return true
}
