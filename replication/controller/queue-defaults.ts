// Gives a share group the settings that a worker of queue() expects, and creates its dead-letter topic. These are Kafka's
// ordinary settings, so they also hold in a mirror, in a backup and after a rollback. A setting of the group is never replaced.
import { ResourceType } from '../../protocol/constants.ts'
import {
  ACCEPTS_DEAD_LETTERS,
  COPIES_RECORDS,
  DEAD_LETTER_REPLICAS,
  DEAD_LETTER_TOPIC
} from '../../protocol/dead-letters.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { RETENTION_LIMITS } from '../../protocol/retention-forecast.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { type ConfigAlteration, ConfigOperation, decideIncrementalAlterConfigs } from './configs/configs.ts'
import { type Decision, DONE, type Outcome, type Rules, refused } from './decision.ts'
import { decideCreateTopics } from './topics/topics.ts'

export const ISOLATION = 'share.isolation.level'
const LIMITS = ['max.message.bytes', ...RETENTION_LIMITS]

export interface QueueDefaultsStep {
  readonly groupId: string
  readonly setsIsolation: boolean
  /** The acceptable dead-letter topics, the preferred one first. Empty if the worker wants none. */
  readonly topicNames: readonly string[]
  /** For a new dead-letter topic. Null if none may be created. */
  readonly topicConfigs: readonly { readonly name: string; readonly value: string }[] | null
  /** Whether the group's existing topic gets those limits of `topicConfigs` that are higher than its own. */
  readonly raisesLimits: boolean
}

/** Whether `decideQueueDefaults` would try to change anything. */
export function lacksQueueDefaults(image: MetadataImage, step: QueueDefaultsStep): boolean {
  const own = image.configs(ResourceType.GROUP, step.groupId)
  return (
    (step.setsIsolation && !own.has(ISOLATION)) ||
    openNames(image, step).length > 0 ||
    raisedLimits(image, step).length > 0
  )
}

/** If no dead-letter topic can be had, the response says why, and the isolation level is still set. */
export function decideQueueDefaults(image: MetadataImage, step: QueueDefaultsStep, rules: Rules): Decision<Outcome> {
  const own = image.configs(ResourceType.GROUP, step.groupId)
  const { name, ...topic } = firstUsable(image, step, rules)
  const defaults = {
    ...(step.setsIsolation && { [ISOLATION]: 'read_committed' }),
    ...(name !== null && !own.has(DEAD_LETTER_TOPIC) && { [DEAD_LETTER_TOPIC]: name, [COPIES_RECORDS]: 'true' })
  }
  const configs = Object.entries(defaults)
    .filter(([name]) => !own.has(name))
    .map(([name, value]) => ({ name, value, configOperation: ConfigOperation.SET }))
  const resource = { resourceType: ResourceType.GROUP, resourceName: step.groupId, configs }
  const { records, response } = decideIncrementalAlterConfigs(
    image,
    [resource, ...raisedLimits(image, step)],
    false,
    rules
  )
  const { errorCode, errorMessage } = response.find(each => each.errorCode !== ErrorCode.NONE) ?? DONE
  if (errorCode !== ErrorCode.NONE) return { records: [], response: { errorCode, errorMessage } }
  return { records: [...topic.records, ...records], response: topic.response }
}

/** The change of the group's default dead-letter topic, if it needs one. The limits of `topicConfigs` are above the
 *  cluster's defaults, so they raise every limit that the topic inherits. */
function raisedLimits(image: MetadataImage, step: QueueDefaultsStep): ConfigAlteration[] {
  const topic = image.configs(ResourceType.GROUP, step.groupId).get(DEAD_LETTER_TOPIC)
  if (!step.raisesLimits || topic === undefined || !step.topicNames.includes(topic) || !acceptsLetters(image, topic))
    return []
  const own = image.configs(ResourceType.TOPIC, topic)
  const limitOf = (text: string): number => (Number(text) < 0 ? Number.POSITIVE_INFINITY : Number(text))
  const configs = (step.topicConfigs ?? [])
    .filter(({ name, value }) => LIMITS.includes(name) && limitOf(value) > limitOf(own.get(name) ?? '0'))
    .map(each => ({ ...each, configOperation: ConfigOperation.SET }))
  return configs.length > 0 ? [{ resourceType: ResourceType.TOPIC, resourceName: topic, configs }] : []
}

function acceptsLetters(image: MetadataImage, topic: string): boolean {
  return image.configs(ResourceType.TOPIC, topic).get(ACCEPTS_DEAD_LETTERS)?.trim().toLowerCase() === 'true'
}

/** The names among which a topic has to be found. A default topic that was deleted is created again. */
function openNames(image: MetadataImage, { groupId, topicNames }: QueueDefaultsStep): readonly string[] {
  const current = image.configs(ResourceType.GROUP, groupId).get(DEAD_LETTER_TOPIC)
  if (current === undefined) return topicNames
  return topicNames.includes(current) && !image.topicsByName.has(current) ? [current] : []
}

function firstUsable(
  image: MetadataImage,
  step: QueueDefaultsStep,
  rules: Rules
): Decision<Outcome> & { readonly name: string | null } {
  let response = DONE
  for (const name of openNames(image, step)) {
    const decision = decideTopic(image, name, step, rules)
    response = decision.response
    if (response.errorCode === ErrorCode.NONE) return { ...decision, name }
    // Another name helps only if the name is the obstacle.
    if (response.errorCode !== ErrorCode.INVALID_TOPIC_EXCEPTION) break
  }
  return { records: [], response, name: null }
}

/** The worker has no permission on the topic, so an existing one must have been meant for its group. */
function decideTopic(image: MetadataImage, name: string, step: QueueDefaultsStep, rules: Rules): Decision<Outcome> {
  const unusable = (errorCode: number, reason: string): Decision<Outcome> => ({
    records: [],
    response: refused(errorCode, `topic ${name} ${reason}`)
  })
  if (isOfAnotherGroup(image, name, step.groupId))
    return unusable(ErrorCode.INVALID_TOPIC_EXCEPTION, 'has the dead letters of another group')
  if (image.topicsByName.has(name)) {
    if (acceptsLetters(image, name)) return { records: [], response: DONE }
    return unusable(ErrorCode.INVALID_TOPIC_EXCEPTION, `lacks ${ACCEPTS_DEAD_LETTERS}=true`)
  }
  if (step.topicConfigs === null)
    return unusable(ErrorCode.POLICY_VIOLATION, 'does not exist, and the brokers may not create dead-letter topics')
  return decideCreation(image, name, [{ name: ACCEPTS_DEAD_LETTERS, value: 'true' }, ...step.topicConfigs], rules)
}

function isOfAnotherGroup(image: MetadataImage, topic: string, groupId: string): boolean {
  const hasTopic = (id: string): boolean => image.configs(ResourceType.GROUP, id).get(DEAD_LETTER_TOPIC) === topic
  if (hasTopic(groupId)) return false
  return [...image.configResources()].some(
    ({ resourceType, resourceName }) => resourceType === ResourceType.GROUP && hasTopic(resourceName)
  )
}

function decideCreation(
  image: MetadataImage,
  name: string,
  configs: { name: string; value: string }[],
  rules: Rules
): Decision<Outcome> {
  const replication = { replicationFactor: -1, replicationGoal: DEAD_LETTER_REPLICAS }
  const topics = [{ name, numPartitions: 1, ...replication, assignments: [], configs }]
  const { records, response } = decideCreateTopics(image, { topics, validateOnly: false }, rules)
  const { errorCode, errorMessage } = response[0]!
  return { records, response: { errorCode, errorMessage } }
}
