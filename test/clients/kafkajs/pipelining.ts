// Bursts of an idempotent producer on a link that damages requests, compared with the log. It runs on any broker.
import assert from 'node:assert/strict'
import type { Admin, ISocketFactory, KafkaConfig, RecordMetadata } from 'kafkajs'
import { ignore } from '../../../clients/cluster/waiting.ts'
import type * as Library from '../../../clients/kafkajs/types.ts'
import { Dice } from '../../../clients/simulate/world/random.ts'
import { type Damage, DistantLink, type LinkOptions } from './distant-socket.ts'

const TRIP_MS = 40
const SENDS = 120
const PARTITIONS = 2
const DAMAGES: Damage[] = ['cut-before', 'cut-after', 'late', 'refused', 'unconfirmed']

export interface Surroundings extends Pick<LinkOptions, 'pause' | 'nowMs'> {
  readonly admin: Admin
  readonly socketFactory: ISocketFactory
  kafka(config?: Partial<KafkaConfig>): Library.KafkaWithReplay
}

interface Sent {
  readonly value: string
  readonly partition: number
  readonly isValid: boolean
  result?: RecordMetadata
  error?: Error
  /** False if its transaction was aborted. */
  isCommitted: boolean
}

function drawRound(dice: Dice) {
  const damages = dice.isOneIn(4) ? [] : DAMAGES.filter(() => dice.isOneIn(2))
  return {
    damages,
    isTransactional: dice.isOneIn(4),
    hasInvalid: dice.isOneIn(2),
    deliveryTimeout: damages.length > 0 && dice.isOneIn(3) ? dice.between(3, 12) * TRIP_MS : undefined,
    // Batches with the same number of records are those that a leader can mistake for each other.
    burst: dice.pick([1, 1, 3, 40]),
    valueBytes: dice.pick([10, 10, 10, 60_000]),
    maxBatchBytes: dice.pick([1_048_588, 150_000])
  }
}

/** Returns the most requests that were in flight. */
export async function checkPipelining(surroundings: Surroundings, topic: string, seed: number): Promise<number> {
  const { admin, pause } = surroundings
  const dice = new Dice(`pipelining ${seed}`)
  const round = drawRound(dice)
  const { damages, isTransactional, hasInvalid, deliveryTimeout } = round
  const configEntries = [
    // A record without a key is then invalid.
    { name: 'cleanup.policy', value: 'compact' },
    { name: 'max.message.bytes', value: String(round.maxBatchBytes) }
  ]
  await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS, configEntries }] })
  const damage = () => (dice.isOneIn(7) ? dice.pick(damages) : undefined)
  const link = new DistantLink({ ...surroundings, tripMs: TRIP_MS, damage })
  const producer = surroundings.kafka({ socketFactory: link.around(surroundings.socketFactory) }).producer({
    idempotent: true,
    allowAutoTopicCreation: false,
    retry: { retries: 100 },
    ...(deliveryTimeout && { deliveryTimeout }),
    ...(isTransactional && { transactionalId: `writer-${seed}` })
  })
  const all: Sent[] = []
  const sendMany = async (sender: Pick<Library.Producer, 'send'>, count: number): Promise<Sent[]> => {
    const outcomes: Promise<Sent>[] = []
    while (outcomes.length < count) {
      const isValid = !(hasInvalid && dice.isOneIn(isTransactional ? 80 : 15))
      const sent: Sent = { value: String(all.length), partition: dice.below(PARTITIONS), isValid, isCommitted: true }
      const { value, partition } = sent
      const messages = [{ key: isValid ? value : null, value: value.padEnd(round.valueBytes), partition }]
      all.push(sent)
      outcomes.push(
        sender.send({ topic, messages }).then(
          ([result]) => Object.assign(sent, { result }),
          error => Object.assign(sent, { error })
        )
      )
      if (outcomes.length % round.burst === 0) await pause(dice.pick([1, 4, 4, 12, TRIP_MS]))
    }
    return await Promise.all(outcomes)
  }
  await producer.connect()
  if (!isTransactional) await sendMany(producer, SENDS)
  while (all.length < SENDS) {
    const transaction = await producer.transaction()
    const sent = await sendMany(transaction, SENDS / 3)
    const isWhole = sent.every(each => each.result !== undefined)
    for (const each of sent) each.isCommitted = isWhole
    await (isWhole ? transaction.commit() : transaction.abort())
  }
  await producer.disconnect().catch(ignore)
  // For the requests that are late.
  await pause(1000)
  // A send may have an unknown outcome after a deadline, or if the response to an invalid record is lost.
  const mayFail = deliveryTimeout !== undefined || (hasInvalid && (damages.length > 0 || isTransactional))
  await compare(surroundings, topic, all, mayFail).catch(cause => {
    throw new Error(`seed ${seed}, ${JSON.stringify(round)}: ${cause.message}`, { cause })
  })
  return link.mostInFlight
}

async function compare({ kafka }: Surroundings, topic: string, all: Sent[], mayFail: boolean): Promise<void> {
  const offsets = new Map<string, string>()
  const lastAcknowledged = new Map<number, number>()
  for await (const { partition, message } of kafka().replay({ topic })) {
    const value = String(message.value).trim()
    assert(!offsets.has(value), `${value} is stored twice`)
    offsets.set(value, message.offset)
    if (all[Number(value)]!.result === undefined) continue
    assert(Number(value) > (lastAcknowledged.get(partition) ?? -1), `${value} is stored after a later send`)
    lastAcknowledged.set(partition, Number(value))
  }
  for (const { value, isValid, isCommitted, result, error } of all) {
    if (!isValid || !isCommitted) assert(!offsets.has(value), `${value} is stored`)
    else if (result !== undefined) assert.equal(offsets.get(value), result.baseOffset, `the offset of ${value}`)
    if (!isValid) assert(error !== undefined, `the invalid send ${value} has resolved`)
    else assert(mayFail || error === undefined, `${value} was rejected: ${error?.message}`)
  }
}
