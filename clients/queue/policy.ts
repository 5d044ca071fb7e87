// The options of queue() that are settings of the group, and the defaults that the brokers have not stored. A worker changes
// only those that differ, so that it needs AlterConfigs only then, and waits until every running broker applies them.
import { DEAD_LETTER_TOPIC, DEAD_LETTERS_SINCE } from '../../protocol/dead-letters.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { configureGroup } from '../operations/group-changes.ts'
import { type BrokerView, brokerViews, ORDER } from '../operations/queue-settings.ts'
import { isDenied } from '../operations/requests/denied.ts'
import { hasErrorCode, type Remote, ResponseError } from '../operations/requests/remote.ts'
import { defaultTopicName, requestDefaults, type StoredDefaults } from './defaults.ts'
import type { WorkerOptions } from './options.ts'

export const SETTING_OF_OPTION = {
  attempts: 'share.delivery.count.limit',
  deadLetters: DEAD_LETTER_TOPIC,
  delays: 'moldau.share.not.before.enable',
  isolation: 'share.isolation.level',
  order: ORDER
} as const

const WORKER_SETTINGS = Object.values(SETTING_OF_OPTION)

type PolicyOption = keyof typeof SETTING_OF_OPTION
type Warn = (warning: Error) => void

const NEEDED_BROKER: Readonly<Record<PolicyOption, string>> = {
  attempts: 'moldau or a later Apache Kafka',
  deadLetters: 'moldau or Apache Kafka 4.4',
  delays: 'moldau',
  isolation: 'moldau or a later Apache Kafka',
  order: 'moldau'
}

/** Apache Kafka refuses ApiVersions 3 without these. */
const CLIENT_SOFTWARE = { clientSoftwareName: 'moldau', clientSoftwareVersion: 'unknown' }
const SAFE = { deadLetters: true, isolation: 'read_committed' } as const
const UNSAFE = { deadLetters: false, isolation: 'read_uncommitted' } as const
const REMEDIES = {
  deadLetters: 'pass deadLetters: false to discard failed jobs',
  isolation: "pass isolation: 'read_uncommitted' to run the jobs of aborted transactions too"
} as const

/** A value that the group has to get. A default yields to any value that the group has set. */
interface Wanted {
  readonly option: PolicyOption
  readonly value: string | number | boolean
  readonly isDefault: boolean
}

export async function applyPolicy(
  remote: Remote,
  topics: readonly string[],
  options: WorkerOptions,
  warn: Warn
): Promise<void> {
  const { group } = options
  const stored = await requestDefaults(remote, topics, options)
  const wanted = wantedSettings(options, stored)
  if (wanted.length === 0) return
  const views = await explained(wanted, stored, brokerViews(remote, group, WORKER_SETTINGS)).catch(error => {
    // These values are Kafka's defaults, so a worker that accepts them needs no permission there.
    const acceptsRisks = wanted.every(({ option, value }) => Reflect.get(UNSAFE, option) === value)
    if (acceptsRisks && stored === undefined && isDenied(error.cause)) return []
    throw error
  })
  const changed = wanted.filter(each => views.some(view => !matches(view, each)))
  if (changed.length === 0) return
  for (const each of changed) await explained([each], stored, checkSupport(remote, views, each))
  await explained(changed, stored, change(remote, topics, group, changed))
  for (const each of changed) {
    const before = views.find(view => !matches(view, each))?.settings.get(SETTING_OF_OPTION[each.option])
    if (!before?.isSetHere) continue
    const message = `the option ${each.option}: ${each.value} has replaced ${before.name}=${before.value}`
    warn(new MoldauError('ERR_CONFIG', `group ${group}: ${message} for all workers`))
  }
  await untilApplied(remote, group, WORKER_SETTINGS, view => changed.every(each => matches(view, each)))
}

/** Leaves out what the broker's response shows to be in effect. */
function wantedSettings(options: WorkerOptions, stored: StoredDefaults | undefined): Wanted[] {
  const own = { deadLetters: stored?.deadLetterTopic, isolation: stored?.isolation }
  return (Object.keys(SETTING_OF_OPTION) as PolicyOption[]).flatMap(option => {
    const value = options[option] ?? Reflect.get(SAFE, option)
    if (value === undefined) return []
    const wanted = { option, value, isDefault: options[option] === undefined }
    const actual: string | null | undefined = Reflect.get(own, option)
    return actual !== undefined && isMet(wanted, actual, actual !== null) ? [] : wanted
  })
}

