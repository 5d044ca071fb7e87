// Counts the partitions in each state. All partitions are examined whenever /metrics is read, because no counters are
// kept. The states are defined as in Kafka (Partition.scala, isUnderReplicated, isUnderMinIsr, isAtMinIsr).
import { minIsrOf } from '../../replication/metadata/min-isr.ts'
import { NO_LEADER, type Topic } from '../../replication/metadata/partition.ts'
import type { Services } from '../handlers/base/services.ts'
import type { Partition } from '../partitions/partition/partition.ts'

export type Figured = Pick<Services, 'nodeId' | 'metadata'> & {
  readonly partitions: Pick<Services['partitions'], 'get' | 'isOffline'>
  readonly catalog: Pick<Services['catalog'], 'offlineCount' | 'online'>
  readonly controller: Pick<Services['controller'], 'isActive' | 'uncleanElections'>
}

/** A partition with a replica on this broker. */
export interface Replica {
  /** The bytes between the name of a metric and its value: `{topic="a",partition="0"} `. */
  readonly labels: Uint8Array
  readonly registered: Topic['partitions'][number]
  /** Undefined if the partition was never used. Its log is then empty. */
  readonly open: Partition | undefined
  readonly isLed: boolean
  readonly isUnderReplicated: boolean
  readonly isUnderMinIsr: boolean
  readonly isAtMinIsr: boolean
}

/** Number of partitions that are examined in one step. */
const AT_ONCE = 128

/** Sums for one topic. Only the partitions that this broker leads are included. */
export interface LedTopic {
  readonly name: string
  replicas: number
  underMinIsr: number
  atMinIsr: number
}

export class Replicas {
  readonly all: Replica[] = []
  readonly led: Replica[] = []
  readonly ledTopics: LedTopic[] = []
  topics = 0
  /** Number of partitions in the whole cluster. */
  partitions = 0
  underReplicated = 0
  underMinIsr = 0
  atMinIsr = 0
  offline = 0
  leaderless = 0
  readonly #broker: Figured

  constructor(broker: Figured) {
    this.#broker = broker
  }

  /** Examines all partitions. Each step takes a fraction of a millisecond, and the caller can pause between two
   *  steps. */
  *read(): Generator<void> {
    const { metadata } = this.#broker
    let count = 0
    for (const topic of metadata.image.topicsById.values()) {
      this.topics++
      for (let index = 0; index < topic.partitions.length; index++) {
        this.#look(topic, index)
        if (++count % AT_ONCE === 0) yield
      }
    }
  }

  #look(topic: Topic, index: number): void {
    const { nodeId, partitions, metadata } = this.#broker
    const registered = topic.partitions[index] as Topic['partitions'][number]
    const { leader, isr, replicas, addingReplicas } = registered
    this.partitions++
    if (leader === NO_LEADER) this.leaderless++
    if (!replicas.includes(nodeId)) return
    const open = partitions.get(topic.topicId, index)
    if (partitions.isOffline(topic, index, open)) this.offline++
    const isLed = leader === nodeId
    // Replicas that are being added need not be in sync yet.
    const meant = addingReplicas.length === 0 ? replicas.length : replicas.length - addingReplicas.length
    const setting = open?.log.config.minInsyncReplicas ?? 1
    const minIsr = Math.min(
      minIsrOf(metadata.image, metadata.topicConfigs(topic.name), registered, setting),
      replicas.length
    )
    const replica: Replica = {
      labels: labelsOf(topic, index),
      registered,
      open,
      isLed,
      isUnderReplicated: isLed && isr.length < meant,
      isUnderMinIsr: open?.hasTooFewReplicas === true,
      isAtMinIsr: isLed && isr.length === minIsr
    }
    this.all.push(replica)
    if (replica.isUnderMinIsr) this.underMinIsr++
    if (!isLed) return
    this.led.push(replica)
    if (replica.isUnderReplicated) this.underReplicated++
    if (replica.isAtMinIsr) this.atMinIsr++
    let sums = this.ledTopics.at(-1)
    if (sums === undefined || sums.name !== topic.name) {
      sums = { name: topic.name, replicas: 0, underMinIsr: 0, atMinIsr: 0 }
      this.ledTopics.push(sums)
    }
    sums.replicas += replicas.length
    sums.underMinIsr += Number(replica.isUnderMinIsr)
    sums.atMinIsr += Number(replica.isAtMinIsr)
  }
}

const labelsByTopic = new WeakMap<Topic, Uint8Array[]>()

/**
 * Returns the same object for a partition on every scrape. partitions.ts compares these objects by identity to
 * recognise unchanged lines.
 */
function labelsOf(topic: Topic, index: number): Uint8Array {
  const all = labelsByTopic.get(topic) ?? []
  if (all.length === 0) labelsByTopic.set(topic, all)
  all[index] ??= Buffer.from(`{topic="${topic.name}",partition="${index}"} `, 'latin1')
  return all[index]
}
