// What the clients do on the rented machines.
import type { Producer } from 'kafkajs'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import type { Uuid } from '../../../protocol/types.ts'
import type { Pipe } from '../client/pipe.ts'
import { ask, ClusterAdmin, untilDone } from '../client/preparation.ts'
import { batchOf, produceFrame } from '../client/request.ts'
import { checkProduced } from '../rows/produce.ts'
import { ACCEPT_ALL, check, createGroup } from '../rows/queues.ts'
import type { Clients } from './clients.ts'

/** What one loop repeats. Only `send` is timed. */
export interface Loop {
  readonly prepare?: () => Promise<unknown>
  readonly send: () => Promise<unknown>
}

export interface Row {
  readonly name: string
  readonly what: string
  readonly partitions: number
  /** Before each send, a loop pauses for a random time up to this, so that the loops are independent. */
  readonly pauseMs: number
  /** The bytes of the values of one send, if they are many. Such a row warms up briefly, because its data fill memory. */
  readonly largeBytes?: number
  readonly mostRounds?: number
  readonly loopsOf: (clients: Clients) => Promise<Loop[]>
}

const SMALL = { recordBytes: 200, recordsPerBatch: 1 }
const WIDE = { recordBytes: 40_000, recordsPerBatch: 24 }
const BULK = { recordBytes: 1024, recordsPerBatch: 512 }
const MEDIUM = { recordBytes: 1024, recordsPerBatch: 40 }
const JOBS = { recordBytes: 20, recordsPerBatch: 100 }
const JOB_BATCHES = 1000
/** The acquire mode in which a member gets no more records than it asks for (KIP-1206). */
const RECORD_LIMIT = 1

function several<T>(length: number, make: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length }, (_, index) => make(index)))
}

function sending(producer: Pick<Producer, 'send'>, { topic }: Clients, shape = SMALL): Loop {
  const messages = Array(shape.recordsPerBatch).fill({ value: Buffer.alloc(shape.recordBytes, 'r') })
  return { send: () => producer.send({ topic: topic.name, messages }) }
}

async function transacting(clients: Clients, index: number): Promise<Loop> {
  const { name } = clients.topic
  const transactionalId = `writer-${index}`
  await clients.admin.coordinator(name)
  await clients.admin.coordinator(transactionalId, 1)
  const producer = await clients.producer({ transactionalId, idempotent: true })
  let offset = 0
  const send = async () => {
    const transaction = await producer.transaction()
    await sending(transaction, clients).send()
    const partitions = [{ partition: index, offset: String(offset++) }]
    await transaction.sendOffsets({ consumerGroupId: name, topics: [{ topic: name, partitions }] })
    await transaction.commit()
  }
  await send()
  return { send }
}

async function committing(clients: Clients, index: number): Promise<Loop> {
  const groupId = `readers-${index}`
  const pipe = await clients.pipe(await clients.admin.coordinator(groupId))
  let offset = 0
  const commit = async () => {
    const topics = [{ name: clients.topic.name, partitions: [{ partitionIndex: 0, committedOffset: offset++ }] }]
    const response = await ask(pipe, offsetCommit, 8, { groupId, topics })
    return response.topics[0]?.partitions[0]?.errorCode ?? -1
  }
  await untilDone('the first commit', async () => ((await commit()) === 0 ? true : null))
  return { send: async () => check(await commit()) }
}

async function loading(clients: Clients, partition: number, shape = BULK): Promise<Loop> {
  const pipe = await clients.pipe(clients.topic.leaders[partition]!)
  const frame = produceFrame(clients.topic.name, [partition], -1, batchOf(shape))
  const respond = () => new Promise<Buffer>(done => pipe.send([frame], response => done(Buffer.from(response))))
  return { send: async () => checkProduced(await respond()) }
}

