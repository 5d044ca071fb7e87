// Creates, enlarges and deletes topics.
import type { ITopicConfig } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isLost, isTransient } from '../../cluster/errors.ts'
import type { Requests } from '../../cluster/requests.ts'
import type { TopicMetadata } from '../../cluster/topics.ts'
import { requestCreation, requestDeletion, requestPartitions } from '../../operations/requests/topic-changes.ts'
import { errorOf } from '../errors.ts'
import { numberOf } from '../option-reading.ts'
import { type OptionsOf, TIMEOUT_MS } from './arguments.ts'
import { newError, type Outcome, type Settled, settle, succeeded } from './failures.ts'
import { awaitLeaders, awaitPropagation } from './propagation.ts'

interface TopicOutcome extends Outcome {
  readonly name: string
}

interface Change {
  readonly names: readonly string[]
  /** If the application has set a timeout, its expiry is not retried. */
  readonly timeout: number | undefined
  /** The error for a change that has been made already. */
  readonly repeatedCode: number
  isMade(topic: TopicMetadata): boolean
  send(names: readonly string[], timeoutMs: number): Promise<TopicOutcome[]>
}

/** Up to these versions, a mutation quota delays the client. Later versions are refused instead (KIP-599). */
const VERSIONS = { create: { upTo: 5 }, enlarge: { upTo: 2 }, delete: { upTo: 4 } }
const { NONE, INVALID_PARTITIONS, REQUEST_TIMED_OUT, TOPIC_ALREADY_EXISTS, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode

const exists = (topic: TopicMetadata): boolean => topic.errorCode !== UNKNOWN_TOPIC_OR_PARTITION

/** Returns false if one of the topics existed before. */
export async function createTopics(requests: Requests, options: OptionsOf<'createTopics'>): Promise<boolean> {
  const { validateOnly = false, waitForLeaders = true } = options
  const timeout = numberOf(options.timeout)
  const drafts = new Map(options.topics.map(each => [each.topic, draftOf(each)]))
  const names = [...drafts.keys()]
  const { failed } = await make(requests, {
    names,
    timeout,
    repeatedCode: TOPIC_ALREADY_EXISTS,
    isMade: exists,
    send: (open, timeoutMs) =>
      requestCreation(
        requests,
        { topics: open.map(name => drafts.get(name)!), timeoutMs, validateOnly },
        VERSIONS.create
      )
  })
  if (failed.some(each => each.errorCode !== TOPIC_ALREADY_EXISTS)) {
    const errors = failed.map(each => newError('KafkaJSCreateTopicError', errorOf(each.errorCode), each.name))
    throw newError('KafkaJSAggregateError', 'Topic creation errors', errors)
  }
  if (waitForLeaders && !validateOnly) {
    if (failed.length === 0) await awaitLeaders(requests, names, timeout)
    await awaitPropagation(requests, names, exists)
  }
  return failed.length === 0
}

function draftOf({ topic, numPartitions, replicationFactor, replicaAssignment, configEntries }: ITopicConfig) {
  return {
    name: topic,
    numPartitions: numPartitions ?? -1,
    replicationFactor: replicationFactor ?? -1,
    assignments: (replicaAssignment ?? []).map(each => ({ partitionIndex: each.partition, brokerIds: each.replicas })),
    configs: configEntries ?? []
  }
}

export async function createPartitions(requests: Requests, options: OptionsOf<'createPartitions'>): Promise<void> {
  const { validateOnly = false } = options
  const drafts = new Map(
    options.topicPartitions.map(({ topic, count, assignments }) => [
      topic,
      { name: topic, count, assignments: assignments?.length ? assignments.map(brokerIds => ({ brokerIds })) : null }
    ])
  )
  const change: Change = {
    names: [...drafts.keys()],
    timeout: numberOf(options.timeout),
    repeatedCode: INVALID_PARTITIONS,
    isMade: ({ name, partitions }) => partitions.length >= drafts.get(name!)!.count,
    send: (open, timeoutMs) =>
      requestPartitions(
        requests,
        { topics: open.map(name => drafts.get(name)!), timeoutMs, validateOnly },
        VERSIONS.enlarge
      )
  }
  succeeded(await make(requests, change, [UNKNOWN_TOPIC_OR_PARTITION]))
  if (!validateOnly) await awaitPropagation(requests, change.names, change.isMade)
}

export async function deleteTopics(requests: Requests, { topics, timeout }: OptionsOf<'deleteTopics'>): Promise<void> {
  const change: Change = {
    names: topics,
    timeout: numberOf(timeout),
    repeatedCode: UNKNOWN_TOPIC_OR_PARTITION,
    isMade: topic => !exists(topic),
    send: (topicNames, timeoutMs) => requestDeletion(requests, { topicNames, timeoutMs }, VERSIONS.delete)
  }
  succeeded(await make(requests, change))
  await awaitPropagation(requests, topics, change.isMade)
}

/** These requests are not idempotent. After an attempt with an unknown outcome, `repeatedCode` counts as success for the
 *  topics that lacked the change at the start. */
async function make(
  requests: Requests,
  change: Change,
  finalCodes: readonly number[] = []
): Promise<Settled<TopicOutcome>> {
  const { names, timeout, repeatedCode } = change
  const before = await requests.persist(() => requests.metadata(names))
  const needed = new Set(before.topics.filter(each => !change.isMade(each)).map(each => each.name))
  const inDoubt = new Set<string>()
  const codes = new Map<string, number>()
  const isOpen = ({ errorCode }: Outcome): boolean =>
    isTransient(errorCode) &&
    !finalCodes.includes(errorCode) &&
    (errorCode !== REQUEST_TIMED_OUT || timeout === undefined)
  const { exhausted } = await settle<TopicOutcome>(requests, [], async previous => {
    const open = previous?.map(each => each.name) ?? names
    const results = await change.send(open, timeout ?? TIMEOUT_MS).catch(error => {
      if (isLost(error)) for (const name of open) inDoubt.add(name)
      throw error
    })
    for (const { name, errorCode } of results) {
      codes.set(name, errorCode === repeatedCode && needed.has(name) && inDoubt.has(name) ? NONE : errorCode)
      if (errorCode !== repeatedCode) inDoubt.add(name)
    }
    return results.filter(each => codes.get(each.name) !== NONE && isOpen(each))
  })
  const outcomes = Array.from(codes, ([name, errorCode]) => ({ name, errorCode }))
  const failed = outcomes.filter(each => each.errorCode !== NONE).sort((a, b) => a.name.localeCompare(b.name))
  return { outcomes, failed, exhausted }
}
