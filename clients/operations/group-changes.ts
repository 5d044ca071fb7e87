// Deletes a group, or changes its settings. Dead letters need settings of the group and of a topic, which are made
// together here.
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
  /** Switches dead letters on with this topic. An empty name stands for the cluster's prefix and the group's name. */
  readonly deadLetterTopic?: string | undefined
}

const PREFIX = 'errors.deadletterqueue.topic.name.prefix'
const DEFAULT_PREFIX = 'dlq.'
const COPY = 'errors.deadletterqueue.copy.record.enable'
const TOPIC_SETTINGS = [{ name: 'errors.deadletterqueue.group.enable', value: 'true' }]
/** A dead letter may be the last copy of a record, so a new topic for them does not depend on the cluster's default. */
const REPLICAS = 3

export async function deleteGroup(remote: Remote, { group, members }: GroupInfo): Promise<void> {
  const { results } = await remote.toCoordinator(group, deleteGroups, { groupsNames: [group] }, response => {
    return response.results[0]?.errorCode ?? ErrorCode.NONE
  })
  const { errorCode = ErrorCode.NONE, errorMessage = null } = results[0] ?? {}
  if (errorCode === ErrorCode.NONE) return
  const error = new ResponseError(errorCode, `group ${group}`, errorMessage, 'DELETE')
  if (errorCode === ErrorCode.NON_EMPTY_GROUP) {
    // A seek makes all members join again. Until they have joined, the coordinator lists no members, so the message
    // contains no number.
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
  // A wrong value or a missing right must be found before a topic is created.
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
