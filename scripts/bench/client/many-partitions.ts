// Gives a cluster 10,000 partitions with a replica on each node and one record each. They stay until the cluster ends.
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { Nodes } from '../workload.ts'
import { Pipe } from './pipe.ts'
import { ask, ClusterAdmin, type Topic, untilDone, untilInSync } from './preparation.ts'
import { batchOf, PRODUCE_VERSION } from './request.ts'

const TOPICS = 100
const PARTITIONS_A_TOPIC = 100
const TIMEOUT_MS = 60_000
const PREFERRED = 0

const records = batchOf({ recordBytes: 100, recordsPerBatch: 1 })
const filled = new WeakSet<Nodes>()

/** Resolves when the partitions exist, and each node leads its share of them. */
export async function ensureManyPartitions(nodes: Nodes): Promise<void> {
  await untilInSync(nodes)
  const { host, port } = nodes.places[0]!
  const admin = await ClusterAdmin.open(`${host}:${port}`)
  try {
    for (let count = 0; count < TOPICS && !filled.has(nodes); count++) {
      const topic = await admin.createTopic(PARTITIONS_A_TOPIC, {}, nodes.places.length)
      await Promise.all([...new Set(topic.leaders)].map(leader => fill(topic, leader)))
    }
    filled.add(nodes)
    await ask(admin.pipe, electLeaders, 2, { electionType: PREFERRED, topicPartitions: null, timeoutMs: TIMEOUT_MS })
  } finally {
    admin.close()
  }
  await untilInSync(nodes)
}

async function fill({ name, leaders }: Topic, leader: string): Promise<void> {
  const partitionData = leaders.flatMap((each, index) => (each === leader ? [{ index, records }] : []))
  const request = { acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name, partitionData }] }
  const pipe = await Pipe.open(leader)
  try {
    await untilDone(`records in ${name}`, async () => {
      const { responses } = await ask(pipe, produce, PRODUCE_VERSION, request)
      return responses[0]?.partitionResponses.every(each => each.errorCode === 0) || null
    })
  } finally {
    pipe.close()
  }
}
