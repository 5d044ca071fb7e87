// Runs idempotent producers with acks=all and a group that commits offsets, while the broker process is killed at
// random moments and restarted on the same directory, many times. At the end, every acknowledged record must be at its
// offset, and no record may be stored twice or in the wrong order. No acknowledged offset commit may be lost.
import { setTimeout as pause } from 'node:timers/promises'
import type { Connection } from '../../clients/connection.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import { onlyInOrder, violationsOf } from '../../scripts/harness/ledger.ts'
import { BrokerProcess, type ProcessOptions } from '../harness/broker-process.ts'
import { until } from '../harness/waiting.ts'
import {
  batchFor,
  commit,
  committed,
  coordinatorOf,
  createTopic,
  newProducerId,
  Refused,
  readAll,
  send
} from './load.ts'

const TOPIC = 'orders'
const GROUP = 'shop'
const IN_FLIGHT = 5
const RECORDS_PER_BATCH = 3

export interface KillOptions extends ProcessOptions {
  readonly rounds: number
  readonly producers: number
  /** 0 <= random() < 1 */
  readonly random: () => number
  /** The least size of a record's value. */
  readonly valueBytes?: number
  readonly afterKill?: () => Promise<void>
  readonly onRound?: (round: number, acked: number) => void
}

export interface KillReport {
  readonly acked: number
  readonly stored: number
  readonly commits: number
  /** The violations that were found. */
  readonly violations: string[]
}

/** An idempotent producer that continues after a restart of the broker. If a batch was not answered, the producer sends
 *  it again with the same sequence number. */
class Producer {
  readonly name: string
  readonly partition: number
  readonly acked: { value: string; position: Offset }[] = []
  #id: { producerId: number; producerEpoch: number } | null = null
  /** The records of this producer are numbered. All records below this number were acknowledged. */
  #answeredTo = 0

  constructor(partition: number, valueBytes = 0) {
    this.partition = partition
    this.name = `p${partition}`.padEnd(valueBytes, '.')
  }

  get sent(): number {
    return this.#answeredTo
  }

  /** Sends until the connection is lost. */
  async run(connection: Connection): Promise<void> {
    this.#id ??= await newProducerId(connection)
    const flying: Promise<void>[] = []
    let next = this.#answeredTo
    for (;;) {
      while (flying.length < IN_FLIGHT) {
        const sending = this.#send(connection, next)
        // When the first request fails, `run` ends. The errors of the other requests are ignored: they fail too,
        // because they use the same connection.
        sending.catch(() => {})
        flying.push(sending)
        next += RECORDS_PER_BATCH
      }
      await flying.shift()
    }
  }

  async #send(connection: Connection, from: number): Promise<void> {
    const records = batchFor(this.name, from, RECORDS_PER_BATCH, this.#id)
    const baseOffset = await send(connection, { topic: TOPIC, partition: this.partition, records })
    for (let index = 0; index < RECORDS_PER_BATCH; index++) {
      this.acked.push({ value: `${this.name}:${from + index}`, position: baseOffset + index })
    }
    this.#answeredTo = Math.max(this.#answeredTo, from + RECORDS_PER_BATCH)
  }
}

/** A group that commits increasing offsets. */
class Group {
  acked = -1
  attempted = -1
  count = 0

  async run(connection: Connection): Promise<void> {
    await coordinatorOf(connection, GROUP)
    for (;;) {
      this.attempted++
      await commit(connection, GROUP, TOPIC, this.attempted)
      this.acked = this.attempted
      this.count++
    }
  }
}

export async function killRounds(o: KillOptions): Promise<KillReport> {
  const producers = Array.from({ length: o.producers }, (_, partition) => new Producer(partition, o.valueBytes))
  const group = new Group()
  const violations: string[] = []
  for (let round = 0; round < o.rounds; round++) {
    const broker = await BrokerProcess.start(o)
    try {
      const control = await broker.connect()
      if (round === 0) await createTopic(control, TOPIC, o.producers)
      await checkGroup(control, group, violations)
      const isLast = round === o.rounds - 1
      const untilKill = async (): Promise<void> => {
        // On a slow machine, all other kills may come before the first response.
        if (isLast)
          await until(() => violations.length > 0 || (group.count > 0 && producers.every(each => each.sent > 0)))
        await pause(20 + Math.floor(o.random() * 400))
      }
      await runUntilKilled(broker, [...producers, group], untilKill, violations)
    } finally {
      await broker.kill()
    }
    await o.afterKill?.()
    o.onRound?.(
      round,
      producers.reduce((sum, each) => sum + each.acked.length / RECORDS_PER_BATCH, 0)
    )
  }
  const broker = await BrokerProcess.start(o)
  try {
    const connection = await broker.connect()
    await checkGroup(connection, group, violations)
    const stored = await checkRecords(connection, producers, violations)
    const acked = producers.reduce((sum, each) => sum + each.acked.length, 0)
    return { acked, stored, commits: group.count, violations }
  } finally {
    await broker.stop()
  }
}

async function runUntilKilled(
  broker: BrokerProcess,
  clients: readonly { run(connection: Connection): Promise<void> }[],
  untilKill: () => Promise<void>,
  violations: string[]
): Promise<void> {
  const running = clients.map(async client => {
    const connection = await broker.connect()
    try {
      await client.run(connection)
    } catch (error) {
      if (error instanceof Refused) violations.push(`a client was refused: ${error.message}`)
      else if (!isFailure(error, 'ERR_DISCONNECTED')) throw error
    } finally {
      connection.destroy()
    }
  })
  await untilKill()
  await broker.kill()
  await Promise.all(running)
}

async function checkGroup(connection: Connection, group: Group, violations: string[]): Promise<void> {
  if (group.attempted < 0) return
  const found = await committed(connection, GROUP, TOPIC)
  if (found < group.acked) violations.push(`the group is at ${found}, but ${group.acked} was acked`)
  if (found > group.attempted)
    violations.push(`the group is at ${found}, but no client committed beyond ${group.attempted}`)
}

async function checkRecords(
  connection: Connection,
  producers: readonly Producer[],
  violations: string[]
): Promise<number> {
  let count = 0
  for (const producer of producers) {
    const stored = await readAll(connection, TOPIC, producer.partition)
    count += stored.size
    // The values must be the numbers from 0 on, without gaps, even if they were not acknowledged.
    const sent = Array.from({ length: stored.size }, (_, index) => `${producer.name}:${index}`)
    for (const { text } of violationsOf({ log: stored, acknowledged: producer.acked, ...onlyInOrder(sent) })) {
      violations.push(`${TOPIC}-${producer.partition}${text}`)
    }
  }
  return count
}
