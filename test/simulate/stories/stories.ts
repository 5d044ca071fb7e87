// Scenes with whole brokers in simulated time. Each returns what its client saw. stories.test.ts plays them with the
// program as it is, and with the bug that each is meant to find.

import assert from 'node:assert/strict'
import { askUntil, deliver } from '../../../clients/simulate/models/delivery.ts'
import { TransactionalProducer } from '../../../clients/simulate/models/transactional-producer.ts'
import { Courier } from '../../../clients/simulate/world/courier.ts'
import { BROKER_PORT, layoutOf } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { SimulatedCluster, type SimulatedClusterOptions } from '../../../clients/simulate/world/world.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { shareFetch } from '../../../protocol/messages/share-fetch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { System } from '../../../storage/files/files-memory.ts'
import { pause } from '../../../storage/files/pause.ts'

export const LIMIT_MS = 120_000
const REJECT = 3
const RECORD = { key: Buffer.from('key'), value: Buffer.alloc(100) }

export async function play<T>(
  options: Partial<SimulatedClusterOptions>,
  scene: (world: SimulatedCluster, courier: Courier) => Promise<T>,
  limitMs = LIMIT_MS
): Promise<T> {
  const world = new SimulatedCluster({ seed: 1, ...options })
  const { clock, random, network } = world.client('client')
  const bootstrap = new Map(world.brokers.map(({ id, host }) => [id, { host, port: BROKER_PORT }]))
  try {
    await world.start()
    return await world.until(scene(world, new Courier({ clock, random, network, bootstrap }, 'client')), limitMs)
  } finally {
    world.end()
  }
}

/** Returns the name of the error, and its message if it has one. */
export async function create(
  courier: Courier,
  name: string,
  brokerIds = [1],
  configs: Record<string, string> = {}
): Promise<string> {
  const topic = {
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds }],
    configs: Object.entries(configs).map(([name, value]) => ({ name, value }))
  }
  const answer = await courier.ask(brokerIds[0]!, createTopics, 6, { topics: [topic], timeoutMs: 9000 }, LIMIT_MS)
  assert(answer.kind === 'answered')
  const { errorCode = -1, errorMessage = null } = answer.response.topics[0] ?? {}
  return errorName(errorCode) + (errorCode === ErrorCode.NONE ? '' : `: ${errorMessage}`)
}

export function write(courier: Courier, topic: string, isStopping = () => false): Promise<number | null> {
  return deliver(
    courier,
    topic,
    buildBatch({ records: [{ ...RECORD, timestamp: Math.floor(courier.room.clock.nowMs()) }] }),
    isStopping
  )
}

export function partitionOf(node: SimNode, topic: string) {
  return node.services?.partitions.locate(topic, null, 0).partition
}

/** The records and the metadata of orders-0 on this node, for comparing replicas. */
export function stateOf({ disk, services }: SimNode): string {
  const segments = disk
    .filesUnder(services!.catalog.get({ topic: 'orders', partition: 0 })!.directory)
    .filter(file => file.endsWith('.log'))
  const records = segments.map(file => disk.read(file)?.toString('hex')).join('')
  return JSON.stringify([records, services?.metadata.image.topicsByName.get('orders')])
}

/** Creates topics whose names a file system may confuse or reserve, writes a record to each, and restarts the broker.
 *  Returns the answers, and the topics that then lack their record. */
export function topicNames(system: System): Promise<{ answers: string[]; damaged: string[] }> {
  return play({ layout: layoutOf({ brokers: 1, system }) }, async (world, courier) => {
    const { clock } = courier.room
    const answers: string[] = []
    const created: string[] = []
    for (const name of ['orders', 'Orders', '__Consumer_Offsets', 'con', 'dot.', 'NUL.x']) {
      const answer = await create(courier, name)
      answers.push(`${name} ${answer}`)
      if (answer !== 'NONE') continue
      created.push(name)
      const untilMs = clock.monotonicMs() + 2000
      await write(courier, name, () => clock.monotonicMs() > untilMs)
    }
    world.node(1).kill()
    await world.node(1).start()
    return { answers, damaged: created.filter(name => partitionOf(world.node(1), name)?.logEndOffset !== 1) }
  })
}

/** Deletes a topic while it is written to, creates it again in another case, and returns its first offset. */
export function deletionUnderLoad(system: System, { isKept = false } = {}): Promise<number | null | string> {
  const settings = isKept ? {} : { 'moldau.deleted.topics.retention.ms': 0 }
  return play({ layout: layoutOf({ brokers: 1, system }), settings }, async (world, courier) => {
    const hasFailed = () => world.node(1).failure !== null
    await create(courier, 'orders')
    await write(courier, 'orders')
    let isDeleted = false
    const writing = (async () => {
      while (!isDeleted && !hasFailed()) await write(courier, 'orders', () => isDeleted || hasFailed())
    })()
    await courier.ask(1, deleteTopics, 5, { topicNames: ['orders'], timeoutMs: 9000 }, LIMIT_MS)
    isDeleted = true
    await writing
    await pause(courier.room.clock, 1000)
    if (hasFailed()) return 'the broker has failed'
    await create(courier, 'Orders')
    return await write(courier, 'Orders')
  })
}

/** A transaction coordinator and a partition's leader lose their links to the controllers. The producer aborts at the
 *  new coordinator, and then a delayed batch of that transaction reaches the leader. */
