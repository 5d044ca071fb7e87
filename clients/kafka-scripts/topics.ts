// kafka-topics: lists, describes, creates, enlarges and deletes topics.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { describeTopicPartitions } from '../../protocol/messages/describe-topic-partitions.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { pause } from '../cluster/pause.ts'
import { printLine } from '../commands/base/print.ts'
import { internalLoss, refuseInternalTopic, schemasTopicOf } from '../operations/internal.ts'
import { ofTopic, type RemoteSetting, settingsOf } from '../operations/requests/configs.ts'
import { hasErrorCode, type Remote, ResponseError } from '../operations/requests/remote.ts'
import { topicsOf } from '../operations/requests/topics.ts'
import { addPartitions, createEach, deleteEach, type TopicDraft } from '../operations/topics.ts'
import { CONNECTION_FLAGS, RETRY_MS, withCluster } from './cluster-access.ts'
import { Flags, refuse, topicPattern } from './flags.ts'

type Described = ResponseOf<typeof describeTopicPartitions>
type Partition = Described['topics'][number]['partitions'][number]

const FILTERS: Readonly<Record<string, (partition: Partition, minIsr: number) => boolean>> = {
  'under-replicated-partitions': each => each.isrNodes.length < each.replicaNodes.length,
  'unavailable-partitions': each => each.leaderId < 0,
  'under-min-isr-partitions': (each, minIsr) => each.leaderId < 0 || each.isrNodes.length < minIsr,
  'at-min-isr-partitions': (each, minIsr) => each.isrNodes.length === minIsr
}
const ACTIONS = { list, describe, create, alter, delete: remove }
const NAMES = {
  withValue: [...CONNECTION_FLAGS, 'topic', 'partitions', 'replication-factor', 'config'],
  switches: [
    ...Object.keys({ ...ACTIONS, ...FILTERS }),
    'if-exists',
    'if-not-exists',
    'exclude-internal',
    'topics-with-overrides'
  ]
}
/** How long a new topic waits for enough brokers. Init steps rely on the seconds that Kafka's script needs to start, in
 *  which the other brokers of a cluster register. */
const BROKERS_WAIT_MS = 10_000

export async function run(args: readonly string[]): Promise<void> {
  const flags = new Flags(args, NAMES)
  const action = flags.action('list', 'describe', 'create', 'alter', 'delete')
  if (action !== 'list' && action !== 'describe') flags.required('topic')
  if (action !== 'create' && flags.has('config')) refuse('--config needs --create; kafka-configs changes settings')
  if (action === 'alter') flags.required('partitions')
  try {
    await withCluster(flags, remote => ACTIONS[action](remote, flags))
  } catch (error) {
    // Kafka prints this line on standard output, where scripts look for it.
    if (isFailure(error) && error.code !== 'ERR_USAGE') {
      const reason = error instanceof ResponseError ? error.reason : error.message
      printLine(`Error while executing topic command : ${reason}`)
    }
    throw error
  }
}

async function matching(remote: Remote, flags: Flags): Promise<string[]> {
  const pattern = topicPattern(flags.one('topic') ?? '.*')
  const topics = await topicsOf(remote, null)
  return topics
    .filter(each => pattern.test(each.name) && !(each.isInternal && flags.has('exclude-internal')))
    .map(each => each.name)
}

async function existing(remote: Remote, flags: Flags): Promise<string[]> {
  const names = await matching(remote, flags)
  if (names.length > 0 || !flags.has('topic') || flags.has('if-exists')) return names
  throw new MoldauError('ERR_UNKNOWN_NAME', `Topic '${flags.one('topic')}' does not exist as expected`)
}

async function list(remote: Remote, flags: Flags): Promise<void> {
  printLine((await matching(remote, flags)).join('\n'))
}

async function create(remote: Remote, flags: Flags): Promise<void> {
  const name = flags.required('topic')
  const error = await creationError(remote, {
    name,
    partitions: countOf(flags, 'partitions', 2 ** 31 - 1),
    replicas: countOf(flags, 'replication-factor', 2 ** 15 - 1),
    settings: [...flags.pairs('config')].map(([key, value]) => ({ name: key, value: value.trim() }))
  })
  if (error === null) printLine(`Created topic ${name}.`)
  else if (!hasErrorCode(error, ErrorCode.TOPIC_ALREADY_EXISTS) || !flags.has('if-not-exists')) throw error
}

