// Chooses the brokers for the replicas of new partitions. The replicas of a partition are on different machines and in
// different racks, as far as there are enough of them. Each topic is spread evenly over the brokers. Among equally good
// brokers, the one with the fewest leaderships and the least load becomes the leader, and those with the fewest
// replicas become followers.

import { ResourceType } from '../../../protocol/constants.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { Broker, MetadataImage } from '../../metadata/image.ts'
import { type Chance, isCordoned } from '../decision.ts'

export interface UsableBroker {
  readonly brokerId: BrokerId
  readonly rack: string | null
  /** The machine on which the broker runs. If null, the broker counts as the only one on its machine. */
  readonly machine: string | null
  /** A fenced broker gets a replica only if the partition then covers more machines or racks than it would with a live
   *  broker. */
  readonly fenced: boolean
  /** The broker's recent client traffic, in bytes per second. */
  readonly load: number
}

type Placed = Iterable<{ readonly replicas: readonly BrokerId[] }>

/** A machine or a rack. */
interface Domain {
  /** How many replicas of the partition being placed are on this machine or rack. */
  replicas: number
  /** How many leaders of the topic being placed are on this machine or rack. */
  leaders: number
}

interface Candidate {
  readonly broker: UsableBroker
  readonly machine: Domain
  readonly rack: Domain
  /** The sum of two numbers: how many partitions the broker leads in all topics, and the broker's traffic divided by
   *  the average traffic of a partition. */
  burden: number
  replicas: number
  topicLeaders: number
  topicReplicas: number
}

/** A lower bound for the average traffic of a partition, in bytes per second. With this bound, the low traffic of a
 *  nearly idle cluster does not affect placement. */
const LEADERSHIP_LOAD_MIN = 16 * 1024

/** Places the topics of one request. Each placement takes the earlier ones into account. */
export class Placement {
  readonly #candidates = new Map<BrokerId, Candidate>()
  readonly #random: Chance

