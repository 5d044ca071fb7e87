// How the leader of a classic group divides the partitions. A member gets only topics to which it subscribes.
import assert from 'node:assert'

export interface Subscriber {
  readonly topics: ReadonlySet<string>
}

type Sizes = ReadonlyMap<string, number>
/** For each topic, the owner of each partition. */
export type Owners = Map<string, Subscriber[]>

/** `ownersOf` is called for each topic that has subscribers, in the order of `sizes`. */
function assign(
  members: readonly Subscriber[],
  sizes: Sizes,
  ownersOf: (subscribers: Subscriber[], size: number) => Subscriber[]
): Owners {
  const owners: Owners = new Map()
  for (const [topic, size] of sizes) {
    const subscribers = members.filter(each => each.topics.has(topic))
    if (subscribers.length === 0) continue
    owners.set(topic, ownersOf(subscribers, size))
    assert(owners.get(topic)!.length === size)
  }
  return owners
}

/** Kafka's RangeAssignor. Its users rely on one member getting the same partition of equally large topics. */
export function assignRanges(members: readonly Subscriber[], sizes: Sizes): Owners {
  return assign(members, sizes, (subscribers, size) =>
    subscribers.flatMap((each, index) => Array(Math.ceil((size - index) / subscribers.length)).fill(each))
  )
}

/** Each partition goes to the next member that subscribes to its topic. With equal subscriptions, this is the assignment
 *  of kafkajs, which keeps the same partitions of two topics together if the members divide them evenly. */
export function assignRoundRobin(members: readonly Subscriber[], sizes: Sizes): Owners {
  let last = -1
  return assign(members, sizes, (subscribers, size) => {
    const first = subscribers.filter(each => members.indexOf(each) <= last).length
    const owners = Array.from(
      { length: size },
      (_, partition) => subscribers[(first + partition) % subscribers.length]!
    )
    if (size > 0) last = members.indexOf(owners.at(-1)!)
    return owners
  })
}