/** -1, which stands for the cluster's default, if the flag is missing. */
function countOf(flags: Flags, name: string, max: number): number {
  const count = flags.number(name) ?? -1
  return count === -1 || (count >= 1 && count <= max) ? count : refuse(`--${name} must be from 1 to ${max}`)
}

async function creationError(remote: Remote, draft: TopicDraft): Promise<ResponseError | null> {
  const endMs = performance.now() + BROKERS_WAIT_MS
  for (;;) {
    const error = (await remote.persist(() => createEach(remote, [draft])))[0]?.error ?? null
    if (!hasErrorCode(error, ErrorCode.INVALID_REPLICATION_FACTOR) || performance.now() > endMs) return error
    await pause(RETRY_MS)
  }
}

async function alter(remote: Remote, flags: Flags): Promise<void> {
  const count = countOf(flags, 'partitions', 2 ** 31 - 1)
  for (const name of await existing(remote, flags)) await addPartitions(remote, name, count)
}

/** A pattern such as .* means the user's topics. */
async function remove(remote: Remote, flags: Flags): Promise<void> {
  const matched = await existing(remote, flags)
  const [name] = matched
  if (name === undefined) return
  const schemasTopic = await schemasTopicOf(remote)
  const names = matched.filter(each => internalLoss(each, schemasTopic) === null)
  if (names.length === 0 && !flags.one('topic')?.includes('*'))
    refuseInternalTopic({ name }, schemasTopic, "--internal to 'moldau topic delete'")
  for (const { error } of await deleteEach(remote, names)) if (error !== null) throw error
}

async function describe(remote: Remote, flags: Flags): Promise<void> {
  const names = await existing(remote, flags)
  const allSettings = await settingsOf(remote, names.map(ofTopic))
  const filters = Object.entries(FILTERS).filter(([name]) => flags.has(name))
  for (const [index, name] of names.entries()) {
    const settings = allSettings[index] ?? []
    const { topicId, partitions } = await partitionsOf(remote, name)
    const changed = settings.filter(each => each.source !== 'default')
    if (filters.length === 0 && (changed.length > 0 || !flags.has('topics-with-overrides'))) {
      printLine(topicLine(name, topicId, partitions, changed))
    }
    if (flags.has('topics-with-overrides')) continue
    const minIsr = Number(settings.find(each => each.name === 'min.insync.replicas')?.value)
    for (const each of partitions) {
      if (filters.length === 0 || filters.some(([, test]) => test(each, minIsr))) printLine(partitionLine(name, each))
    }
  }
}

async function partitionsOf(remote: Remote, name: string): Promise<{ topicId: string; partitions: Partition[] }> {
  const partitions: Partition[] = []
  for (let cursor: Described['nextCursor'] = null; ;) {
    const response: Described = await remote.any(describeTopicPartitions, { topics: [{ name }], cursor })
    const [topic] = response.topics
    if (topic?.errorCode !== ErrorCode.NONE) {
      throw new ResponseError(topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${name}`)
    }
    partitions.push(...topic.partitions)
    cursor = response.nextCursor
    if (cursor === null) return { topicId: topic.topicId, partitions }
  }
}

function topicLine(name: string, id: string, partitions: Partition[], settings: readonly RemoteSetting[]): string {
  return [
    `Topic: ${name}`,
    `TopicId: ${id}`,
    `PartitionCount: ${partitions.length}`,
    `ReplicationFactor: ${partitions[0]?.replicaNodes.length}`,
    `Configs: ${settings.map(each => `${each.name}=${each.value}`).join()}`
  ].join('\t')
}

function partitionLine(name: string, each: Partition): string {
  return [
    `\tTopic: ${name}`,
    `Partition: ${each.partitionIndex}`,
    `Leader: ${each.leaderId < 0 ? 'none' : each.leaderId}`,
    `Replicas: ${each.replicaNodes.join()}`,
    `Isr: ${each.isrNodes.join()}`,
    `Elr: ${each.eligibleLeaderReplicas?.join() ?? ''}`,
    `LastKnownElr: ${each.lastKnownElr?.join() ?? ''}`
  ].join('\t')
}
