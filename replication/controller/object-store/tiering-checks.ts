// The checks of tiering that need the state of the cluster. A node of Apache Kafka would take the local part
// of a log for all of it. The controller's own settings need not name the store, so the brokers' registrations tell
// whether they have one.

import { INTERNAL_TOPICS, ResourceType } from '../../../protocol/constants.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { hasMark, kafkaNodeRefusal, mark } from '../../metadata/programs.ts'

type Settings = ReadonlyMap<string, string>

export const KNOWS_TIERING = mark('moldau.knows.tiering')
const NAMES_STORE = mark('moldau.names.store')
const REFUSES_TIERING = mark('moldau.refuses.tiering')

const STORE = 'moldau.remote.store'
const ENABLE = 'remote.storage.enable'
const POLICY = 'log.cleanup.policy'

export interface TieringFacts {
  /** The settings with which the broker has started name a store. */
  readonly startsWithStore: boolean
  /** The broker has remote.log.storage.system.enable=false. */
  readonly refusesTiering: boolean
}

/** For the registration of a broker. */
export function tieringMarks(facts?: TieringFacts): ReturnType<typeof mark>[] {
  return [
    KNOWS_TIERING,
    ...(facts?.startsWithStore ? [NAMES_STORE] : []),
    ...(facts?.refusesTiering ? [REFUSES_TIERING] : [])
  ]
}

export function isTiered(settings: Settings): boolean {
  return isTrue(settings.get(ENABLE))
}

export function tieredTopics(image: MetadataImage): string[] {
  return [...image.topicsByName.keys()].filter(name => isTiered(image.configs(ResourceType.TOPIC, name)))
}

/** `settings` are all that the topic has after the change. The topic may be a new one. */
export function tieredTopicRefusal(
  image: MetadataImage,
  topic: string,
  settings: Settings,
  voters: readonly BrokerId[]
): string | null {
  const wasTiered = isTiered(image.configs(ResourceType.TOPIC, topic))
  if (wasTiered === isTiered(settings)) return null
  if (wasTiered) {
    if (isTrue(settings.get('remote.log.delete.on.disable'))) return null
    return `turning ${ENABLE} off deletes the topic's records in the object store, so it needs remote.log.delete.on.disable=true; to keep them and upload no more, set remote.log.copy.disable=true instead`
  }
  const isInternal = INTERNAL_TOPICS.has(topic) || topic === '__remote_log_metadata'
  const refusal = isInternal
    ? 'an internal topic cannot be tiered'
    : (kafkaNodeRefusal(image, voters) ?? storeRefusal(image, name => image.configs(ResourceType.BROKER, name)))
  return refusal === null ? null : `${ENABLE}=true: ${refusal}`
}

/** Refuses a change of the brokers' settings that the tiered topics could not live with. `settings` are all that the
 *  resource has after the change. */
export function tieredBrokerRefusal(image: MetadataImage, resource: string, settings: Settings): string | null {
  const before = image.configs(ResourceType.BROKER, resource)
  if (before.get(POLICY) !== settings.get(POLICY) && settings.get(POLICY)?.includes('compact')) {
    const heir = tieredTopics(image).find(name => !image.configs(ResourceType.TOPIC, name).has('cleanup.policy'))
    if (heir !== undefined)
      return `${POLICY}: the tiered topic ${heir} cannot be compacted; set its cleanup.policy first`
  }
  if (before.get(STORE) === settings.get(STORE) || settings.get(STORE)?.trim()) return null
  const [topic] = tieredTopics(image)
  const after = (name: string): Settings => (name === resource ? settings : image.configs(ResourceType.BROKER, name))
  if (topic === undefined || storeRefusal(image, after) === null) return null
  return `${STORE} cannot be removed while topics are tiered, such as ${topic}`
}

function storeRefusal(image: MetadataImage, settingsOf: (resource: string) => Settings): string | null {
  for (const [id, broker] of image.brokers) {
    if (hasMark(broker, REFUSES_TIERING)) return `broker ${id} has remote.log.storage.system.enable=false`
    const dynamic = settingsOf(String(id)).get(STORE) ?? settingsOf('').get(STORE)
    if (dynamic === undefined ? !hasMark(broker, NAMES_STORE) : dynamic.trim() === '')
      return `broker ${id} has no object store configured; set ${STORE} to s3://BUCKET/PREFIX or file:///DIRECTORY`
  }
  return null
}

function isTrue(text: string | undefined): boolean {
  return text?.trim().toLowerCase() === 'true'
}