export function lateWrite(): Promise<{ error: string; isStable: boolean }> {
  const settings = { 'transaction.state.log.num.partitions': 1, 'transaction.state.log.replication.factor': 3 }
  const plain = layoutOf({ brokers: 5, system: 'linux' })
  const nodes = plain.nodes.map(each => ({ ...each, isBroker: each.id < 5, isController: each.id === 5 }))
  const layout = { ...plain, nodes, firstVoters: [5], candidates: [5] }
  return play({ layout, settings }, async (world, courier) => {
    const { clock } = courier.room
    const producer = new TransactionalProducer(courier, 'billing', 0)
    assert(await producer.init(LIMIT_MS))
    const { replicas = [] } =
      world.node(5).services?.metadata.image.topicsByName.get('__transaction_state')?.partitions[0] ?? {}
    const [former, next] = replicas.map(id => world.node(id)) as [SimNode, SimNode]
    const leader = world.brokers.find(each => !replicas.includes(each.id)) as SimNode
    await create(courier, 'invoices', [leader.id, next.id])
    assert(await producer.addPartition('invoices'))
    const records = producer.batchOf('invoices', [{ ...RECORD, timestamp: Math.floor(clock.nowMs()) }])
    for (const [node, pauseMs] of [
      [former, 4000],
      [leader, 0]
    ] as const) {
      world.network.cut(node.host, world.node(5).host)
      world.network.cut(world.node(5).host, node.host)
      await pause(clock, pauseMs)
    }
    for (let isAborted = false; !isAborted; await pause(clock, 20)) {
      const ended = await courier.ask(next.id, endTxn, 3, { ...producer.identity, committed: false }, LIMIT_MS)
      isAborted = ended.kind === 'answered' && ended.response.errorCode === ErrorCode.NONE
    }
    while (partitionOf(leader, 'invoices')?.highWatermark !== 1) await pause(clock, 20)
    const topicData = [{ name: 'invoices', partitionData: [{ index: 0, records }] }]
    const answer = await courier.ask(
      leader.id,
      produce,
      9,
      { transactionalId: 'billing', acks: -1, timeoutMs: 500, topicData },
      LIMIT_MS
    )
    assert(answer.kind === 'answered')
    const partition = partitionOf(leader, 'invoices')
    return {
      error: errorName(answer.response.responses[0]?.partitionResponses[0]?.errorCode ?? -1),
      isStable: partition?.lastStableOffset === partition?.logEndOffset
    }
  })
}

/** A worker rejects a record while the dead-letter topic is missing, and ends. The leader is killed, and the topic is
 *  created. Returns the number of dead letters ten seconds later. */
export function deadLetterWithoutWorkers(brokers: number): Promise<number | undefined> {
  const settings = { 'default.replication.factor': brokers, 'share.coordinator.state.topic.num.partitions': 1 }
  return play({ brokers, settings }, async (world, courier) => {
    const { clock } = courier.room
    const first = world.node(1)
    const last = world.node(brokers)
    await create(courier, 'jobs', [...courier.room.bootstrap.keys()])
    await write(courier, 'jobs')
    const configs = [{ name: 'errors.deadletterqueue.topic.name', configOperation: 0, value: 'dlq.jobs' }]
    const resources = [{ resourceType: ResourceType.GROUP, resourceName: 'kitchen', configs }]
    await askUntil(courier, incrementalAlterConfigs, 1, { resources }, each => each.responses[0]?.errorCode === 0)
    const topicId = partitionOf(first, 'jobs')?.topicId ?? ''
    const key = { groupId: 'kitchen', topicId, partition: 0 }
    await first.services?.shares.parts.persister.initialize(key, { stateEpoch: 1, startOffset: 0 })
    const rejection = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [REJECT] }]
    for (const [shareSessionEpoch, acknowledgementBatches] of [[], rejection].entries()) {
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
      const request = { groupId: 'kitchen', memberId: 'a', shareSessionEpoch, maxRecords: 1, maxWaitMs: 500, topics }
      await courier.ask(1, shareFetch, 2, request, LIMIT_MS)
    }
    first.kill()
    if (brokers === 1) await first.start()
    await pause(clock, 3000)
    await create(courier, 'dlq.jobs', [last.id], {
      'errors.deadletterqueue.group.enable': 'true',
      'min.insync.replicas': '1'
    })
    await pause(clock, 10_000)
    return partitionOf(last, 'dlq.jobs')?.highWatermark
  })
}

/** A follower of the quorum is cut off from the other nodes for a minute. Returns its log events about the quorum. */
export function logWithoutMajority(): Promise<string[]> {
  return play({ brokers: 3 }, async (world, courier) => {
    const { clock } = courier.room
    const alone = world.nodes.find(each => each.services?.controller.metadataLog.leaderId !== each.id) as SimNode
    const links = world.nodes
      .filter(each => each !== alone)
      .flatMap(
        ({ host }) =>
          [
            [alone.host, host],
            [host, alone.host]
          ] as const
      )
    await pause(clock, 1000)
    world.lines.length = 0
    for (const [from, to] of links) world.network.cut(from, to)
    await pause(clock, 60_000)
    for (const [from, to] of links) world.network.heal(from, to)
    await pause(clock, 20_000)
    return world.lines
      .filter(each => each.nodeId === alone.id && each.msg.startsWith('metadata-quorum'))
      .map(each => each.msg)
  })
}
