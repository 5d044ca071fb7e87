// kafkajs's tests inject failures by mocking the methods of its broker objects, which our client does not use. Here
// each request of our client passes through the corresponding mock. This file runs inside jest.
import type { Cluster } from 'kafkajs'
import StockBroker from 'kafkajs/src/broker/index.js'
import { Connection } from '../../../clients/cluster/connection.ts'
import { Requests } from '../../../clients/cluster/requests.ts'
import { isMock } from '../../../clients/kafkajs/hooks/substitute.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'

type Send = () => Promise<unknown>

interface Request {
  readonly topics?: { name: string; partitions: { partitionIndex: number }[] }[]
  readonly topicNames?: string[]
}

interface Thrown {
  readonly code?: number
  readonly retriable?: boolean
  readonly errors?: Thrown[]
  readonly partitions?: { error: Thrown }[]
}

const FOR_CONTROLLER = /^(CreateTopics|CreatePartitions|DeleteTopics|\w+Configs|\w+Reassignments)$/
/** The broker objects that the current test has asked for, by port. */
const brokers = new Map<number, typeof StockBroker>()
let latest: Cluster
/** The spy that expects the admin client's next request for metadata. */
let onMetadata: ((topics: readonly string[] | null) => unknown) | undefined

export function applyMocksOf(cluster: Cluster): void {
  latest = cluster
  onMetadata = undefined
  brokers.clear()
  for (const name of ['findBroker', 'findGroupCoordinator'] as const) {
    const find = cluster[name]
    cluster[name] = async (key: object) => {
      const broker: typeof StockBroker = await find(key as never)
      brokers.set(broker.connectionPool.port, broker)
      return broker
    }
  }
}

// A mock that calls the original method sends our request.
for (const name of ['produce', 'joinGroup', 'deleteRecords']) {
  const original = StockBroker.prototype[name]
  StockBroker.prototype[name] = function (request: { send?: Send }) {
    return request.send?.() ?? original.call(this, request)
  }
}

const originalSend = Connection.prototype.send
Connection.prototype.send = async function (this: Connection, api, request, options) {
  const send = () => originalSend.call(this, api, request, options)
  const method = api.name.replace(/^./, letter => letter.toLowerCase())
  const broker = brokers.get(this.address.port)
  if (broker !== undefined && method === 'produce') return produce(broker, send)
  if (broker !== undefined && method === 'joinGroup') return broker.joinGroup({ send })
  if (method === 'deleteRecords') return deleteRecords(request as Request, send)
  if (FOR_CONTROLLER.test(api.name) && isMock(latest.findControllerBroker))
    return askController(method, request as Request, send)
  return send()
}

const originalMetadata = Requests.prototype.metadata
Requests.prototype.metadata = async function (this: Requests, topics) {
  await onMetadata?.(topics)
  return originalMetadata.call(this, topics)
}

/** A connection throws only the errors of clients/cluster, in which a lost request is what may be retried. */
async function produce(broker: typeof StockBroker, send: Send): Promise<unknown> {
  try {
    return await broker.produce({ send })
  } catch (cause) {
    throw (cause as Thrown).retriable ? new MoldauError('ERR_DISCONNECTED', 'the mock has failed', { cause }) : cause
  }
}

/** The mocks are called once for each request, so the tests' counts are counts of our requests. */
async function askController(method: string, request: Request, send: Send): Promise<unknown> {
  let errorCode: number = ErrorCode.NONE
  try {
    await latest.refreshMetadata()
    const controller: typeof StockBroker = await latest.findControllerBroker()
    await controller[method]()
    onMetadata = controller.metadata
    if (method === 'createTopics') return await send()
  } catch (error) {
    errorCode = codeOf(error as Thrown)
  }
  const names = request.topicNames ?? request.topics?.map(each => each.name) ?? ['']
  const results = names.map(name => ({ name, errorCode, partitions: [], configs: [] }))
  return { errorCode, results, topics: results, responses: results }
}

async function deleteRecords(request: Request, send: Send): Promise<unknown> {
  const responseWith = (errorCode: number) => ({
    topics: request.topics!.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(each => ({ ...each, errorCode, lowWatermark: -1 }))
    }))
  })
  try {
    // Not enumerable, because a test compares the arguments of two calls.
    const given = Object.defineProperty({ ...request }, 'send', { value: send })
    return (await StockBroker.prototype.deleteRecords(given)) ?? responseWith(ErrorCode.NONE)
  } catch (error) {
    onMetadata = latest.refreshMetadata
    return responseWith(codeOf(error as Thrown))
  }
}

function codeOf(thrown: Thrown): number {
  const { code, retriable } = thrown.errors?.[0] ?? thrown.partitions?.[0]?.error ?? thrown
  return code ?? (retriable ? ErrorCode.UNKNOWN_SERVER_ERROR : ErrorCode.POLICY_VIOLATION)
}
