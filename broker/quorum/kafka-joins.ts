// Keeps a new node of Apache Kafka away from the metadata while the cluster uses what only moldau has. Kafka would leave
// those records out of its snapshots, and pass such a snapshot on if it became the leader. A voter cannot be stopped by
// refusing its registration, so it gets no records and no votes.

import { ErrorCode } from '../../protocol/errors.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { kafkaJoinRefusal } from '../../replication/metadata/own-features.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'

export interface KafkaJoinsOptions {
  readonly metadata: Pick<MetadataCache, 'image'>
  /** Before that, the image may show a feature that has been turned off long ago. */
  readonly isCaughtUp: () => boolean
  readonly clock: Clock
  readonly logger: Logger
}

/** With this error Kafka's process ends. After any other it would go on, and start one election after the other. */
export const REFUSED_JOIN = { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED } as const

/** The client id of Kafka's requests in the quorum (KafkaRaftManager). */
const KAFKA_CLIENT_ID = /^raft-client-(\d+)$/
const LOG_EVERY_MS = 30_000

export class KafkaJoins {
  readonly #o: KafkaJoinsOptions
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(o: KafkaJoinsOptions) {
    this.#o = o
  }

  isRefused(clientId: string | null): boolean {
    const { metadata, isCaughtUp, clock, logger } = this.#o
    const id = KAFKA_CLIENT_ID.exec(clientId ?? '')?.[1]
    const why = id !== undefined && isCaughtUp() ? kafkaJoinRefusal(metadata.image, Number(id)) : null
    if (why === null) return false
    if (clock.monotonicMs() - this.#loggedMs >= LOG_EVERY_MS) {
      this.#loggedMs = clock.monotonicMs()
      logger.warn({ nodeId: Number(id), why }, 'kafka-node-refused')
    }
    return true
  }
}