function matches({ settings }: BrokerView, wanted: Wanted): boolean {
  const setting = settings.get(SETTING_OF_OPTION[wanted.option])
  return isMet(wanted, setting?.value ?? null, setting?.isSetHere ?? false)
}

function isMet({ option, value, isDefault }: Wanted, actual: string | null, isSet: boolean): boolean {
  if (isDefault && isSet) return true
  if (!actual) return value === false
  if (option === 'deadLetters') return value === true || actual === value
  return actual.toLowerCase() === String(value)
}

async function checkSupport(remote: Remote, views: readonly BrokerView[], { option, value }: Wanted): Promise<void> {
  const name = SETTING_OF_OPTION[option]
  const lacking = views.find(each => !each.settings.has(name))
  if (lacking !== undefined) {
    const need = `it needs ${NEEDED_BROKER[option]} on every broker`
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', `${need}, but broker ${lacking.nodeId} has no setting ${name}`)
  }
  if (option !== 'deadLetters' || value === false) return
  // At a lower level, brokers accept the setting and still discard failed jobs.
  const { finalizedFeatures } = await remote.persist(() =>
    remote.any(apiVersions, CLIENT_SOFTWARE, { from: 3, upTo: 3 })
  )
  if (finalizedFeatures.some(each => each.name === 'share.version' && each.maxVersionLevel >= DEAD_LETTERS_SINCE))
    return
  throw new MoldauError('ERR_UNSUPPORTED_VERSION', `it needs the feature share.version at level ${DEAD_LETTERS_SINCE}`)
}

async function change(
  remote: Remote,
  topics: readonly string[],
  group: string,
  changed: readonly Wanted[]
): Promise<void> {
  const settings: Record<string, string | null> = {}
  let deadLetterTopic: string | undefined
  for (const { option, value, isDefault } of changed) {
    if (option !== 'deadLetters') settings[SETTING_OF_OPTION[option]] = String(value)
    // The setting is removed, so that dead letters return when the application drops the option.
    else if (value === false) settings[DEAD_LETTER_TOPIC] = null
    else if (isDefault) deadLetterTopic = await defaultTopicName(remote, group)
    else deadLetterTopic = value === true ? '' : String(value)
  }
  await configureGroup(remote, group, { settings, deadLetterTopic, topics })
}

/** Tells the user how to do without a default that cannot be applied. */
async function explained<T>(
  wanted: readonly Wanted[],
  stored: StoredDefaults | undefined,
  work: Promise<T>
): Promise<T> {
  try {
    return await work
  } catch (error) {
    // Only dead letters need a topic.
    const isOfTopic = hasErrorCode(error, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    const failed = wanted.filter(each => !isOfTopic || each.option === 'deadLetters')
    const names = failed.map(({ option, isDefault }) => `${isDefault ? 'the default of ' : ''}'${option}'`)
    const remedies = failed.flatMap(({ option, isDefault }) => (isDefault ? Reflect.get(REMEDIES, option) : []))
    const ofBroker = stored?.errorMessage ? `. The broker could not store the defaults: ${stored.errorMessage}` : ''
    const advice = remedies.length > 0 ? `. Correct that, or ${remedies.join(', and ')}` : ''
    throw namingOptions(names.join(', '), error, ofBroker + advice)
  }
}

/** A broker's refusal names a setting or a permission, but not the option that has caused the request. */
export function namingOptions(names: string, error: unknown, advice = ''): unknown {
  if (!(error instanceof ResponseError) && !isFailure(error, 'ERR_UNSUPPORTED_VERSION')) return error
  return new MoldauError(error.code, `queue: cannot apply ${names}: ${error.message}${advice}`, { cause: error })
}

export function untilApplied(
  remote: Remote,
  group: string,
  names: readonly string[],
  isApplied: (view: BrokerView) => boolean
): Promise<void> {
  return remote.persist(async () => {
    const behind = (await brokerViews(remote, group, names)).find(view => !isApplied(view))
    if (behind === undefined) return
    const message = `broker ${behind.nodeId} does not have the new settings of group ${group}`
    throw new MoldauError('ERR_TIMEOUT', `${message}; a worker with other options may have replaced them`)
  })
}
