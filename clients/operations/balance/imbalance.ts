// Measures how unevenly a cluster is used. Each broker gets a cost for its bytes, its load, its replica count, its
// leader count, and its leader count in each topic. A cost is 0 near the cluster's average, and grows with the square
// of the distance from the average.

import { groupedBy } from '../../../protocol/grouped.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { PartitionFacts } from './layout.ts'

/** A broker has no cost while its bytes and load are within this fraction of the average. */
const TOLERANCE = 0.05
/** Lower bounds for the averages, so that a nearly empty or idle cluster is not rebalanced for small differences in
 *  bytes or load. */
const BYTES_MIN = 16 * 1024 * 1024
const LOAD_MIN = 256 * 1024
/** The weight of each quantity. The replica count and the leader count have the weight 1. */
const WEIGHTS = { load: 8, bytes: 4, topicLeaders: 0.5 }
/** For each quantity, the cost of moving as much as an average broker has. A smaller move costs proportionally less. A
 *  move must gain more than it costs, so measurement noise causes no moves. */
const CHANGE_COSTS = { count: 0.01, bytes: 0.05, load: 0.1 }

/** The amounts of one quantity on all brokers. */
class Quantity {
  readonly #amounts = new Map<BrokerId, number>()
  readonly #low: number
  readonly #high: number
  readonly #weight: number

  constructor(low: number, high: number, weight: number) {
    this.#low = low
    this.#high = high
    this.#weight = weight
  }

  add(id: BrokerId, amount: number): void {
    this.#amounts.set(id, (this.#amounts.get(id) ?? 0) + amount)
  }

  costOfAdding(id: BrokerId, amount: number): number {
    if (amount === 0) return 0
    const present = this.#amounts.get(id) ?? 0
    return this.#cost(present + amount) - this.#cost(present)
  }

  #cost(amount: number): number {
    const distance = Math.max(0, this.#low - amount, amount - this.#high)
    return this.#weight * distance * distance
  }
}

function counted(average: number, scale: number, weight: number): Quantity {
  return new Quantity(Math.floor(average), Math.ceil(average), weight / Math.max(1, average) / scale)
}

function measured(average: number, scale: number, weight: number): Quantity {
  return new Quantity(average - TOLERANCE * scale, average + TOLERANCE * scale, weight / scale ** 2)
}

type Amounts = Record<'replicas' | 'leaders' | 'bytes' | 'load', number>

/** What a replica on one broker would add to the cost of the cluster. */
export interface ReplicaCosts {
  readonly asLeader: number
  readonly asFollower: number
}

export class Imbalance {
  readonly #scale: Amounts
  readonly #bytes: Quantity
  readonly #load: Quantity
  readonly #replicas: Quantity
  readonly #leaders: Quantity
  readonly #topicLeaders = new Map<string, Quantity>()

  /** Computes the averages for `brokerCount` brokers, assuming that each partition has `factorOf(partition)`
   *  replicas. */
  constructor(partitions: readonly PartitionFacts[], brokerCount: number, factorOf: (each: PartitionFacts) => number) {
    const average = (amountOf: (each: PartitionFacts) => number): number =>
      partitions.reduce((sum, each) => sum + amountOf(each), 0) / brokerCount
    const all: Amounts = {
      replicas: average(factorOf),
      leaders: average(() => 1),
      bytes: average(each => each.bytes * factorOf(each)),
      load: average(each => each.load + each.bytesIn * (factorOf(each) - 1))
    }
    const scale = {
      replicas: Math.max(1, all.replicas),
      leaders: Math.max(1, all.leaders),
      bytes: Math.max(BYTES_MIN, all.bytes),
      load: Math.max(LOAD_MIN, all.load)
    }
    this.#scale = scale
    this.#bytes = measured(all.bytes, scale.bytes, WEIGHTS.bytes)
    this.#load = measured(all.load, scale.load, WEIGHTS.load)
    this.#replicas = counted(all.replicas, scale.replicas, 1)
    this.#leaders = counted(all.leaders, scale.leaders, 1)
    for (const [topic, list] of groupedBy(partitions, each => each.topic)) {
      this.#topicLeaders.set(topic, counted(list.length / brokerCount, scale.leaders, WEIGHTS.topicLeaders))
    }
  }

  /** Adds the partition to the counts of these brokers. With a sign of -1, subtracts the partition instead. */
  count({ topic, bytes, load, bytesIn }: PartitionFacts, brokers: readonly BrokerId[], sign: 1 | -1): void {
    for (const [index, id] of brokers.entries()) {
      this.#bytes.add(id, sign * bytes)
      this.#load.add(id, sign * (index === 0 ? load : bytesIn))
      this.#replicas.add(id, sign)
      if (index > 0) continue
      this.#leaders.add(id, sign)
      this.#topicLeaders.get(topic)?.add(id, sign)
    }
  }

  /** Returns the cost of placing a replica of the partition on this broker, including the cost of moving it there. The
   *  caller must first remove the partition from the counts with `count`. */
  costsOn(id: BrokerId, { topic, bytes, load, bytesIn, replicas: present }: PartitionFacts): ReplicaCosts {
    const scale = this.#scale
    let ofReplica = this.#bytes.costOfAdding(id, bytes) + this.#replicas.costOfAdding(id, 1)
    let ofLeader = this.#load.costOfAdding(id, load) + this.#leaders.costOfAdding(id, 1)
    ofLeader += this.#topicLeaders.get(topic)?.costOfAdding(id, 1) ?? 0
    const ofChange = CHANGE_COSTS.count / scale.leaders + (CHANGE_COSTS.load * load) / scale.load
    if (!present.includes(id)) ofReplica += ofChange + (CHANGE_COSTS.bytes * bytes) / scale.bytes
    if (present[0] !== id) ofLeader += ofChange
    return { asLeader: ofReplica + ofLeader, asFollower: ofReplica + this.#load.costOfAdding(id, bytesIn) }
  }
}
