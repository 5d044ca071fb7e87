// Deletes a group or its offsets, or changes its settings. Enabling dead letters changes settings of both the group and
// the dead-letter topic.

import {
  ACCEPTS_DEAD_LETTERS,
  COPIES_RECORDS,
  DEAD_LETTER_REPLICAS,
  DEAD_LETTER_TOPIC,
  deadLetterLimits,
  deadLetterTopicNames,
  UNLIMITED_RETENTION
} from '../../protocol/dead-letters.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ignoreFailure, MoldauError } from '../../protocol/failure.ts'
import { deleteShareGroupOffsets } from '../../protocol/messages/delete-share-group-offsets.ts'
import { RETENTION_LIMITS, raisedRetention } from '../../protocol/retention-forecast.ts'
import { deadLetterTopicOf } from './dead-letters.ts'
import { progressGroupOf } from './internal.ts'
import type { TopicChoice } from './partitions/choice.ts'
import { plural } from './quantities.ts'
import { deadLetterPrefix } from './queue-settings.ts'
import { alterSettings, ofGroup, ofTopic, settingsOf } from './requests/configs.ts'
import { unlessDenied } from './requests/denied.ts'
import { removeOffsets } from './requests/group-offsets.ts'
import type { GroupInfo } from './requests/group-types.ts'
import { type Position, positionsOf, requestGroupDeletion } from './requests/groups.ts'
import { boundsOf } from './requests/places.ts'
import { type Remote, ResponseError } from './requests/remote.ts'
import { setShareOffsets, shareOffsets } from './requests/share-offsets.ts'
import { requestCreation } from './requests/topic-changes.ts'
import { allPartitions, type TopicInfo, topicsOf } from './requests/topics.ts'
import { checkSettingNames, type SettingChanges, splitChanges } from './settings.ts'
import { createEach, whenKnown } from './topics.ts'

export interface GroupChange {
  readonly settings?: SettingChanges | undefined
  /** Enables dead letters with this topic. If the string is empty, the topic name is the cluster's dead-letter prefix
   *  followed by the group's name. */
  readonly deadLetterTopic?: string | undefined
  /** A new dead-letter topic accepts the largest records of these topics, and keeps them as long. By default, they
   *  are the group's. */
  readonly topics?: readonly string[]
}

const TOPIC_SETTINGS = [{ name: ACCEPTS_DEAD_LETTERS, value: 'true' }]
const MAX_BYTES = 'max.message.bytes'

export async function deleteGroup(remote: Remote, { group, members }: GroupInfo): Promise<void> {
  const { errorCode, errorMessage } = await requestGroupDeletion(remote, group)
  if (errorCode === ErrorCode.NONE) return
  const error = new ResponseError(errorCode, `group ${group}`, errorMessage, 'DELETE')
  if (errorCode === ErrorCode.NON_EMPTY_GROUP) {
    // The list of members can be empty here: after a seek, the coordinator lists no members until they have rejoined.
    // The message then omits the number of members.
    const count = members.length === 0 ? 'members' : plural(members.length, 'member')
    error.message = `group ${group} has ${count}; stop ${members.length === 1 ? 'it' : 'them'} first, then delete the group`
  }
  throw error
}

/** Returns the offsets that a group has in the chosen partitions. Rejects if a choice has none. */
export async function chosenPositions(
  remote: Remote,
  info: GroupInfo,
  choices: readonly TopicChoice[]
): Promise<readonly Position[]> {
  const { group: groupId } = info
  const positions = await positionsOf(remote, info)
  const isIn = ({ topic, partitions }: TopicChoice, at: Position): boolean =>
    topic === at.topic && (partitions?.includes(at.partition) ?? true)
  const absent = choices.find(choice => !positions.some(at => isIn(choice, at)))
  if (absent !== undefined) {
    const name = absent.partitions === null ? absent.topic : `${absent.topic}:${absent.partitions}`
    const hint = `'moldau group describe' shows its offsets`
    throw new MoldauError('ERR_UNKNOWN_NAME', `group ${groupId} has no offset in ${name}; ${hint}`)
  }
  if (info.type === 'share' && choices.some(each => each.partitions !== null))
    throw new MoldauError('ERR_USAGE', 'the offsets of a queue can only be deleted for whole topics')
  return positions.filter(at => choices.some(choice => isIn(choice, at)))
}

export async function deleteOffsets(
  remote: Remote,
  { group: groupId, type }: GroupInfo,
  chosen: readonly Position[]
): Promise<void> {
  const remove = type === 'share' ? removeShareOffsets : removeOffsets
  for (const { topic, errorCode } of await remove(remote, groupId, chosen)) {
    if (errorCode === ErrorCode.NONE) continue
    const subject = topic === null ? `group ${groupId}` : `group ${groupId}, topic ${topic}`
    const isInUse = errorCode === ErrorCode.NON_EMPTY_GROUP || errorCode === ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
    const message = isInUse ? 'its members are running; stop them first' : null
    throw new ResponseError(errorCode, subject, message, topic === null ? 'DELETE' : 'READ')
  }
}

/** The error codes of a response; the topic is null for that of the whole group. */
type Outcomes = readonly { readonly topic: string | null; readonly errorCode: number }[]

async function removeShareOffsets(remote: Remote, groupId: string, chosen: readonly Position[]): Promise<Outcomes> {
  const request = { groupId, topics: [...new Set(chosen.map(each => each.topic))].map(topicName => ({ topicName })) }
  const response = await remote.toCoordinator(groupId, deleteShareGroupOffsets, request, each => each.errorCode)
  return [
    { topic: null, errorCode: response.errorCode },
    ...response.responses.map(({ topicName, errorCode }) => ({ topic: topicName, errorCode }))
  ]
}

