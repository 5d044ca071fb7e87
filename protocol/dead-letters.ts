// The settings and the default names of dead-letter topics (KIP-1191), on which brokers and clients have to agree.
import { createHash } from 'node:crypto'
import { RETENTION_LIMITS } from './retention-forecast.ts'
import { topicNameRefusal } from './topic-names.ts'

/** Of a group. A group that sets it to the empty string has chosen to discard failed records. */
export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
/** Of a group. */
export const COPIES_RECORDS = 'errors.deadletterqueue.copy.record.enable'
/** Of a topic. */
export const ACCEPTS_DEAD_LETTERS = 'errors.deadletterqueue.group.enable'
/** Of the brokers. */
export const DEAD_LETTER_PREFIX = 'errors.deadletterqueue.topic.name.prefix'
/** The first level of share.version with dead letters. */
export const DEAD_LETTERS_SINCE = 2
/** The cluster's default is not used, because a dead letter may be the last copy of a record. */
export const DEAD_LETTER_REPLICAS = 3
/** For a new topic whose creator cannot read how long the original records are kept. */
export const UNLIMITED_RETENTION = RETENTION_LIMITS.map(name => ({ name, value: '-1' }))

export const DEFAULT_PREFIX = 'dlq.'
/** Room for the headers that a dead letter adds to its record. */
const ADDED_BYTES = 8192
/** Kafka's default of max.message.bytes, for a creator that may not read the cluster's. */
const KAFKA_MAX_BYTES = 1_048_588
const HASH_CHARACTERS = 8
/** Leaves room for the hash in a topic name. */
const STEM_MAX = 240

/** The settings of a new topic that accepts the dead letters of records up to `sourceBytes`, if that is known. The limit
 *  is never below the cluster's default, because the topic may come to serve other sources. The topic does not inherit
 *  compaction from the cluster, which would keep only the last dead letter of each key. */
export function deadLetterLimits(
  sourceBytes: number | null,
  defaultBytes?: string | null
): { name: string; value: string }[] {
  const policy = { name: 'cleanup.policy', value: 'delete' }
  if (sourceBytes === null || sourceBytes + ADDED_BYTES <= Number(defaultBytes ?? KAFKA_MAX_BYTES)) return [policy]
  return [policy, { name: 'max.message.bytes', value: String(Math.min(sourceBytes + ADDED_BYTES, 2 ** 31 - 1)) }]
}

/** The names for a group's dead-letter topic, the preferred one first. The name with a hash serves a group whose id is
 *  too long, or whose usual name is taken: the groups "a/b" and "a b" both prefer dlq.a_b. */
export function deadLetterTopicNames(prefix: string | undefined, groupId: string): [string, ...string[]] {
  const usual = (prefix ?? DEFAULT_PREFIX) + groupId.replace(/[^\w.-]/g, '_')
  const hash = createHash('sha256').update(groupId).digest('hex').slice(0, HASH_CHARACTERS)
  const unique = `${usual.slice(0, STEM_MAX)}-${hash}`
  return topicNameRefusal(usual) === null ? [usual, unique] : [unique]
}
