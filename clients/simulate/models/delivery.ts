// Requests that are repeated until they succeed: a batch with acks=all, and changes of the cluster. If a batch has no producer
// id and a response is lost, the batch may be stored twice.

import { ErrorCode } from '../../../protocol/errors.ts'
import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { updateFeatures } from '../../../protocol/messages/update-features.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Courier } from '../world/courier.ts'

const PRODUCE_VERSION = 9
const CREATE_VERSION = 6
const ADD_VERSION = 3
const SAFE_DOWNGRADE = 2
const TIMEOUT_MS = 4000
const RESPONSE_TIMEOUT_MS = 5000

/** Returns the base offset of the batch. Returns null if the client was stopped before the acknowledgement. */
export async function deliver(
  courier: Courier,
  topic: string,
  batch: Buffer,
  isStopping: () => boolean,
  partition = 0
): Promise<Offset | null> {
  const { clock, random } = courier.room
  while (!isStopping()) {
    const leader = courier.leaderOf(topic, partition)
    if (leader === null) {
      await courier.refresh()
      await pause(clock, 50 + random.below(300))
      continue
    }
    const topicData = [{ name: topic, partitionData: [{ index: partition, records: Buffer.from(batch) }] }]
    const request = { acks: -1, timeoutMs: TIMEOUT_MS, topicData }
    const answer = await courier.ask(leader.nodeId, produce, PRODUCE_VERSION, request, RESPONSE_TIMEOUT_MS)
    const told = answer.response?.responses[0]?.partitionResponses[0]
    if (told?.errorCode === ErrorCode.NONE) return told.baseOffset
    courier.forgetLeader(topic, partition)
    await pause(clock, 50 + random.below(300))
  }
  return null
}

/** Creates a topic with the default replication factor. It is tiered if that is possible. */
export async function createOwnTopic(
  courier: Courier,
  name: string,
  settings: Readonly<Record<string, string>>,
  numPartitions = 1
): Promise<void> {
  const tiering = settings['cleanup.policy']?.includes('compact') ? {} : courier.room.tiering
  const configs = Object.entries({ ...tiering, ...settings }).map(([key, value]) => ({ name: key, value }))
  const topic = { name, numPartitions, replicationFactor: -1, configs }
  await askUntil(courier, createTopics, CREATE_VERSION, { topics: [topic], timeoutMs: TIMEOUT_MS }, ({ topics }) => {
    return topics[0]?.errorCode === ErrorCode.NONE || topics[0]?.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS
  })
}

/** Raises the number of partitions to `count`. */
export async function addPartitions(courier: Courier, name: string, count: number): Promise<void> {
  const request = { topics: [{ name, count, assignments: null }], timeoutMs: TIMEOUT_MS }
  await askUntil(courier, createPartitions, ADD_VERSION, request, ({ results }) => {
    return results[0]?.errorCode === ErrorCode.NONE || results[0]?.errorCode === ErrorCode.INVALID_PARTITIONS
  })
}

/** Changes settings of a group or of all brokers. */
export function setSettings(
  courier: Courier,
  resourceType: number,
  resourceName: string,
  values: object
): Promise<void> {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value: String(value) }))
  const request = { resources: [{ resourceType, resourceName, configs }] }
  return askUntil(courier, incrementalAlterConfigs, 1, request, each => each.responses[0]?.errorCode === ErrorCode.NONE)
}

/** Sends a request to random brokers until `isDone` accepts a response. */
export async function askUntil<A extends Api>(
  courier: Courier,
  api: A,
  version: number,
  request: RequestDraft<A>,
  isDone: (response: ResponseOf<A>) => boolean
): Promise<void> {
  for (;;) {
    const answer = await courier.askAny(api, version, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind === 'answered' && isDone(answer.response)) return
    await pause(courier.room.clock, 200)
  }
}

/** Returns to the transactions from before KIP-890. */
export async function downgradeTransactions(admin: Courier): Promise<void> {
  const featureUpdates = [{ feature: 'transaction.version', maxVersionLevel: 0, upgradeType: SAFE_DOWNGRADE }]
  await askUntil(admin, updateFeatures, 2, { featureUpdates }, ({ errorCode }) => errorCode === ErrorCode.NONE)
}
