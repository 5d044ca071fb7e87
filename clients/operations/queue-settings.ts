// The settings of a queue's share group: its order and its pause, and what each broker knows of them.
import { DEAD_LETTER_PREFIX } from '../../protocol/dead-letters.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import { type QueueStatus, queueStatus } from './queue-status.ts'
import { alterSettings, isCompacted, ofGroup, type RemoteSetting, settingsOf } from './requests/configs.ts'
import { unlessDenied } from './requests/denied.ts'
import { knownGroup } from './requests/groups.ts'
import type { Remote, Requests } from './requests/remote.ts'
import { runningBroker } from './settings.ts'

export const ORDER = 'moldau.share.order'
export const PAUSED = 'moldau.share.paused'

export interface ConfiguredQueue extends QueueStatus {
  readonly isPaused: boolean
  readonly isOrdered: boolean
  readonly compactedTopics: string[]
}

/** Without DescribeConfigs, the pause and the order are inferred from what the leaders report. */
export async function configuredQueue(
  remote: Remote,
  group: string,
  partitions: readonly TopicPartition[]
): Promise<ConfiguredQueue> {
  const [status, [settings]] = await Promise.all([
    queueStatus(remote, group, partitions),
    unlessDenied(settingsOf(remote, [ofGroup(group)]), [])
  ])
  const has = (name: string, value: string) =>
    settings?.some(each => each.name === name && each.value?.trim().toLowerCase() === value)
  const isPaused = has(PAUSED, 'true') ?? status.partitions.some(each => each.stall?.reason === 'paused')
  const isOrdered = has(ORDER, 'key') ?? status.partitions.some(each => each.blocked > 0)
  const compactedTopics = await compactedAmong(remote, status.partitions)
  return { ...status, isPaused, isOrdered, compactedTopics }
}

async function compactedAmong(remote: Remote, partitions: readonly TopicPartition[]): Promise<string[]> {
  const compacted: string[] = []
  for (const topic of new Set(partitions.map(each => each.topic))) {
    if (await isCompacted(remote, topic)) compacted.push(topic)
  }
  return compacted
}

export async function setPaused(remote: Remote, group: string, isPaused: boolean): Promise<void> {
  const resource = ofGroup(group)
  const [settings] = await unlessDenied(settingsOf(remote, [resource]), [])
  const current = settings?.find(each => each.name === PAUSED)
  // The setting can exist without the group, and must be removable then.
  if (isPaused || !current?.isSetHere) await checkIsQueue(remote, group)
  if (settings !== undefined && current === undefined) {
    const message = 'pausing a queue needs moldau on every broker; on Apache Kafka, stop its workers instead'
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', message)
  }
  // Resuming removes the setting, because any setting of moldau's own prevents a move to Apache Kafka.
  if (isPaused) await alterSettings(remote, resource, [{ name: PAUSED, value: 'true' }], [])
  else await alterSettings(remote, resource, [], [PAUSED])
}

async function checkIsQueue(remote: Remote, group: string): Promise<void> {
  const { type } = await knownGroup(remote, group)
  if (type === 'share') return
  throw new MoldauError(
    'ERR_USAGE',
    `${group} is a ${type} group; only queues (share groups) can be paused and resumed`
  )
}

/** The settings of a group, as one broker knows them. */
export interface BrokerView {
  readonly nodeId: number
  readonly settings: ReadonlyMap<string, RemoteSetting>
}

export function brokerViews(remote: Remote, group: string, names: readonly string[]): Promise<readonly BrokerView[]> {
  return remote.persist(async () => {
    const { brokers } = await remote.metadata([])
    if (brokers.length === 0) throw new MoldauError('ERR_DISCONNECTED', 'the cluster lists no running broker')
    return await Promise.all(brokers.map(({ nodeId }) => viewOf(remote, nodeId, group, names)))
  })
}

async function viewOf(remote: Remote, nodeId: number, group: string, names: readonly string[]): Promise<BrokerView> {
  const broker: Requests = {
    any: (api, request) => remote.to(nodeId, api, request),
    to: remote.to.bind(remote),
    metadata: remote.metadata.bind(remote),
    // The caller retries with a new list of brokers, because this one may have stopped.
    persist: operation => operation()
  }
  const [settings = []] = await settingsOf(broker, [ofGroup(group)], names)
  return { nodeId, settings: new Map(settings.map(each => [each.name, each])) }
}

/** Undefined if the caller may not read the brokers' settings. */
export async function deadLetterPrefix(remote: Remote): Promise<string | undefined> {
  const [settings] = await unlessDenied(settingsOf(remote, [await runningBroker(remote)], [DEAD_LETTER_PREFIX]), [])
  return settings?.[0]?.value ?? undefined
}

/** Whether the group obeys the times in the headers of its jobs. True if the caller may not read the setting. */
export async function hasSchedules(remote: Remote, group: string): Promise<boolean> {
  const [settings] = await unlessDenied(settingsOf(remote, [ofGroup(group)], ['moldau.share.not.before.enable']), [])
  return settings?.[0]?.value?.trim().toLowerCase() !== 'false'
}
