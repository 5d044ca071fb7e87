// The group settings that a worker needs unless an option says otherwise: dead letters, and only committed jobs. moldau
// stores them on request. With other brokers, policy.ts applies them like options, with the worker's own permissions.
import { ACCEPTS_DEAD_LETTERS, deadLetterTopicNames } from '../../protocol/dead-letters.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import { collisionKey } from '../../protocol/topic-names.ts'
import { isTransient } from '../cluster/errors.ts'
import { deadLetterPrefix } from '../operations/queue-settings.ts'
import { ofTopic, settingsOf } from '../operations/requests/configs.ts'
import { type Remote, ResponseError, throwIfError } from '../operations/requests/remote.ts'
import { together } from '../operations/requests/together.ts'
import { topicsOf } from '../operations/requests/topics.ts'
import type { WorkerOptions } from './options.ts'

type Response = ResponseOf<typeof describeCluster>
export type StoredDefaults = Response['queueDefaultsResponse'][number]

/** Returns the group's own settings, or undefined if no running broker knows the request. */
export function requestDefaults(
  remote: Remote,
  topics: readonly string[],
  { group, deadLetters, isolation }: WorkerOptions,
  { raisesLimits = false } = {}
): Promise<StoredDefaults | undefined> {
  // With `true`, the application also wants a topic dlq.GROUP that it has created without the setting for dead letters.
  const choice = deadLetters === undefined ? 'any-topic' : deadLetters === true ? 'preferred-topic' : 'none'
  const setsIsolation = isolation !== 'read_uncommitted'
  const request = {
    queueDefaultsRequest: [{ group, topics, deadLetters: choice, setsIsolation, raisesLimits }]
  } as const
  const resultOf = ({ errorCode, queueDefaultsResponse: [result] }: Response): StoredDefaults | undefined => {
    const what = errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED ? `group ${group}` : `topic ${topics.join(', ')}`
    throwIfError(errorCode, what, null, 'READ')
    if (result && isTransient(result.errorCode))
      throw new ResponseError(result.errorCode, `group ${group}`, result.errorMessage)
    return result
  }
  return remote.persist(async () => {
    const [response, { brokers }] = await together([remote.any(describeCluster, request), remote.metadata([])])
    const first = resultOf(response)
    if (first !== undefined && !first.isChanged) return first
    // A broker responds when it applies the settings. During an upgrade, only some brokers know the request.
    const all = await Promise.all(brokers.map(({ nodeId }) => remote.to(nodeId, describeCluster, request)))
    return all.map(resultOf).find(each => each !== undefined) ?? first
  })
}

/** The first default name that is free, or that belongs to a topic for dead letters. */
export async function defaultTopicName(remote: Remote, group: string): Promise<string> {
  const names = deadLetterTopicNames(await deadLetterPrefix(remote), group)
  const [preferred, other = preferred] = names
  const taken = (await topicsOf(remote, null)).find(each => collisionKey(each.name) === collisionKey(preferred))
  if (taken === undefined) return preferred
  if (taken.name !== preferred) return other
  const [settings] = await settingsOf(remote, [ofTopic(preferred)], [ACCEPTS_DEAD_LETTERS])
  return settings?.[0]?.value === 'true' ? preferred : other
}
