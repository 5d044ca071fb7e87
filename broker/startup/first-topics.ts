// Creates the topics of `moldau.topics` and `moldau.topics.file` when a broker has started. A topic that exists is not
// changed; if the topic differs from its entry in the setting, the differences are logged.
import { ResourceType } from '../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Files } from '../../storage/files/files.ts'
import type { BrokerConfig } from '../config/config.ts'
import { type FirstTopic, parseFirstTopics } from '../config/first-topics.ts'
import { readSettingsFile } from '../config/sources/file-text.ts'
import type { ControllerChannel } from '../controller/controller-channel.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'

/** Pause between attempts while the cluster has too few brokers for the replicas of a topic. */
const RETRY_MS = 1000

/** Throws ERR_CONFIG for a file that cannot be read or understood. */
export async function firstTopicsOf(config: BrokerConfig, files: Files): Promise<readonly FirstTopic[]> {
  const listed = parseFirstTopics(config.get('moldau.topics'), 'moldau.topics')
  const path = config.get('moldau.topics.file')
  if (path === null || path === '') return listed
  const bytes = await files.readFile(path)
  if (bytes === null) throw new MoldauError('ERR_CONFIG', `moldau.topics.file=${path}: there is no such file`)
  const inFile = parseFirstTopics(readSettingsFile(path, bytes).text, path)
  const names = new Set(listed.map(each => each.name))
  return [...listed, ...inFile.filter(each => !names.has(each.name))]
}

export interface FirstTopicsOptions {
  readonly topics: readonly FirstTopic[]
  readonly metadata: { readonly image: MetadataImage }
  readonly channel: Pick<ControllerChannel, 'createTopics'>
  readonly clock: Clock
  readonly logger: Logger
  /** If true, the start waits until the topics exist, so that clients find them at their first request. This is false
   *  in a cluster, because the controller may be another node and the wait could be long. */
  readonly isAwaited: boolean
}

/** Creates the topics. If a topic needs more brokers than the cluster has, the topic is created when enough brokers
 *  have joined. */
export async function createFirstTopics(o: FirstTopicsOptions): Promise<void> {
  const { topics, metadata, logger } = o
  const missing: FirstTopic[] = []
  for (const topic of topics) {
    if (!metadata.image.topicsByName.has(topic.name)) missing.push(topic)
    else
      for (const difference of differencesOf(metadata.image, topic))
        logger.warn({ topic: topic.name, difference }, 'topic-differs')
  }
  const created = create(o, missing)
  if (o.isAwaited) await created
}

async function create(o: FirstTopicsOptions, topics: readonly FirstTopic[]): Promise<void> {
  if (topics.length === 0) return
  const early = new Set<string>()
  try {
    const response = await o.channel.createTopics({
      topics: topics.map(({ name, partitions, replicas, settings }) => ({
        name,
        numPartitions: partitions,
        replicationFactor: replicas,
        configs: [...settings].map(([key, value]) => ({ name: key, value }))
      }))
    })
    for (const { name, errorCode, errorMessage } of response.topics) {
      // Another broker with the same settings may have created the topic.
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue
      if (errorCode === ErrorCode.INVALID_REPLICATION_FACTOR) early.add(name)
      o.logger.warn({ topic: name, error: errorMessage ?? errorName(errorCode) }, 'topic-not-created')
    }
  } catch (error) {
    if (!isFailure(error) || isFailure(error, 'ERR_CLOSED')) return
    for (const { name } of topics) early.add(name)
  }
  if (early.size > 0)
    o.clock.after(
      RETRY_MS,
      () =>
        void create(
          o,
          topics.filter(each => early.has(each.name))
        )
    )
}

/** Describes how an existing topic differs from its entry in the setting. Returns one string for each difference. */
export function differencesOf(image: MetadataImage, topic: FirstTopic): readonly string[] {
  const partitions = image.topicsByName.get(topic.name)?.partitions ?? []
  const replicas = partitions[0]?.replicas.length ?? 0
  const configs = image.configs(ResourceType.TOPIC, topic.name)
  const differences: string[] = []
  const compare = (what: string, has: number, wanted: number): void => {
    if (wanted > 0 && has !== wanted) differences.push(`it has ${has} ${what}, not ${wanted}`)
  }
  compare('partitions', partitions.length, topic.partitions)
  compare('replicas', replicas, topic.replicas)
  for (const [key, value] of topic.settings) {
    if (configs.get(key) !== value) differences.push(`${key} is ${configs.get(key) ?? 'the default'}, not ${value}`)
  }
  return differences
}
