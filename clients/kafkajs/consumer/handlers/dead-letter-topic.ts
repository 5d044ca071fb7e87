// Creates a consumer's dead-letter topic in place of the brokers' automatic creation, which would give it the cluster's
// retention: the dead letters of a topic that is kept for a year would expire after a week.
import { deadLetterLimits, UNLIMITED_RETENTION } from '../../../../protocol/dead-letters.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { ignoreFailure } from '../../../../protocol/failure.ts'
import { RETENTION_LIMITS, raisedRetention } from '../../../../protocol/retention-forecast.ts'
import { Requests } from '../../../cluster/requests.ts'
import { ofTopic, settingsOf } from '../../../operations/requests/configs.ts'
import { requestCreation } from '../../../operations/requests/topic-changes.ts'

const MAX_BYTES = 'max.message.bytes'
const AUTO_CREATE = 'auto.create.topics.enable'

/** Leaves an existing topic as it is. If the creation is refused, the following write reports the missing topic. */
export function createDeadLetterTopic(requests: Requests, name: string, sources: readonly string[]): Promise<void> {
  // The steps make one attempt each, because the retries turn their failures into the errors of kafkajs.
  return requests.persist(() => create(new Requests(requests.cluster, attempt => attempt()), name, sources))
}

async function create(requests: Requests, name: string, sources: readonly string[]): Promise<void> {
  const { topics, brokers } = await requests.metadata([name])
  if (topics[0]?.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || brokers[0] === undefined) return
  const broker = { type: 'broker', name: String(brokers[0].nodeId) } as const
  const ofBroker = await settingsOf(requests, [broker], [AUTO_CREATE]).catch(ignoreFailure)
  if (ofBroker?.[0]?.[0]?.value === 'false') return
  const topic = { name, numPartitions: -1, replicationFactor: -1 }
  const [trial] = await requestCreation(requests, { topics: [topic], validateOnly: true })
  if (trial?.errorCode !== ErrorCode.NONE) return
  const names = [MAX_BYTES, 'cleanup.policy', ...RETENTION_LIMITS]
  const settings = (await settingsOf(requests, sources.map(ofTopic), names).catch(ignoreFailure))?.flat()
  const sizes = (settings ?? []).flatMap(each => (each.name === MAX_BYTES ? Number(each.value) : []))
  const defaultOf = (key: string) => trial.configs?.find(each => each.name === key)?.value
  // A limit of 14 days would lower a default of 30 days that the consumer may not read.
  const isComparable = settings !== undefined && RETENTION_LIMITS.every(key => defaultOf(key))
  const configs = [
    ...raisedRetention(isComparable ? settings : UNLIMITED_RETENTION, defaultOf),
    ...deadLetterLimits(sizes.length > 0 ? Math.max(...sizes) : null, defaultOf(MAX_BYTES))
  ]
  await requestCreation(requests, { topics: [{ ...topic, configs }] })
}
