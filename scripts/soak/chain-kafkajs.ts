// The first stage of the soak's exactly-once chain (chain.ts): writes the offset of each input record to the same
// partition of the output. Prints the result of each transaction, and ends after any error.
// Arguments: bootstrap servers, input topic, output topic (also the group id), transactional id.
import './kafkajs-stop.ts'
import { type Batch, Kafka, logLevel } from 'kafkajs'

const ABORT_EVERY = 7
const [bootstrap, input, output, transactionalId] = process.argv.slice(2) as [string, string, string, string]
const retry = { initialRetryTime: 100, maxRetryTime: 1000, retries: 20 }
const kafka = new Kafka({
  clientId: transactionalId,
  brokers: bootstrap.split(','),
  logLevel: logLevel.NOTHING,
  connectionTimeout: 2000,
  requestTimeout: 8000,
  retry
})
const producer = kafka.producer({ transactionalId, idempotent: true, transactionTimeout: 15_000, retry })
const consumer = kafka.consumer({
  groupId: output,
  sessionTimeout: 6000,
  rebalanceTimeout: 8000,
  heartbeatInterval: 1000,
  maxWaitTimeInMs: 500
})
/** The offsets that this process has committed, used to skip input that is already processed. kafkajs cannot ask for
 *  stable offsets (KIP-447), so after a rebalance it may resume from a stale offset if the last transaction's marker is
 *  not written yet. */
const committed = new Map<number, number>()
let count = 0

async function transact(partition: number, values: readonly string[], next: number, commits: boolean): Promise<void> {
  const transaction = await producer.transaction()
  await transaction.send({ topic: output, messages: values.map(value => ({ partition, value })) })
  const topics = [{ topic: input, partitions: [{ partition, offset: String(next) }] }]
  await transaction.sendOffsets({ consumerGroupId: output, topics })
  await (commits ? transaction.commit() : transaction.abort())
  console.log(commits ? 'committed' : 'aborted')
}

async function copy({ partition, messages }: Batch): Promise<void> {
  const values = messages.map(({ offset }) => offset).filter(each => Number(each) >= (committed.get(partition) ?? 0))
  if (values.length === 0) return
  const next = Number(values.at(-1)) + 1
  if (++count % ABORT_EVERY === 0) await transact(partition, ['aborted'], next, false)
  await transact(partition, values, next, true)
  committed.set(partition, next)
}

function fail(error: unknown): never {
  console.error(String(error))
  process.exit(1)
}

process.on('uncaughtException', fail)
// The standard input closes when the soak has ended.
process.stdin.on('end', () => process.exit()).resume()
consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || fail(payload.error))
await producer.connect()
// This sends InitProducerId, which ends the transaction of the previous process. Only then are the offsets final.
await (await producer.transaction()).abort()
await consumer.connect()
await consumer.subscribe({ topic: input, fromBeginning: true })
await consumer.run({ autoCommit: false, eachBatch: ({ batch }) => copy(batch).catch(fail) })
