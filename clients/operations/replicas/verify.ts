// Compares the in-sync replicas of partitions, within one rate limit. A partition that fails does not stop the others.
import { ignoreFailure } from '../../../protocol/failure.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { RateLimit } from '../records/rate.ts'
import { ofTopic, settingsOf } from '../requests/configs.ts'
import { mayPass, type Remote } from '../requests/remote.ts'
import { offsetsAt, type PartitionInfo, partitionOf, type TopicInfo, topicsOf } from '../requests/topics.ts'
import { type DifferingReplica, ReplicaComparison } from './comparison.ts'
import { FETCH_BYTES, type ReplicaReading, ReplicaSide } from './replica-side.ts'

export interface VerifyOptions {
  /** For all replicas together; Infinity for no limit. */
  readonly bytesPerSecond: number
  readonly onProgress?: ((text: string) => void) | undefined
}

export interface PartitionNote extends TopicPartition {
  readonly text: string
}

export interface ReplicaVerification {
  /** The partitions of which at least two replicas were compared. */
  partitions: number
  singleReplicaPartitions: number
  records: number
  readonly differences: (TopicPartition & DifferingReplica)[]
  /** The partitions and replicas that could not be compared. */
  readonly unchecked: PartitionNote[]
  readonly notes: PartitionNote[]
}

interface Topic {
  readonly info: TopicInfo
  readonly settings: ReadonlyMap<string, string | null>
}

const PARTITIONS_AT_ONCE = 4
const FETCHES_PER_SECOND_MIN = 10
const SETTINGS = ['cleanup.policy', 'retention.ms', 'retention.bytes', 'remote.storage.enable']
const LOOKS_COMPACTED =
  'some replicas lack records that later ones of the same key replace, which is correct only if the topic was once compacted'

export async function verifyReplicas(
  remote: Remote,
  places: readonly TopicPartition[],
  { bytesPerSecond, onProgress }: VerifyOptions
): Promise<ReplicaVerification> {
  const verifier = new Verifier(remote, bytesPerSecond)
  let begun = 0
  await severalAtOnce(PARTITIONS_AT_ONCE, places, ({ topic, partition }) => {
    onProgress?.(`comparing partition ${++begun} of ${places.length}`)
    return verifier.verify({ topic, partition })
  })
  const { result } = verifier
  for (const list of [result.differences, result.unchecked, result.notes]) {
    list.sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition)
  }
  return result
}

class Verifier {
  readonly result: ReplicaVerification = {
    partitions: 0,
    singleReplicaPartitions: 0,
    records: 0,
    differences: [],
    unchecked: [],
    notes: []
  }
  readonly #remote: Remote
  readonly #reading: ReplicaReading
  readonly #topics = new Map<string, Promise<Topic>>()

  constructor(remote: Remote, bytesPerSecond: number) {
    this.#remote = remote
    const limit = new RateLimit({ perSecond: bytesPerSecond, unit: 'bytes' })
    const { signal } = new AbortController()
    this.#reading = {
      remote,
      fetchBytes: Math.min(FETCH_BYTES, Math.ceil(bytesPerSecond / FETCHES_PER_SECOND_MIN)),
      pace: bytes => limit.pass(bytes, signal)
    }
  }

  async verify(place: TopicPartition): Promise<void> {
    try {
      await this.#compare(place).catch(error => {
        if (!mayPass(error)) throw error
        // A replica may have moved, or left the in-sync set.
        this.#topics.delete(place.topic)
        return this.#compare(place)
      })
    } catch (error) {
      ignoreFailure(error)
      this.result.unchecked.push({ ...place, text: (error as Error).message })
    }
  }

  async #compare(place: TopicPartition): Promise<void> {
    const { result } = this
    const topic = await this.#topicNamed(place.topic)
    const partition = partitionOf(topic.info, place.partition)
    const { leader, replicas, isr } = partition
    if (replicas.length === 1) result.singleReplicaPartitions++
    else if (leader < 0) result.unchecked.push({ ...place, text: 'the partition has no leader' })
    else {
      if (isr.length > 1) await this.#compareInSync(place, partition, topic)
      for (const broker of replicas.filter(id => !isr.includes(id))) {
        result.unchecked.push({ ...place, text: `broker ${broker} is out of sync` })
      }
    }
  }

  async #compareInSync(place: TopicPartition, { leader, isr }: PartitionInfo, topic: Topic): Promise<void> {
    const { result } = this
    const isTiered = topic.settings.get('remote.storage.enable') === 'true'
    const brokers = [leader, ...isr.filter(id => id !== leader)]
    const comparison = new ReplicaComparison({
      compacts: hasPolicy(topic, 'compact'),
      hasExpired: offset => this.#hasExpired(place, topic, offset)
    })
    const differing = await comparison.run(brokers.map(id => new ReplicaSide(this.#reading, place, id, isTiered)))
    result.partitions++
    result.records += comparison.records
    for (const replica of differing) result.differences.push({ ...place, ...replica })
    if (comparison.looksCompacted) result.notes.push({ ...place, text: LOOKS_COMPACTED })
  }

  async #hasExpired(place: TopicPartition, topic: Topic, offset: Offset): Promise<boolean> {
    const deletes = hasPolicy(topic, 'delete')
    // Each replica deletes whole segments, which end at other offsets.
    if (deletes && Number(topic.settings.get('retention.bytes')) >= 0) return true
    const retentionMs = deletes ? Number(topic.settings.get('retention.ms')) : -1
    const timestamp = retentionMs >= 0 ? Math.max(0, Date.now() - retentionMs) : 0
    const [firstKept] = await offsetsAt(this.#remote, [{ ...place, timestamp }])
    return firstKept === undefined || firstKept.offset < 0 || firstKept.offset >= offset
  }

  #topicNamed(name: string): Promise<Topic> {
    const topic = this.#topics.get(name) ?? this.#describe(name)
    this.#topics.set(name, topic)
    return topic
  }

  async #describe(name: string): Promise<Topic> {
    const [info] = await topicsOf(this.#remote, [name])
    const [settings = []] = await settingsOf(this.#remote, [ofTopic(name)], SETTINGS)
    return { info: info!, settings: new Map(settings.map(setting => [setting.name, setting.value])) }
  }
}

function hasPolicy({ settings }: Topic, policy: string): boolean {
  return settings.get('cleanup.policy')?.includes(policy) ?? false
}