function acknowledging(pipe: Pipe, groupId: string, memberId: string, topicId: Uuid): Loop {
  const limits = { maxWaitMs: 500, minBytes: 1, maxBytes: 16_384, maxRecords: 1, batchSize: 1 }
  let epoch = 0
  let acquired: { firstOffset: number; lastOffset: number }[] = []
  const nextRequest = () => {
    const acknowledgementBatches = acquired.splice(0).map(each => ({ ...each, acknowledgeTypes: ACCEPT_ALL }))
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    return { groupId, memberId, shareSessionEpoch: epoch++, topics }
  }
  const acquire = async () => {
    const response = await ask(pipe, shareFetch, 2, { ...nextRequest(), ...limits, shareAcquireMode: RECORD_LIMIT })
    const result = response.responses[0]?.partitions[0]
    check(response.errorCode, result?.errorCode)
    acquired = result?.acquiredRecords ?? []
    return acquired[0] ?? null
  }
  const send = async () => {
    const response = await ask(pipe, shareAcknowledge, 2, nextRequest())
    check(response.errorCode, response.responses[0]?.partitions[0]?.errorCode)
  }
  return { prepare: () => untilDone('a record of the queue', acquire), send }
}

async function workersOf(clients: Clients, count: number): Promise<Loop[]> {
  const { name, leaders } = clients.topic
  // Apache Kafka handles one request of a connection at a time.
  const loaders = await several(20, () => loading(clients, 0, JOBS))
  await several(JOB_BATCHES, index => loaders[index % loaders.length]!.send())
  const coordinator = await ClusterAdmin.open(await clients.admin.coordinator(name))
  const topicId = await createGroup(coordinator, name, name, 1).finally(() => coordinator.close())
  return several(count, async index => acknowledging(await clients.pipe(leaders[0]!), name, `worker-${index}`, topicId))
}

const USUAL = { partitions: 6, pauseMs: 60 }

export const FLEET: Row = {
  ...USUAL,
  name: 'fleet',
  what: 'kafkajs, 16 producers',
  loopsOf: clients => several(16, async () => sending(await clients.producer(), clients))
}

export const ROWS: readonly Row[] = [
  {
    ...USUAL,
    name: 'alone',
    what: 'kafkajs, one send of 200 bytes at a time',
    loopsOf: async clients => [sending(await clients.producer(), clients)]
  },
  {
    ...USUAL,
    name: 'service',
    what: 'kafkajs, one producer, 16 sends at a time',
    loopsOf: async clients => Array(16).fill(sending(await clients.producer(), clients))
  },
  FLEET,
  {
    name: 'wide',
    what: 'kafkajs, 2 producers, each send with 40 KB for each of 24 partitions',
    partitions: WIDE.recordsPerBatch,
    pauseMs: 400,
    largeBytes: WIDE.recordBytes * WIDE.recordsPerBatch,
    loopsOf: clients => several(2, async () => sending(await clients.producer(), clients, WIDE))
  },
  {
    ...USUAL,
    name: 'transaction',
    what: 'kafkajs, 4 producers: send, offsets, commit',
    loopsOf: clients => several(4, index => transacting(clients, index))
  },
  {
    ...USUAL,
    name: 'commit',
    what: '16 groups commit an offset',
    loopsOf: clients => several(16, index => committing(clients, index))
  },
  {
    ...USUAL,
    name: 'queue',
    what: '4 workers on one partition acknowledge single records',
    partitions: 1,
    loopsOf: clients => workersOf(clients, 4)
  },
  {
    name: 'bulk',
    what: '6 connections send batches of 512 KiB to 3 partitions, more than gp3 takes; one round',
    partitions: 3,
    pauseMs: 60,
    largeBytes: BULK.recordBytes * BULK.recordsPerBatch,
    mostRounds: 1,
    loopsOf: clients => several(6, index => loading(clients, index % 3))
  },
  {
    name: 'wide-bulk',
    what: '48 connections send batches of 40 KiB to 24 partitions, more than gp3 takes; one round',
    partitions: 24,
    pauseMs: 20,
    largeBytes: MEDIUM.recordBytes * MEDIUM.recordsPerBatch,
    mostRounds: 1,
    loopsOf: clients => several(48, index => loading(clients, index % 24, MEDIUM))
  }
]
