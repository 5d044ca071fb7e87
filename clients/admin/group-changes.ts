// Deletes a group, or changes its settings. Enabling dead letters changes settings of both the group and the
// dead-letter topic.
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { deleteGroups } from '../../protocol/messages/delete-groups.ts'
import { alterSettings, ofGroup, ofTopic, settingsOf } from '../remote/configs.ts'
import { unlessDenied } from '../remote/denied.ts'
import type { GroupInfo } from '../remote/group-types.ts'
import { type Remote, ResponseError } from '../remote/remote.ts'
import { topicsOf } from '../remote/topics.ts'
import { DEAD_LETTER_TOPIC } from './dead-letters.ts'
import { plural } from './quantities.ts'
import { checkSettingNames, runningBroker, type SettingChanges, splitChanges } from './settings.ts'
import { createEach, whenKnown } from './topics.ts'

export interface GroupChange {
  readonly settings?: SettingChanges | undefined
  /** Enables dead letters with this topic. If the string is empty, the topic name is the cluster's dead-letter prefix
   *  followed by the group's name. */
  readonly deadLetterTopic?: string | undefined
}

const PREFIX = 'errors.deadletterqueue.topic.name.prefix'
const DEFAULT_PREFIX = 'dlq.'
const COPY = 'errors.deadletterqueue.copy.record.enable'
const TOPIC_SETTINGS = [{ name: 'errors.deadletterqueue.group.enable', value: 'true' }]
/** The replication factor of a new dead-letter topic, capped at the number of brokers. The cluster's default is not
 *  used, because a dead letter may be the last copy of a record. */
const REPLICAS = 3

export async function deleteGroup(remote: Remote, { group, members }: GroupInfo): Promise<void> {
  const { results } = await remote.toCoordinator(group, deleteGroups, { groupsNames: [group] }, response => {
    return response.results[0]?.errorCode ?? ErrorCode.NONE
  })
  const { errorCode = ErrorCode.NONE, errorMessage = null } = results[0] ?? {}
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

/** The group need not exist yet. Returns one line about each change. */
export async function configureGroup(remote: Remote, group: string, change: GroupChange): Promise<readonly string[]> {
  const { settings = {}, deadLetterTopic } = change
  const given = splitChanges(settings)
  await checkSettingNames(remote, ofGroup(group), Object.keys(settings))
  // Validates the settings first, so that an invalid value or a missing right fails before a topic is created.
  await alterSettings(remote, ofGroup(group), given.set, given.unset, { validateOnly: true })
  const topic = deadLetterTopic === undefined ? null : await checkedTopicName(remote, group, deadLetterTopic)
  const lines = topic === null ? [] : [await prepareTopic(remote, topic)]
  const { set, unset } =
    topic === null ? given : splitChanges({ [COPY]: 'true', ...settings, [DEAD_LETTER_TOPIC]: topic })
  await alterSettings(remote, ofGroup(group), set, unset)
  return [
    ...lines,
    ...set.map(({ name, value }) => `set ${name}=${value}`),
    ...unset.map(name => `${name} has its default`)
  ]
}

async function checkedTopicName(remote: Remote, group: string, name: string): Promise<string> {
  const [settings = []] = await unlessDenied(settingsOf(remote, [await runningBroker(remote)], [PREFIX]), [])
  const prefix = settings[0]?.value
  if (name === '') return (prefix ?? DEFAULT_PREFIX) + group.replace(/[^\w.-]/g, '_')
  if (name.startsWith(prefix ?? '')) return name
  throw new MoldauError(
    'ERR_USAGE',
    `the name of a dead-letter topic must begin with '${prefix}', as in ${prefix}${name}`
  )
}

async function prepareTopic(remote: Remote, name: string): Promise<string> {
  if ((await topicsOf(remote, null)).some(each => each.name === name)) {
    await alterSettings(remote, ofTopic(name), TOPIC_SETTINGS, [])
    return `allowed dead letters in topic ${name}`
  }
  const replicas = Math.min(REPLICAS, (await remote.metadata([])).brokers.length)
  const [created] = await createEach(remote, [{ name, partitions: 1, replicas, settings: TOPIC_SETTINGS }])
  if (created?.error) throw created.error
  await whenKnown(remote, name)
  return `created topic ${name}`
}
