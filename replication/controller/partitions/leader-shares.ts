// Chooses the preferred leaders of partitions that have grown to three replicas, by the order of placement.ts: the
// fewest leaderships in the topic, then in the cluster. Coordinators follow, because they lead the internal topics.
import { DEFAULT_REPLICAS } from '../../../protocol/constants.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { settledReplicasOf } from '../../metadata/min-isr.ts'
import type { Partition, Topic } from '../../metadata/partition.ts'
import { isRunning, type Rules } from '../decision.ts'
import { placeableBrokers } from './placement.ts'

type Counts = Map<BrokerId, number>

/** Partitions that have yet to grow do not count. Otherwise the first broker would give away all of the early ones. */
export class LeaderShares {
  readonly #rules: Rules
  readonly #usable: ReadonlySet<BrokerId>
  readonly #inCluster: Counts = new Map()
  readonly #inTopics = new Map<Topic, Counts>()

  constructor(image: MetadataImage, rules: Rules) {
    this.#rules = rules
    const placeable = placeableBrokers(image).map(each => each.brokerId)
    this.#usable = new Set(placeable.filter(id => isRunning(image, id, rules) && !rules.isDegraded(id)))
    for (const topic of image.topicsById.values()) countLeaders(topic, this.#inCluster)
  }

  /** The replicas of the partition, with the chosen leader first. It is in sync. */
  withNextLeader(topic: Topic, partition: Partition): readonly BrokerId[] {
    const { replicas, isr } = partition
    const inTopic = this.#inTopics.getOrInsertComputed(topic, () => countLeaders(topic, new Map()))
    const difference = (counts: Counts, a: BrokerId, b: BrokerId): number => (counts.get(a) ?? 0) - (counts.get(b) ?? 0)
    const [leader] = replicas
      .filter(id => isr.includes(id) && this.#usable.has(id) && this.#rules.hasRoom(id, partition))
      .sort((a, b) => difference(inTopic, a, b) || difference(this.#inCluster, a, b))
    if (leader === undefined) return replicas
    addLeader(inTopic, leader)
    addLeader(this.#inCluster, leader)
    // A rotation, so that the second replicas, which take over after a failure, are spread too.
    const at = replicas.indexOf(leader)
    return [...replicas.slice(at), ...replicas.slice(0, at)]
  }
}

function countLeaders({ partitions }: Topic, counts: Counts): Counts {
  for (const partition of partitions) {
    if (settledReplicasOf(partition) >= DEFAULT_REPLICAS) addLeader(counts, partition.replicas[0]!)
  }
  return counts
}

function addLeader(counts: Counts, id: BrokerId): void {
  counts.set(id, (counts.get(id) ?? 0) + 1)
}
