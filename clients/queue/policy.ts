// The options of queue() that are settings of the group. A worker changes only those that differ, so that it needs
// AlterConfigs only then, and waits until every running broker applies them.
import { MoldauError } from '../../protocol/failure.ts'
import { DEAD_LETTER_TOPIC } from '../admin/dead-letters.ts'
import { configureGroup } from '../admin/group-changes.ts'
import { type BrokerView, brokerViews, ORDER } from '../admin/queue-settings.ts'
import { type Remote, ResponseError } from '../remote/remote.ts'
import type { QueueOptions } from './options.ts'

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
  order: 'moldau 0.5 or later'
}

export async function applyPolicy(
  remote: Remote,
  topics: readonly string[],
  options: QueueOptions,
  warn: Warn
): Promise<void> {
  const given = (Object.keys(SETTING_OF_OPTION) as PolicyOption[]).filter(each => options[each] !== undefined)
  if (given.length === 0) return
  const views = await namingOptions(given, brokerViews(remote, options.group, WORKER_SETTINGS))
  const changed = given.filter(option => views.some(view => !matches(view, option, options)))
  if (changed.length === 0) return
  for (const option of changed) checkSupport(views, option)
  await namingOptions(changed, change(remote, topics, changed, options))
  for (const option of changed) {
    const before = views.find(view => !matches(view, option, options))?.settings.get(SETTING_OF_OPTION[option])
    if (!before?.isSetHere) continue
    const message = `the option ${option}: ${options[option]} has replaced ${before.name}=${before.value}`
    warn(new MoldauError('ERR_CONFIG', `group ${options.group}: ${message} for all workers`))
  }
  await untilApplied(remote, options.group, WORKER_SETTINGS, view =>
    changed.every(option => matches(view, option, options))
  )
}

function matches({ settings }: BrokerView, option: PolicyOption, options: QueueOptions): boolean {
  const wanted = options[option]
  const actual = settings.get(SETTING_OF_OPTION[option])?.value
  if (!actual) return wanted === false
  if (option === 'deadLetters') return wanted === true || actual === wanted
  return actual.toLowerCase() === String(wanted)
}

function checkSupport(views: readonly BrokerView[], option: PolicyOption): void {
  const name = SETTING_OF_OPTION[option]
  const lacking = views.find(each => !each.settings.has(name))
  if (lacking === undefined) return
  const need = `queue: the option '${option}' needs ${NEEDED_BROKER[option]} on every broker`
  throw new MoldauError('ERR_UNSUPPORTED_VERSION', `${need}, but broker ${lacking.nodeId} has no setting ${name}`)
}

async function change(
  remote: Remote,
  topics: readonly string[],
  changed: readonly PolicyOption[],
  options: QueueOptions
): Promise<void> {
  const settings: Record<string, string | null> = {}
  let deadLetterTopic: string | undefined
  for (const option of changed) {
    if (option !== 'deadLetters') settings[SETTING_OF_OPTION[option]] = String(options[option])
    else if (options.deadLetters === false) settings[DEAD_LETTER_TOPIC] = null
    else deadLetterTopic = options.deadLetters === true ? '' : options.deadLetters
  }
  await configureGroup(remote, options.group, { settings, deadLetterTopic, topics })
}

/** A broker's refusal names a setting or a permission, but not the option that has caused the request. */
export async function namingOptions<T>(names: readonly string[], work: Promise<T>): Promise<T> {
  try {
    return await work
  } catch (error) {
    if (!(error instanceof ResponseError)) throw error
    const list = names.map(each => `'${each}'`).join(', ')
    throw new MoldauError(error.code, `queue: cannot apply ${list}: ${error.message}`, { cause: error })
  }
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
