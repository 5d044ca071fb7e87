// Three brokers in simulated time with one partition, and access to the files of a broker that is down.
import { connect } from '../../../clients/connection.ts'
import { BROKER_PORT } from '../../../clients/simulate/world/layout.ts'
import { SimProcess } from '../../../clients/simulate/world/process.ts'
import { Dice } from '../../../clients/simulate/world/random.ts'
import { Trace } from '../../../clients/simulate/world/trace.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Api, RequestDraft } from '../../../protocol/schema.ts'
import type { Files } from '../../../storage/files/files.ts'

export const LIMIT_MS = 60_000
export const TOPIC = 'payments'

/** Broker 1 leads six batches of one record. Their synced end is recorded. */
export async function payments(segmentBytes = 100_000, more: Record<string, number> = {}, minIsr = 2) {
  const settings = { 'moldau.tail.cache.bytes': 0, 'moldau.log.journal.bytes': 0, ...more }
  const world = new SimulatedCluster({ seed: 3, brokers: 3, settings })
  const client = world.client('client')
  const ask = async <A extends Api>(api: A, version: number, request: RequestDraft<A>) => {
    const connection = await world.until(connect(world.node(1).host, BROKER_PORT, client), LIMIT_MS)
    return await world.until(connection.send(api, version, request), LIMIT_MS).finally(() => connection.destroy())
  }
  await world.start()
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }]
  const configs = [
    { name: 'internal.segment.bytes', value: String(segmentBytes) },
    { name: 'min.insync.replicas', value: String(minIsr) }
  ]
  const topics = [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await ask(createTopics, 7, { topics, timeoutMs: 9000 })
  await world.run(500)
  for (let index = 0; index < 6; index++) {
    const value = Buffer.from(`pay ${index}`)
    const records = buildBatch({ records: [{ timestamp: client.clock.nowMs(), key: null, value }] })
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    await ask(produce, 9, { acks: -1, timeoutMs: 5000, topicData })
  }
  await world.run(6000)
  const segmentsOf = (id: number, topic = TOPIC): string[] => {
    const files = world.node(id).disk.filesUnder('/')
    return files.filter(each => each.includes(`/${topic}-0/`) && each.endsWith('.log')).sort()
  }
  return {
    world,
    ask,
    segmentsOf,
    logOf: (id: number, topic = TOPIC) => world.node(id).services!.catalog.get({ topic, partition: 0 })!,
    bytesOf: (id: number) => Buffer.concat(segmentsOf(id).map(file => world.node(id).disk.read(file)!)),
    registeredAt: (id: number) => world.node(id).services!.metadata.image.topicsByName.get(TOPIC)!.partitions[0]!,
    async reassign(...replicas: number[]): Promise<void> {
      const moved = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas }] }]
      await ask(alterPartitionReassignments, 0, { timeoutMs: 9000, topics: moved })
      await world.run(3000)
    },
    stop: (id: number) => world.until(world.node(id).stop(), LIMIT_MS),
    start: (...ids: number[]) => world.until(Promise.all(ids.map(id => world.node(id).start())), LIMIT_MS)
  }
}

export async function withDisk(world: SimulatedCluster, id: number, work: (files: Files) => Promise<void>) {
  const { disk } = world.node(id)
  const parts = { agenda: world.agenda, trace: new Trace(), dice: new Dice('operator') }
  const process = new SimProcess({ ...parts, skewMs: () => 0, id: 9 })
  const { files } = await world.until(disk.attach(process), LIMIT_MS)
  await world.until(work(files), LIMIT_MS)
  process.end()
  disk.processDied()
}
