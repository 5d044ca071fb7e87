// What a worker does before it joins its group: it checks the broker and the topics, applies its policy, and sets the
// offsets at which the group begins in topics that the group has never read.
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { shareFetch } from '../../protocol/messages/share-fetch.ts'
import { addressText } from '../operations/requests/addresses.ts'
import {
  alterSettings,
  isCompacted,
  ofGroup,
  optionalSettingsOf,
  type RemoteSetting,
  settingsOf
} from '../operations/requests/configs.ts'
import { isDenied } from '../operations/requests/denied.ts'
import { hasErrorCode, type Remote } from '../operations/requests/remote.ts'
import { setShareOffsets, shareOffsets } from '../operations/requests/share-offsets.ts'
import { together } from '../operations/requests/together.ts'
import {
  allPartitions,
  END,
  offsetsAt,
  queriesAt,
  START,
  type TopicInfo,
  topicsOf
} from '../operations/requests/topics.ts'
import { requestDefaults } from './defaults.ts'
import { topicsOnFirstUse } from './first-use.ts'
import type { WorkerOptions } from './options.ts'
import { applyPolicy, untilApplied } from './policy.ts'
import { SHARE_VERSION } from './session.ts'

const RESET = 'share.auto.offset.reset'

type Warn = (warning: Error) => void

export async function prepareGroup(
  remote: Remote,
  names: readonly string[],
  options: WorkerOptions,
  warn: Warn
): Promise<void> {
  const [, topics] = await together([checkVersion(remote), topicsOnFirstUse(remote, names, warn)])
  const [, , read] = await together([
    applyPolicy(remote, names, options, warn),
    Promise.all(names.map(name => warnIfCompacted(remote, name, warn))),
    readTopics(remote, options.group)
  ])
  const unread = topics.filter(each => !read.has(each.name))
  // The start offsets come last: once they are set, no later worker sees that the topics are new.
  if (read.size > 0 && unread.length > 0) await raiseLimits(remote, unread, options, warn)
  await setStarts(remote, unread, options, warn)
}

/** Makes the default dead-letter topic suit topics that are added to a queue. This happens only once for each topic, so
 *  a limit that an operator lowers afterwards stays. */
async function raiseLimits(
  remote: Remote,
  added: readonly TopicInfo[],
  options: WorkerOptions,
  warn: Warn
): Promise<void> {
  const names = added.map(each => each.name)
  const stored = await requestDefaults(remote, names, options, { raisesLimits: true })
  if (!stored?.deadLetterTopic || stored.errorCode === ErrorCode.NONE) return
  const message = `cannot raise the size limit and retention of ${stored.deadLetterTopic} for topic ${names.join(', ')}`
  warn(new MoldauError('ERR_CONFIG', `${message}: ${stored.errorMessage}`))
}

/** All jobs of a topic that was created again are newer than the worker, so `from` does not apply. */
export async function startRecreated(remote: Remote, name: string, options: WorkerOptions, warn: Warn): Promise<void> {
  const unread = await unreadTopics(remote, options.group, await topicsOf(remote, [name]))
  await setStarts(remote, unread, { ...options, from: undefined }, warn)
}

async function warnIfCompacted(remote: Remote, topic: string, warn: Warn): Promise<void> {
  if (!(await isCompacted(remote, topic))) return
  const message = `topic ${topic} is compacted, so a waiting job can be deleted when a later job has the same key`
  warn(new MoldauError('ERR_CONFIG', `${message}; set cleanup.policy=delete to run every job`))
}

/** Sets the group's start offsets in topics that the group has never read. By default, a share group skips the records
 *  written before its first fetch, and the user of a queue does not expect that. The worker sets offsets instead of
 *  changing share.auto.offset.reset, because setting offsets needs only the permissions of a consumer. */
async function setStarts(
  remote: Remote,
  topics: readonly TopicInfo[],
  options: WorkerOptions,
  warn: Warn
): Promise<void> {
  const { group, from } = options
  if (topics.length === 0) return
  if (from === undefined && (await optionalSettingsOf(remote, ofGroup(group), [RESET]))?.[0]?.isSetHere) return
  const offsets = await offsetsAt(remote, queriesAt(allPartitions(topics), from === 'end' ? END : START))
  try {
    await setShareOffsets(remote, group, offsets, { isInitial: true })
  } catch (error) {
    // The group exists but is not a share group. The first heartbeat will report that error.
    if (hasErrorCode(error, ErrorCode.GROUP_ID_NOT_FOUND)) return
    // Other workers are running, or are setting offsets at the same time.
    if (![ErrorCode.NON_EMPTY_GROUP, ErrorCode.FENCED_STATE_EPOCH].some(code => hasErrorCode(error, code))) throw error
  }
  const unread = (await unreadTopics(remote, group, topics)).map(each => each.name).join(', ')
  if (unread === '') return
  const reason = `group ${group} has running members, so its setting ${RESET} decides where it begins in topic ${unread}`
  const hasStart = await startBySetting(remote, options).catch(error => {
    if (!isDenied(error)) throw error
    if (from === 'end') return true
    error.message = `${reason}, and it may skip the existing jobs. Stop all its workers once, or let this one change the setting: ${error.message}`
    throw error
  })
  if (!hasStart) warn(new MoldauError('ERR_REQUEST_FAILED', `${reason}, instead of the option 'from'`))
}

/** For coordinators that set no offsets while the group has members. Returns true if the group starts at `from`. */
async function startBySetting(remote: Remote, { group, from }: WorkerOptions): Promise<boolean> {
  const value = from === 'end' ? 'latest' : 'earliest'
  const setting = await resetSetting(remote, group)
  if (setting?.value !== value) {
    if (setting === undefined || setting.isSetHere) return false
    await alterSettings(remote, ofGroup(group), [{ name: RESET, value }], [])
  }
  await untilApplied(remote, group, [RESET], view => view.settings.get(RESET)?.value === value)
  return true
}

async function checkVersion(remote: Remote): Promise<void> {
  const { apiKeys } = await remote.any(apiVersions, {}, { upTo: 0 })
  if (apiKeys.some(each => each.apiKey === shareFetch.key && each.maxVersion >= SHARE_VERSION)) return
  const refusal = `the broker at ${addressText(remote.address)} does not offer ShareFetch version ${SHARE_VERSION}`
  throw new MoldauError('ERR_UNSUPPORTED_VERSION', `${refusal}; queue() needs moldau, or Apache Kafka 4.2 or later`)
}

async function unreadTopics(
  remote: Remote,
  group: string,
  topics: readonly TopicInfo[]
): Promise<readonly TopicInfo[]> {
  const read = await readTopics(remote, group)
  return topics.filter(each => !read.has(each.name))
}

async function readTopics(remote: Remote, group: string): Promise<ReadonlySet<string>> {
  // A partition can be listed with the offset -1, if a member has joined but never fetched. That partition counts as
  // never read.
  const offsets = await shareOffsets(remote, group)
  return new Set(offsets.filter(each => each.offset >= 0 || each.errorCode !== ErrorCode.NONE).map(each => each.topic))
}

async function resetSetting(remote: Remote, group: string): Promise<RemoteSetting | undefined> {
  const [settings = []] = await settingsOf(remote, [ofGroup(group)], [RESET])
  return settings[0]
}
