// Creates, enlarges and deletes topics.
import type { Operation } from '../../protocol/acls.ts'
import { INTERNAL_TOPICS } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { ofTopic, settingsOf } from './requests/configs.ts'
import { type Remote, ResponseError, throwIfError } from './requests/remote.ts'
import { requestCreation, requestDeletion, requestPartitions } from './requests/topic-changes.ts'
import { type TopicInfo, topicsOf } from './requests/topics.ts'

export interface TopicDraft {
  readonly name: string
  /** If this is -1 or missing, num.partitions of the cluster is used. */
  readonly partitions?: number
  /** If this is -1 or missing, default.replication.factor of the cluster is used. */
  readonly replicas?: number
  /** See CreateTopics. */
  readonly replicationGoal?: number
  readonly settings?: readonly { readonly name: string; readonly value: string | null }[]
}

/** The result for one topic, in a request for several topics. */
export interface TopicOutcome {
  readonly name: string
  /** The number of partitions of a new topic; -1 if the broker does not return it. */
  readonly partitions: number
  readonly error: ResponseError | null
}

const TIMEOUT_MS = 30_000
/** These settings depend on the number, the ids or the racks of a cluster's brokers. */
const BROKER_DEPENDENT = [
  'min.insync.replicas',
  'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas',
  'confluent.placement.constraints'
]

export async function createEach(
  remote: Remote,
  drafts: readonly TopicDraft[],
  { validateOnly = false } = {}
): Promise<readonly TopicOutcome[]> {
  const topics = drafts.map(({ name, partitions = -1, replicas = -1, replicationGoal = 0, settings = [] }) => {
    return { name, numPartitions: partitions, replicationFactor: replicas, replicationGoal, configs: settings }
  })
  const results = await requestCreation(remote, { topics, timeoutMs: TIMEOUT_MS, validateOnly })
  return results.map(({ name, errorCode, errorMessage, numPartitions }) => {
    return { name, partitions: numPartitions, error: errorOf(name, errorCode, errorMessage, 'CREATE') }
  })
}

/** Creates a topic with the same number of partitions and replicas as another topic, and with that topic's non-default
 *  settings. */
export async function createLike(remote: Remote, { name: source, partitions }: TopicInfo, name: string): Promise<void> {
  const replicas = partitions[0]?.replicas.length ?? -1
  const topics = [{ name, numPartitions: 1, replicationFactor: -1 }]
  const [byDefault] = await requestCreation(remote, { topics, timeoutMs: TIMEOUT_MS, validateOnly: true })
  const draft = {
    name,
    partitions: partitions.length,
    // A factor in the request would count as a choice, and keep the topic from getting replicas when machines join.
    replicas: replicas === byDefault?.replicationFactor ? -1 : replicas,
    settings: await ownSettings(remote, source)
  }
  const [created] = await createEach(remote, [draft])
  if (created?.error) throw created.error
}

/** Like `createLike`, but with the target's default number of replicas, and only with the settings that the target
 *  accepts. Returns the names of the others. */
export async function createInOtherCluster(
  source: Remote,
  topic: TopicInfo,
  target: Remote,
  name: string
): Promise<readonly string[]> {
  const all = await ownSettings(source, topic.name)
  const create = async (settings: typeof all, validateOnly: boolean): Promise<ResponseError | null> => {
    const [outcome] = await createEach(target, [{ name, partitions: topic.partitions.length, settings }], {
      validateOnly
    })
    return outcome?.error ?? null
  }
  const wanted = all.filter(each => !BROKER_DEPENDENT.includes(each.name))
  let accepted = wanted
  if ((await create(wanted, true))?.errorCode === ErrorCode.INVALID_CONFIG) {
    accepted = []
    // Each is tried twice, because a setting may be valid only together with a later one.
    for (const each of [...wanted, ...wanted]) {
      if (accepted.includes(each)) continue
      if ((await create([...accepted, each], true))?.errorCode !== ErrorCode.INVALID_CONFIG) accepted.push(each)
    }
  }
  const error = await create(accepted, false)
  if (error !== null) throw error
  return all.filter(each => !accepted.includes(each)).map(each => each.name)
}

async function ownSettings(remote: Remote, topic: string) {
  const [settings = []] = await settingsOf(remote, [ofTopic(topic)])
  return settings.filter(each => each.isSetHere).map(({ name, value }) => ({ name, value }))
}

/** Waits until the cluster's metadata contains a topic that was just created. */
export async function whenKnown(remote: Remote, name: string): Promise<TopicInfo> {
  return await remote.persist(async () => {
    const found = (await topicsOf(remote, null)).find(each => each.name === name)
    // Throws a retriable error, so that `persist` repeats the request.
    if (found === undefined) throw new ResponseError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${name}`)
    return found
  })
}

/** Asks for a topic as Kafka's clients do: the broker creates a missing topic if auto.create.topics.enable is set. Waits
 *  until the topic exists. */
export async function createOnFirstUse(remote: Remote, name: string): Promise<TopicInfo> {
  await remote.persist(async () => {
    const { topics } = await remote.any(metadata, { topics: [{ name }], allowAutoTopicCreation: true }, { upTo: 12 })
    const code = topics[0]?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    throwIfError(code, `topic ${name}`)
  })
  return await whenKnown(remote, name)
}

/** Adds partitions, until the topic has `count` of them. */
export async function addPartitions(
  remote: Remote,
  name: string,
  count: number,
  { validateOnly = false } = {}
): Promise<void> {
  if (INTERNAL_TOPICS.has(name)) {
    const why = 'with more partitions, groups or transactions would no longer find their state'
    throw new MoldauError('ERR_USAGE', `topic ${name} is internal: ${why}`)
  }
  const topics = [{ name, count, assignments: null }]
  const results = await requestPartitions(remote, { topics, timeoutMs: TIMEOUT_MS, validateOnly })
  for (const { errorCode, errorMessage } of results) throwIfError(errorCode, `topic ${name}`, errorMessage, 'ALTER')
}

export async function deleteEach(remote: Remote, names: readonly string[]): Promise<readonly TopicOutcome[]> {
  const results = await requestDeletion(remote, { topicNames: names, timeoutMs: TIMEOUT_MS })
  return results.map(({ name, errorCode, errorMessage }) => {
    return { name, partitions: -1, error: errorOf(name, errorCode, errorMessage, 'DELETE') }
  })
}

function errorOf(name: string, errorCode: number, message: string | null, needed: Operation): ResponseError | null {
  return errorCode === ErrorCode.NONE ? null : new ResponseError(errorCode, `topic ${name}`, message, needed)
}
