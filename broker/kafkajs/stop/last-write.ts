// A Produce request for which the client gets an error from a stopping broker: because only an error makes a producer
// that never pauses refresh its metadata, or because the request has crossed the end of its connection. kafkajs may drop
// such a request without a word, so it is stored unless its repetition is certain.
import { expectRepeats, findProducer } from '../../../protocol/cluster/kafkajs-messages.ts'
import { TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import { NO_PRODUCER_ID } from '../../../protocol/records/batch.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Client } from '../clients/client.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import type { Handle } from '../clients/surroundings.ts'
import { coordinatorOf } from '../forwarding/coordinators.ts'
import { digestOf, type Repeats, removeProducer } from './repeats.ts'

type Request = RequestOf<typeof produce>
type Response = ResponseDraft<typeof produce>

export interface LastWrite {
  readonly client: Client
  readonly others: OtherBrokers
  readonly repeats: Repeats
  readonly handle: Handle<typeof produce>
  /** False if the connection has ended. */
  readonly isAnswered: boolean
  /** True if the producer may send the same content twice. Equal content then proves no repetition. */
  readonly sendsEqualBatches: boolean
}

/** The time that the other parts of a send get to reach their brokers. */
const OTHER_PARTS_MS = 50
/** InitProducerId needs a timeout, although no transaction follows. */
const TRANSACTION_TIMEOUT_MS = 1000

export async function refuseLastWrite(received: Request, write: LastWrite): Promise<Response> {
  const { client, handle } = write
  const request = copyOf(received)
  if (await writesElsewhere(write)) {
    if (request.transactionalId !== null) return await failTransaction(request, write)
    if (client.producerId === NO_PRODUCER_ID) await handle(request)
    else await storeWithoutProducer(request, write)
  }
  return retriableRefusal(request)
}

/** kafkajs repeats the whole request if no other broker has got a part of the same send. */
async function writesElsewhere({ client: { clientId, producerId, broker }, others }: LastWrite): Promise<boolean> {
  const isFound = async () =>
    (await others.ask(findProducer, { clientId, producerId })).some(each => each?.isFound !== false)
  if (await isFound()) return true
  await pause(broker.clock, OTHER_PARTS_MS)
  return await isFound()
}

async function storeWithoutProducer(request: Request, write: LastWrite): Promise<void> {
  const digests = new Map<string, string | null>()
  for (const { name, partitionData } of request.topicData) {
    for (const { index, records } of partitionData) {
      if (records === null) continue
      if (!write.sendsEqualBatches) digests.set(`${index} ${name}`, digestOf(records))
      removeProducer(records)
    }
  }
  const { responses = [] } = await write.handle(request)
  const batches = responses.flatMap(({ name: topic, partitionResponses = [] }) =>
    partitionResponses.flatMap(({ index, errorCode, baseOffset }) => {
      const digest = digests.get(`${index} ${topic}`)
      return digest && errorCode === ErrorCode.NONE ? { topic, partition: index, digest, baseOffset } : []
    })
  )
  const { clientId, producerId } = write.client
  const found = await write.others.ask(findProducer, { clientId, producerId })
  const formerLeaders = found.flatMap(each => each?.formerLeaders ?? [])
  write.repeats.expect({ producerId, batches: [], formerLeaders })
  await write.others.ask(expectRepeats, { producerId, batches, formerLeaders })
}

/** A batch of a transaction cannot be stored without its producer. So the application must learn of the failure:
 *  by an error that kafkajs does not retry, or else by a new epoch, with which the commit fails. */
async function failTransaction(request: Request, { client, isAnswered }: LastWrite): Promise<Response> {
  const { transactionalId } = request
  client.broker.logger.warn({ transactionalId, clientId: client.clientId }, 'transaction-failed-at-stop')
  if (!isAnswered) {
    const coordinator = coordinatorOf(client, TRANSACTION_STATE, transactionalId ?? '')
    await client.ask(coordinator, initProducerId, { transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS })
  }
  return failure(request)
}

/** kafkajs refreshes its metadata after this error. */
function retriableRefusal(request: Request): Response {
  return refusal(request, ErrorCode.NOT_LEADER_OR_FOLLOWER)
}

/** kafkajs does not retry this error, so `send` rejects. */
export function failure(request: Request): Response {
  return refusal(request, ErrorCode.BROKER_NOT_AVAILABLE)
}

/** The memory of a request is reused after its handler has returned. */
function copyOf(request: Request): Request {
  const topicData = request.topicData.map(topic => ({
    ...topic,
    partitionData: topic.partitionData.map(each => ({ ...each, records: each.records && Buffer.from(each.records) }))
  }))
  return { ...request, topicData }
}

function refusal({ topicData }: Request, errorCode: number): Response {
  return {
    responses: topicData.map(({ name, partitionData }) => ({
      name,
      partitionResponses: partitionData.map(({ index }) => ({ index, errorCode, baseOffset: -1 }))
    }))
  }
}
