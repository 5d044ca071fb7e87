// Has the brokers create the missing topics of a queue, as they do for Kafka's clients. A worker does that too, because it
// may start before the first job is added.
import { DEFAULT_PREFIX } from '../../protocol/dead-letters.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { pause } from '../cluster/pause.ts'
import { pauseMsAfter } from '../cluster/waiting.ts'
import { mayPass, type Remote, ResponseError, throwIfError } from '../operations/requests/remote.ts'
import { type TopicInfo, topicsOf } from '../operations/requests/topics.ts'

/** Apache Kafka calls a topic unknown while it creates it, and also if it creates none. */
const CREATION_MS = 4000
/** The clients that have waited that long in vain. They do not wait again, because jobs of other topics wait too. */
const hasWaited = new WeakSet<Remote>()

/** Rejects with ERR_UNKNOWN_NAME if a topic cannot be created. `warn` is told of each new one, whose name may be a typo. */
export async function topicsOnFirstUse(
  remote: Remote,
  names: readonly string[],
  warn?: (warning: Error) => void
): Promise<readonly TopicInfo[]> {
  for (;;) {
    try {
      return await topicsOf(remote, names)
    } catch (error) {
      if (!isFailure(error, 'ERR_UNKNOWN_NAME')) throw error
      const name = names.find(each => remote.cluster.lacks(each))
      // Another client has just created it.
      if (name === undefined) continue
      // An ordinary topic with the name dlq.GROUP would make the group write its dead letters to another one.
      if (name.startsWith(DEFAULT_PREFIX)) throw error
      const refusal = await create(remote, name)
      const outcome = refusal === null ? `created topic ${name}` : `cannot create topic ${name} (${refusal})`
      const notice = new MoldauError('ERR_UNKNOWN_NAME', `${outcome}: ${error.message}`)
      if (refusal !== null) throw notice
      warn?.(notice)
    }
  }
}

/** Returns the reason if the topic is not created. */
async function create(remote: Remote, name: string): Promise<string | null> {
  const endMs = performance.now() + (hasWaited.has(remote) ? 0 : CREATION_MS)
  try {
    for (let failures = 1; !(await remote.persist(() => isKnownToAll(remote, name))); failures++) {
      if (performance.now() >= endMs) {
        hasWaited.add(remote)
        return 'the brokers need auto.create.topics.enable=true'
      }
      await pause(pauseMsAfter(failures))
    }
    return null
  } catch (error) {
    if (!(error instanceof ResponseError) || mayPass(error)) throw error
    return error.message
  }
}

/** Asks every broker, because a leader or a coordinator that has not heard of the topic would refuse the next request. */
async function isKnownToAll(remote: Remote, name: string): Promise<boolean> {
  const request = { topics: [{ name }], allowAutoTopicCreation: true }
  for (const { nodeId } of (await remote.metadata([])).brokers) {
    const { topics } = await remote.to(nodeId, metadata, request, { upTo: 12 })
    const code = topics[0]?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return false
    throwIfError(code, `topic ${name}`, null, 'CREATE')
  }
  return true
}