  /** `topics` are the existing topics of the cluster. */
  constructor(brokers: readonly UsableBroker[], topics: Iterable<{ readonly partitions: Placed }>, random: Chance) {
    this.#random = random
    const machines = new Map<unknown, Domain>()
    const racks = new Map<unknown, Domain>()
    for (const broker of brokers) {
      const domains = { machine: domainOf(machines, machineOf(broker)), rack: domainOf(racks, broker.rack) }
      this.#candidates.set(broker.brokerId, {
        broker,
        ...domains,
        burden: 0,
        replicas: 0,
        topicLeaders: 0,
        topicReplicas: 0
      })
    }
    for (const { partitions } of topics) this.#count(partitions, 'burden', 'replicas')
    const all = [...this.#candidates.values()]
    const leaderships = all.reduce((sum, each) => sum + each.burden, 0)
    const load = brokers.reduce((sum, each) => sum + each.load, 0)
    const unit = Math.max(LEADERSHIP_LOAD_MIN, load / Math.max(1, leaderships))
    for (const each of all) each.burden += Math.round(each.broker.load / unit)
  }

  /** Returns the replicas of each new partition, preferred leader first, or the reason why that is not possible.
   *  `present` are the partitions that the topic has already. */
  place(partitionCount: number, replicationFactor: number, present: Placed = []): BrokerId[][] | string {
    const all = [...this.#candidates.values()]
    const live = all.filter(each => !each.broker.fenced)
    if (replicationFactor <= 0) return `Invalid replication factor ${replicationFactor}: it must be positive.`
    if (live.length === 0) return 'All brokers are currently fenced, or have all their log directories cordoned.'
    if (replicationFactor > all.length) {
      return `The target replication factor of ${replicationFactor} cannot be reached because only ${all.length} broker(s) are registered.`
    }
    for (const each of all) {
      each.topicLeaders = 0
      each.topicReplicas = 0
      each.machine.leaders = 0
      each.rack.leaders = 0
    }
    this.#count(present, 'topicLeaders', 'topicReplicas')
    // All leaders are chosen first, so that the choice of followers can then balance the number of replicas per broker.
    const leaders = Array.from({ length: partitionCount }, () => this.#chooseLeader(live))
    return ledInTurn(leaders.map(leader => this.#withFollowers(leader, all, replicationFactor)))
  }

  #count(partitions: Placed, leaders: 'burden' | 'topicLeaders', all: 'replicas' | 'topicReplicas'): void {
    for (const { replicas } of partitions) {
      for (const id of replicas) {
        const candidate = this.#candidates.get(id)
        if (candidate === undefined) continue
        candidate[all]++
        if (id === replicas[0]) candidate[leaders]++
      }
    }
  }

  #chooseLeader(live: readonly Candidate[]): Candidate {
    const leader = this.#take(live, compareLeaders)
    leader.burden++
    leader.topicLeaders++
    leader.machine.leaders++
    leader.rack.leaders++
    return leader
  }

  #withFollowers(leader: Candidate, all: readonly Candidate[], replicationFactor: number): BrokerId[] {
    const chosen = [leader]
    for (let last = leader; chosen.length < replicationFactor;) {
      last.machine.replicas++
      last.rack.replicas++
      const others = all.filter(each => !chosen.includes(each))
      last = this.#take(others, compareFollowers)
      // Insert the follower at a random position, so that a failed broker's leaderships spread over many brokers.
      chosen.splice(1 + this.#random.below(chosen.length), 0, last)
    }
    for (const { machine, rack } of chosen) {
      machine.replicas = 0
      rack.replicas = 0
    }
    return chosen.map(each => each.broker.brokerId)
  }

  /** Picks the best candidate, at random if there is a tie, and counts one more replica for the chosen candidate. */
  #take(candidates: readonly Candidate[], compare: (a: Candidate, b: Candidate) => number): Candidate {
    const first = candidates.reduce((a, b) => (compare(b, a) < 0 ? b : a))
    const best = candidates.filter(each => compare(each, first) === 0)
    const taken = best.length === 1 ? first : best[this.#random.below(best.length)]!
    taken.replicas++
    taken.topicReplicas++
    return taken
  }
}

/** Orders the partitions so that their leaders take turns, as in Kafka. A round-robin assignor then gives each member
 *  partitions on all brokers, without which kafkajs needs up to 5 s to follow a change. */
function ledInTurn(partitions: readonly BrokerId[][]): BrokerId[][] {
  return [...groupedBy(partitions, ([leader]) => String(leader)).values()]
    .flatMap(led => led.map((replicas, turn) => ({ replicas, turn })))
    .sort((a, b) => a.turn - b.turn)
    .map(each => each.replicas)
}

function compareLeaders(a: Candidate, b: Candidate): number {
  return (
    a.topicLeaders - b.topicLeaders ||
    a.burden - b.burden ||
    a.rack.leaders - b.rack.leaders ||
    a.machine.leaders - b.machine.leaders
  )
}

function compareFollowers(a: Candidate, b: Candidate): number {
  return (
    a.machine.replicas - b.machine.replicas ||
    a.rack.replicas - b.rack.replicas ||
    Number(a.broker.fenced) - Number(b.broker.fenced) ||
    a.topicReplicas - b.topicReplicas ||
    a.replicas - b.replicas
  )
}

function domainOf(domains: Map<unknown, Domain>, key: unknown): Domain {
  const domain = domains.get(key) ?? { replicas: 0, leaders: 0 }
  domains.set(key, domain)
  return domain
}

/** The brokers that may get new replicas, running or not. A broker in controlled shutdown is among them, just like a dead
 *  one, because both may come back. Kafka excludes it, which can make topic creation fail during a rolling restart. */
export function placeableBrokers(image: MetadataImage): Broker[] {
  // The registration shows cordoned directories only after the broker's next heartbeat. Without a look at the setting,
  // a broker that has just been drained could get new replicas.
  const isDrained = ({ brokerId }: Broker): boolean =>
    image.configs(ResourceType.BROKER, String(brokerId)).get('cordoned.log.dirs') === '*'
  return [...image.brokers.values()].filter(one => !isCordoned(one) && !isDrained(one))
}

/** The number of machines that may get new replicas. */
export function usableMachines(image: MetadataImage): number {
  return new Set(placeableBrokers(image).map(machineOf)).size
}

/** A key for the broker's machine: brokers on the same machine have the same key. */
export function machineOf({ machine, brokerId }: Pick<UsableBroker, 'machine' | 'brokerId'>): string | BrokerId {
  return machine ?? brokerId
}

/** The number of machines on which these brokers run. An unregistered broker counts as a separate machine. */
export function machineCount(registered: ReadonlyMap<BrokerId, Broker>, brokerIds: Iterable<BrokerId>): number {
  return new Set([...brokerIds].map(brokerId => machineOf(registered.get(brokerId) ?? { brokerId, machine: null })))
    .size
}

/** Validates a list of replicas from a request; returns the error, or null. A cordoned broker is accepted only if it is
 *  in `present`, the partition's current replicas. */
export function replicasRefusal(
  registered: ReadonlyMap<BrokerId, Broker>,
  replicas: readonly BrokerId[],
  present: readonly BrokerId[] = []
): string | null {
  const list = 'The manual partition assignment includes'
  if (replicas.length === 0) return `${list} an empty replica list.`
  for (const [index, broker] of replicas.entries()) {
    const found = registered.get(broker)
    if (!found) return `${list} broker ${broker}, but no such broker is registered.`
    if (isCordoned(found) && !present.includes(broker))
      return `${list} broker ${broker}, which accepts no new replicas because its directories are cordoned.`
    if (replicas.indexOf(broker) !== index) return `${list} the broker ${broker} more than once.`
  }
  return null
}