/** The group need not exist yet. Returns one line about each change. */
export async function configureGroup(remote: Remote, group: string, change: GroupChange): Promise<readonly string[]> {
  const { settings = {}, deadLetterTopic } = change
  const given = splitChanges(settings)
  // If this is denied, the next request names the permission that the change needs.
  await unlessDenied(checkSettingNames(remote, ofGroup(group), Object.keys(settings)), null)
  // Validates the settings first, so that an invalid value or a missing permission fails before a topic is created.
  await alterSettings(remote, ofGroup(group), given.set, given.unset, { validateOnly: true })
  const topic = deadLetterTopic === undefined ? null : await checkedTopicName(remote, group, deadLetterTopic)
  const lines = topic === null ? [] : await prepareTopic(remote, topic, group, change.topics)
  const { set, unset } =
    topic === null ? given : splitChanges({ [COPIES_RECORDS]: 'true', ...settings, [DEAD_LETTER_TOPIC]: topic })
  await alterSettings(remote, ofGroup(group), set, unset)
  return [
    ...lines,
    ...set.map(({ name, value }) => `set ${name}=${value}`),
    ...unset.map(name => `${name} has its default`)
  ]
}

async function checkedTopicName(remote: Remote, group: string, name: string): Promise<string> {
  const prefix = await deadLetterPrefix(remote)
  if (name === '') return deadLetterTopicNames(prefix, group)[0]
  if (name.startsWith(prefix ?? '')) return name
  throw new MoldauError(
    'ERR_USAGE',
    `the name of a dead-letter topic must begin with '${prefix}', as in ${prefix}${name}`
  )
}

/** The limits under which the new topic accepts the records of the group's topics, and keeps them as long.
 *  A group without topics may come to read any of `all`, which then decide only the retention. */
async function limitsFor(
  remote: Remote,
  name: string,
  read: readonly string[],
  all: readonly TopicInfo[]
): Promise<{ name: string; value: string }[]> {
  const isGuess = read.length === 0
  const sources = isGuess ? all.map(each => each.name).filter(each => !each.startsWith('_')) : [...new Set(read)]
  const names = [isGuess ? ACCEPTS_DEAD_LETTERS : MAX_BYTES, 'cleanup.policy', ...RETENTION_LIMITS]
  const described = await settingsOf(remote, sources.map(ofTopic), names).catch(ignoreFailure)
  if (described === null && !isGuess) return [...deadLetterLimits(null), ...UNLIMITED_RETENTION]
  const found = (described ?? [])
    .filter(settings => !settings.some(each => each.name === ACCEPTS_DEAD_LETTERS && each.value === 'true'))
    .flat()
  const largest = Math.max(...found.map(each => (each.name === MAX_BYTES ? Number(each.value) : 0)))
  const sourceBytes = largest > 0 ? largest : null
  const own = found.filter(each => each.isSetHere)
  if (own.length === 0) return deadLetterLimits(sourceBytes, String(largest))
  // Only the response to a creation has the defaults without a permission for the brokers' settings.
  const topics = [{ name, numPartitions: 1, replicationFactor: 1 }]
  const [trial] = await requestCreation(remote, { topics, validateOnly: true })
  const defaultOf = (key: string) => trial?.configs?.find(each => each.name === key)?.value
  return [...deadLetterLimits(sourceBytes, defaultOf(MAX_BYTES)), ...raisedRetention(own, defaultOf)]
}

async function prepareTopic(remote: Remote, name: string, group: string, given?: readonly string[]): Promise<string[]> {
  const topics = await topicsOf(remote, null)
  const existing = topics.find(each => each.name === name)
  if (existing !== undefined) {
    await alterSettings(remote, ofTopic(name), TOPIC_SETTINGS, [])
    // This needs further permissions, and only corrects a count.
    await skipEarlierDeletions(remote, group, existing).catch(ignoreFailure)
    return [`allowed dead letters in topic ${name}`]
  }
  const replicas = Math.min(DEAD_LETTER_REPLICAS, (await remote.metadata([])).brokers.length)
  const read = given ?? (await shareOffsets(remote, group).catch(ignoreFailure))?.map(each => each.topic) ?? []
  const settings = [...TOPIC_SETTINGS, ...(await limitsFor(remote, name, read, topics))]
  const [created] = await createEach(remote, [
    { name, partitions: 1, replicas, replicationGoal: DEAD_LETTER_REPLICAS, settings }
  ])
  // Workers that start together all try to create the topic.
  if (created?.error && created.error.errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) throw created.error
  await whenKnown(remote, name)
  const retention = (await settingsOf(remote, [ofTopic(name)], RETENTION_LIMITS).catch(ignoreFailure))?.flat() ?? []
  const limits = retention.map(each => `${each.name}=${each.value}`).sort()
  return [`created topic ${name}`, ...(limits.length > 0 ? [`topic ${name} has ${limits.join(' and ')}`] : [])]
}

/** Records that were deleted before the group began to use the topic must not count as its expired dead letters. */
async function skipEarlierDeletions(remote: Remote, group: string, info: TopicInfo): Promise<void> {
  const { name, partitions } = info
  if (partitions.some(each => each.leader < 0) || (await deadLetterTopicOf(remote, group)) === name) return
  const bounds = await boundsOf(remote, allPartitions([info]))
  const starts = bounds.flatMap(({ partition, start }) => (start > 0 ? { topic: name, partition, offset: start } : []))
  if (starts.length === 0) return
  const progress = await shareOffsets(remote, progressGroupOf(group))
  if (!progress.some(each => each.topic === name)) await setShareOffsets(remote, progressGroupOf(group), starts)
}
