// Finds, checks and creates dead-letter topics (KIP-1191), and appends to them with acks=all. The partition's leader
// may be this broker or another broker.
import {
  deadLetterLimits,
  ACCEPTS_DEAD_LETTERS as ENABLE,
  DEAD_LETTER_PREFIX as PREFIX
} from '../../../protocol/dead-letters.ts'
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { recordCount } from '../../../protocol/records/batch.ts'
import { RETENTION_LIMITS, raisedRetention } from '../../../protocol/retention-forecast.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { inheritedText } from '../../config/log-settings.ts'
import { type TopicKey, topicSettings } from '../../config/settings/topics.ts'
import { linkTo } from '../../controller/links.ts'
import { whileLeader } from '../../coordination/while-leader.ts'
import type { PeerLink } from '../../net/peers.ts'
import { whenCommitted } from '../../partitions/acknowledged.ts'
import { appendNow } from '../../partitions/client-appends.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { ShareParts } from './parts.ts'

export const AUTO_CREATE = 'errors.deadletterqueue.auto.create.topics.enable'
/** The last version of Produce that identifies topics by name. */
const PRODUCE_VERSION = 12
const COMMIT_TIMEOUT_MS = 5000
const LINK_TIMEOUT_MS = COMMIT_TIMEOUT_MS + 2000

export interface Destination {
  readonly topic: string
  readonly index: number
  readonly maxBatchBytes: number
  /** The timestamp for the letters. */
  readonly nowMs: number
}

/** The methods return the reason for a failure as text, or reject with a MoldauError. */
export class DeadLetterTopics {
  readonly #parts: ShareParts
  readonly #links = new Map<BrokerId, PeerLink>()

  constructor(parts: ShareParts) {
    this.#parts = parts
  }

  async destination(topic: string, source: TopicPartition): Promise<Destination | string> {
    const { config, metadata } = this.#parts
    const prefix = config.get(PREFIX)
    if (!topic.startsWith(prefix)) return `the name must begin with "${prefix}" (${PREFIX})`
    const failure = metadata.image.topicsByName.has(topic) ? null : await this.#create(topic, source.topic)
    const found = metadata.image.topicsByName.get(topic)
    if (found === undefined) return failure ?? 'the topic is being created'
    const overrides = metadata.topicConfigs(topic)
    if (!topicSettings[ENABLE].read(overrides.get(ENABLE) ?? 'false')) return `the topic needs ${ENABLE}=true`
    const { maxMessageBytes: maxBatchBytes, schemaChecks } = config.logConfig(overrides)
    if (schemaChecks !== undefined) return 'the topic validates schemas, and a dead letter need not have one'
    const index = source.partition % found.partitions.length
    // A test can advance the data clock, but another leader checks the timestamps of a request against its own clock.
    const clock = found.partitions[index]!.leader === config.nodeId ? this.#parts.dataClock : this.#parts.clock
    return { topic, index, maxBatchBytes, nowMs: Math.floor(clock.nowMs()) }
  }

  /** Returns null when the batch is committed. */
  async append(destination: Destination, batch: Buffer): Promise<string | null> {
    const { topic, index } = destination
    const { partition, leaderId, errorCode } = this.#parts.partitions.locate(topic, null, index)
    if (partition !== null) return await this.#appendHere(partition, batch)
    if (leaderId < 0) return `partition ${index} has no leader`
    if (leaderId === this.#parts.config.nodeId) return errorMessage(errorCode)
    const link = this.#links.get(leaderId) ?? linkTo(leaderId, this.#parts, 'dead-letters', () => LINK_TIMEOUT_MS)
    this.#links.set(leaderId, link)
    const response = link.send(produce, PRODUCE_VERSION, {
      acks: -1,
      timeoutMs: COMMIT_TIMEOUT_MS,
      topicData: [{ name: topic, partitionData: [{ index, records: batch }] }]
    })
    const role = { leader: leaderId, partitions: [{ topic, partition: index }] }
    const result = await whileLeader(this.#parts, role, response)
    // A failure would delay the next attempt by a second, although the successor is ready.
    if (result === null) return await this.append(destination, batch)
    return failureOf(result.responses[0]?.partitionResponses[0])
  }

  close(): void {
    for (const link of this.#links.values()) link.close()
  }

  async #create(name: string, source: string): Promise<string | null> {
    const { config, channel } = this.#parts
    if (!config.get(AUTO_CREATE)) return `the topic does not exist; create it with ${ENABLE}=true`
    const limits = limitsForLetters([source], this.#parts)
    const { topics } = await channel.createTopics({
      timeoutMs: COMMIT_TIMEOUT_MS,
      topics: [
        { name, numPartitions: -1, replicationFactor: -1, configs: [{ name: ENABLE, value: 'true' }, ...limits] }
      ]
    })
    return failureOf(topics[0])
  }

  async #appendHere(partition: Partition, batch: Buffer): Promise<string | null> {
    const { dataClock, measures, partitions } = this.#parts
    if (partition.hasTooFewWritableReplicas) return errorMessage(ErrorCode.NOT_ENOUGH_REPLICAS)
    const sent = { partition, records: batch, clock: dataClock, sender: null, append: appendNow, check: null }
    const result = await partitions.appends.append(sent)
    if (result.kind === 'refused') return failureOf(result)
    const counts = measures.topic(partition.topicPartition.topic)
    counts.bytesIn += batch.length
    counts.recordsIn += recordCount(batch, 0)
    return failureOf({
      errorCode: await whenCommitted(partition, result.lastOffset + 1, COMMIT_TIMEOUT_MS, this.#parts)
    })
  }
}

/** The settings with which a new topic accepts the largest records of these topics, and keeps them as long. */
export function limitsForLetters(
  sources: readonly string[],
  { config, metadata }: Pick<ShareParts, 'config' | 'metadata'>
): { name: string; value: string }[] {
  const inherited = (key: TopicKey): string | null => inheritedText(key, each => config.textOf(each))
  const overrides = sources.map(each => metadata.topicConfigs(each))
  const settings = overrides.flatMap(own =>
    (['cleanup.policy', ...RETENTION_LIMITS] as const).map(name => ({ name, value: own.get(name) ?? inherited(name) }))
  )
  const largest = Math.max(...overrides.map(each => config.logConfig(each).maxMessageBytes))
  return [...deadLetterLimits(largest, inherited('max.message.bytes')), ...raisedRetention(settings, inherited)]
}

function failureOf(result: { errorCode: number; errorMessage?: string | null } | undefined): string | null {
  if (result === undefined) return 'the response is incomplete'
  return result.errorCode === ErrorCode.NONE ? null : (result.errorMessage ?? errorMessage(result.errorCode))
}
