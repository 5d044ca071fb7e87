// The topics, settings and records of the queue under test, and the requests for the checks at the end of a run.
import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { describeShareGroupOffsets } from '../../../../protocol/messages/describe-share-group-offsets.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { incrementalAlterConfigs } from '../../../../protocol/messages/incremental-alter-configs.ts'
import { batchesOf } from '../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { decodeRecords, type LogRecord } from '../../../../protocol/records/records.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { DeadLetter, QueueRules } from '../../checkers/groups/deliveries.ts'
import type { Courier } from '../../world/courier.ts'
import type { Dice } from '../../world/random.ts'
import { CoordinatorLink } from '../coordinator-link.ts'
import { askUntil, createOwnTopic } from '../delivery.ts'

export const JOBS_TOPIC = 'jobs'
export const QUEUE_GROUP = 'queue'
export const NOT_BEFORE = 'moldau.not.before'
const DEAD_LETTER_TOPIC = 'dlq.jobs'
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

/** True for a job that workers release at every delivery, so that it reaches the delivery limit. */
export function alwaysFails(value: string): boolean {
  return value.startsWith('failing')
}

export function drawJobs(dice: Dice, nowMs: number, hasDelays: boolean): Buffer {
  const records = Array.from({ length: dice.between(1, 8) }, () => {
    const value = Buffer.from(`${dice.isOneIn(20) ? 'failing' : 'job'} ${dice.next()}`)
    const dueMs = nowMs + dice.between(-1000, 8000)
    const due = dice.isOneIn(2) ? String(dueMs) : new Date(dueMs).toISOString()
    const headers = hasDelays && dice.isOneIn(8) ? [{ key: NOT_BEFORE, value: Buffer.from(due) }] : []
    return { timestamp: nowMs, key: null, value, headers }
  })
  return buildBatch({ records })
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

export async function configureQueue(courier: Courier, rules: QueueRules, hasDelays: boolean): Promise<void> {
  const settings = {
    'share.auto.offset.reset': 'earliest',
    'share.record.lock.duration.ms': rules.lockMs,
    'share.delivery.count.limit': rules.deliveryLimit,
    'share.partition.max.record.locks': 100,
    'errors.deadletterqueue.topic.name': DEAD_LETTER_TOPIC,
    'errors.deadletterqueue.copy.record.enable': true,
    'moldau.share.retry.backoff.ms': rules.pauseMs,
    'moldau.share.retry.backoff.max.ms': rules.maxPauseMs,
    'moldau.share.not.before.enable': hasDelays
  }
  const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value: String(value) }))
  const resources = [{ resourceType: ResourceType.GROUP, resourceName: QUEUE_GROUP, configs }]
  await askUntil(
    courier,
    incrementalAlterConfigs,
    1,
    { resources },
    ({ responses }) => responses[0]?.errorCode === ErrorCode.NONE
  )
}

export function createDeadLetterTopic(courier: Courier): Promise<void> {
  return createOwnTopic(courier, DEAD_LETTER_TOPIC, { 'errors.deadletterqueue.group.enable': 'true' })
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

/** Returns the values of all jobs by their keys. */
export async function readJobs(courier: Courier, partitionCount: number): Promise<Map<string, string>> {
  const values = new Map<string, string>()
  for (let partition = 0; partition < partitionCount; partition++) {
    for (const { offset, value } of await readAll(courier, JOBS_TOPIC, partition)) {
      values.set(jobKeyOf(partition, offset), String(value))
    }
  }
  return values
}

export async function readDeadLetters(courier: Courier): Promise<DeadLetter[]> {
  return (await readAll(courier, DEAD_LETTER_TOPIC, 0)).map(record => {
    const numberOf = (name: string): number => Number(headerOf(record, `__dlq.errors.${name}`))
    const key = jobKeyOf(numberOf('partition'), numberOf('offset'))
    return { key, value: String(record.value), count: numberOf('delivery.count') }
  })
}

async function readAll(courier: Courier, topic: string, partition: number): Promise<LogRecord[]> {
  const records: LogRecord[] = []
  for (;;) {
    await courier.refresh()
    const { nodeId = -1, leaderEpoch = -1 } = courier.leaderOf(topic, partition) ?? {}
    const from = { partition, currentLeaderEpoch: leaderEpoch, fetchOffset: records.length, partitionMaxBytes: 1 << 20 }
    const request = { sessionEpoch: -1, topics: [{ topic, partitions: [from] }] }
    const answer = await courier.ask(nodeId, fetch, FETCH_VERSION, request, RESPONSE_TIMEOUT_MS)
    const fetched = answer.kind === 'answered' ? answer.response.responses[0]?.partitions[0] : undefined
    if (fetched?.errorCode === ErrorCode.NONE) {
      for (const record of recordsIn(fetched.records)) records.push(record)
      if (records.length >= fetched.highWatermark) return records
    } else await pause(courier.room.clock, 200)
  }
}
