// Waits until the brokers know of a changed topic. The controller responds before they do.
import { ErrorCode } from '../../../protocol/errors.ts'
import { askForMetadata } from '../../cluster/cluster.ts'
import { decisiveCode, isTransient } from '../../cluster/errors.ts'
import { pause } from '../../cluster/pause.ts'
import type { Requests } from '../../cluster/requests.ts'
import type { TopicMetadata } from '../../cluster/topics.ts'
import { pauseMsAfter, within } from '../../cluster/waiting.ts'
import { errorOf } from '../errors.ts'
import { newError } from './failures.ts'

/** The default of kafkajs. */
const LEADERS_MS = 10_000
const PROPAGATION_MS = 1000

export async function awaitLeaders(requests: Requests, names: readonly string[], limitMs = LEADERS_MS): Promise<void> {
  const haveLeaders = await poll(limitMs, async () => {
    const { topics } = await requests.persist(() => requests.metadata(names))
    const code = decisiveCode(topics.map(each => each.errorCode))
    if (code !== ErrorCode.NONE && !isTransient(code)) throw errorOf(code)
    return code === ErrorCode.NONE && topics.every(({ partitions }) => partitions.every(each => each.leaderId >= 0))
  })
  if (!haveLeaders) throw newError('KafkaJSTimeout', 'Timed out while waiting for topic leaders')
}

/** For the application's next request, which may go to any broker. The change is made, so this never rejects. */
export async function awaitPropagation(
  requests: Requests,
  names: readonly string[],
  isMade: (topic: TopicMetadata) => boolean
): Promise<void> {
  const waits = Array.from(requests.cluster.brokers.listed.values(), broker =>
    poll(PROPAGATION_MS, async () => (await askForMetadata(await broker.connection(), names)).topics.every(isMade))
  )
  await within(PROPAGATION_MS, Promise.allSettled(waits))
}

async function poll(limitMs: number, holds: () => Promise<boolean>): Promise<boolean> {
  const endMs = performance.now() + limitMs
  for (let attempts = 1; !(await holds()); attempts++) {
    if (performance.now() >= endMs) return false
    await pause(pauseMsAfter(attempts))
  }
  return true
}
