// The topics, settings and records of the queue under test, and the requests for the checks at the end of a run.

import { MESSAGES } from '../../../../broker/features/shares/dead-letter-records.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { deleteRecords } from '../../../../protocol/messages/delete-records.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import { describeShareGroupOffsets } from '../../../../protocol/messages/describe-share-group-offsets.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { batchesOf } from '../../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../../protocol/records/records.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { DeadLetter } from '../../checkers/groups/deliveries.ts'
import type { Job } from '../../checkers/groups/job-order.ts'
import type { Courier } from '../../world/courier.ts'
import { committedBatchesOf } from '../committed-reader.ts'
import { CoordinatorLink } from '../coordinator-link.ts'
import { createOwnTopic, setSettings } from '../delivery.ts'
import { DEAD_LETTER_TOPIC, type GroupSettings } from './plan.ts'

export const JOBS_TOPIC = 'jobs'
export const QUEUE_GROUP = 'queue'
export const NOT_BEFORE = 'moldau.not.before'
/** The key whose first job is delayed until all other jobs are delivered. */
export const BLOCKED_KEY = 'long'.repeat(20)
const FETCH_VERSION = 12
const RESPONSE_TIMEOUT_MS = 4000

/** These settings make snapshots and pruning of the share state topic frequent, so that even short runs exercise
 *  them. */
export const QUEUE_SETTINGS = {
  'group.share.min.record.lock.duration.ms': 1000,
  'share.coordinator.state.topic.num.partitions': 2,
  'share.coordinator.snapshot.update.records.per.snapshot': 20,
  'share.coordinator.state.topic.prune.interval.ms': 10_000,
  'share.coordinator.cold.partition.snapshot.interval.ms': 15_000
}

export function jobKeyOf(partition: number, offset: Offset): string {
  return `${JOBS_TOPIC}-${partition}@${offset}`
}

export function jobOf(partition: number, { offset, key, value }: Pick<LogRecord, 'offset' | 'key' | 'value'>): Job {
  return {
    key: jobKeyOf(partition, offset),
    partition,
    offset,
    recordKey: key?.toString() ?? null,
    value: String(value)
  }
}

/** Some jobs get the same verdict at every delivery: to reach the delivery limit, or to end a long backlog soon. */
export function fixedVerdictOf(value: string): 'accept' | 'release' | null {
  if (value === 'easy') return 'accept'
  return value.startsWith('failing') ? 'release' : null
}

/** Returns 0 for a record without the header. */
export function notBeforeMsOf(header: string | undefined): number {
  return header === undefined ? 0 : Number(header) || Date.parse(header)
}

export function headerOf({ headers }: LogRecord, name: string): string | undefined {
  return headers.find(({ key }) => key === name)?.value?.toString()
}

export function recordsIn(bytes: Buffer | null): LogRecord[] {
  return bytes === null ? [] : [...batchesOf(bytes)].flatMap(at => [...decodeRecords(bytes, at)])
}

export async function configureQueue(courier: Courier, settings: GroupSettings): Promise<void> {
  await setSettings(courier, ResourceType.GROUP, QUEUE_GROUP, settings)
}

export function createDeadLetterTopic(courier: Courier): Promise<void> {
  return createOwnTopic(courier, DEAD_LETTER_TOPIC, { 'errors.deadletterqueue.group.enable': 'true' })
}

/** Makes one attempt to delete the records before a job. */
export async function trimBefore(courier: Courier, { partition, offset }: Job): Promise<void> {
  const leader = courier.leaderOf(JOBS_TOPIC, partition)
  const topics = [{ name: JOBS_TOPIC, partitions: [{ partitionIndex: partition, offset }] }]
  if (leader) await courier.ask(leader.nodeId, deleteRecords, 2, { topics, timeoutMs: 1000 }, RESPONSE_TIMEOUT_MS)
}

/** Ends the pause before a job's retry, as the console does. */
export async function retryNow(courier: Courier, leaderId: number, partition: number, offset: Offset): Promise<void> {
  const retryRequest = [{ group: QUEUE_GROUP, topic: JOBS_TOPIC, partition, offset }]
  await courier.ask(leaderId, describeCluster, 0, { retryRequest }, RESPONSE_TIMEOUT_MS)
}

/** Returns null if the coordinator reports that every record is finished. Otherwise returns what is left. */
export async function backlogOf(courier: Courier, partitionCount: number): Promise<string | null> {
  const topics = [{ topicName: JOBS_TOPIC, partitions: [...Array(partitionCount).keys()] }]
  const link = new CoordinatorLink(courier, QUEUE_GROUP)
  const response = await link.ask(describeShareGroupOffsets, 1, { groups: [{ groupId: QUEUE_GROUP, topics }] })
  const partitions = response?.groups[0]?.topics[0]?.partitions ?? []
  if (partitions.length < partitionCount) return 'the coordinator does not describe all partitions of the queue'
  const left = partitions.find(({ lag, errorCode }) => lag !== 0 || errorCode !== ErrorCode.NONE)
  return left === undefined ? null : `the queue is not empty: ${JSON.stringify(left)}`
}

/** Returns the committed jobs. A start offset can grow during the read. */
export async function readJobs(
  courier: Courier,
  partitionCount: number,
  startOffsetOf: (partition: number) => Offset
): Promise<Job[]> {
  const jobs: Job[] = []
  for (let partition = 0; partition < partitionCount; partition++) {
    const records = await readAll(courier, JOBS_TOPIC, partition, () => startOffsetOf(partition))
    for (const record of records) jobs.push(jobOf(partition, record))
  }
  return jobs
}

export async function readDeadLetters(courier: Courier): Promise<DeadLetter[]> {
  return (await readAll(courier, DEAD_LETTER_TOPIC, 0)).map(record => {
    const numberOf = (name: string): number => Number(headerOf(record, `__dlq.errors.${name}`))
    const job = jobOf(numberOf('partition'), { ...record, offset: numberOf('offset') })
    const isExpired = headerOf(record, '__dlq.errors.message') === MESSAGES.retention
    return { ...job, isExpired, count: numberOf('delivery.count'), writtenMs: record.timestamp }
  })
}

/** Waits for the end of open transactions. */
async function readAll(
  courier: Courier,
  topic: string,
  partition: number,
  startOffset = () => 0
): Promise<LogRecord[]> {
  const records: LogRecord[] = []
  for (let fetchOffset = 0; ; await pause(courier.room.clock, 50)) {
    await courier.refresh()
    fetchOffset = Math.max(fetchOffset, startOffset())
    const { nodeId = -1, leaderEpoch = -1 } = courier.leaderOf(topic, partition) ?? {}
    const from = { partition, currentLeaderEpoch: leaderEpoch, fetchOffset, partitionMaxBytes: 1 << 20 }
    const request = { sessionEpoch: -1, isolationLevel: 1, topics: [{ topic, partitions: [from] }] }
    const answer = await courier.ask(nodeId, fetch, FETCH_VERSION, request, RESPONSE_TIMEOUT_MS)
    const fetched = answer.response?.responses[0]?.partitions[0]
    if (fetched?.errorCode !== ErrorCode.NONE) continue
    for (const batch of committedBatchesOf(fetched)) {
      if (batch.isDelivered) records.push(...batch.records)
      fetchOffset = batch.next
    }
    if (fetchOffset >= fetched.highWatermark) return records
  }
}
