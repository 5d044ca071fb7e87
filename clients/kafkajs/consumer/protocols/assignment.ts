// How the leader of a classic group divides the partitions. A member gets only topics to which it subscribes.
import assert from 'node:assert'

export interface Subscriber {
  readonly topics: ReadonlySet<string>
  /** What the member had in its previous generation, by topic. */
  readonly previous: ReadonlyMap<string, readonly number[]>
}

type Sizes = ReadonlyMap<string, number>
/** For each topic, the owner of each partition. */
export type Owners = Map<string, Subscriber[]>

/** Each subscriber of a topic gets `base` partitions, and those in `extras` one more. */
interface Shares {
  readonly topic: string
  readonly size: number
  readonly subscribers: Subscriber[]
  readonly base: number
  readonly extras: Set<Subscriber>
}

function sharesOf(members: readonly Subscriber[], sizes: Sizes): Shares[] {
  return [...sizes].flatMap(([topic, size]) => {
    const subscribers = members.filter(each => each.topics.has(topic))
    if (subscribers.length === 0) return []
    return { topic, size, subscribers, base: Math.floor(size / subscribers.length), extras: new Set<Subscriber>() }
  })
}

/** Kafka's RangeAssignor. Its users rely on one member getting the same partition of equally large topics. */
export function assignRanges(members: readonly Subscriber[], sizes: Sizes): Owners {
  const ownersOf = ({ size, subscribers, base }: Shares): Subscriber[] =>
    subscribers.flatMap((each, index) => Array(base + Number(index < size % subscribers.length)).fill(each))
  return new Map(sharesOf(members, sizes).map(each => [each.topic, ownersOf(each)]))
}

/** Spreads each topic evenly, because topics differ in their load, and leaves partitions where they are if that allows
 *  it. When a fourth member joins three with 4 of 12 partitions each, each of those gives up its last one. */
export function assignSticky(members: readonly Subscriber[], sizes: Sizes): Owners {
  const all = sharesOf(members, sizes)
  chooseExtras(members, all)
  return new Map(all.map(each => [each.topic, stickyOwnersOf(each)]))
}

function chooseExtras(members: readonly Subscriber[], all: readonly Shares[]): void {
  const loads = new Map(members.map(each => [each, 0]))
  const loadOf = (member: Subscriber): number => loads.get(member)!
  const setExtra = ({ extras }: Shares, member: Subscriber, hasExtra: boolean): void => {
    extras[hasExtra ? 'add' : 'delete'](member)
    loads.set(member, loadOf(member) + (hasExtra ? 1 : -1))
  }
  const lightestOf = ({ subscribers, extras }: Shares): Subscriber =>
    subscribers.filter(each => !extras.has(each)).reduce((one, other) => (loadOf(other) < loadOf(one) ? other : one))
  const isShort = ({ size, subscribers, extras }: Shares): boolean => extras.size < size % subscribers.length
  for (const shares of all) {
    for (const each of shares.subscribers) {
      loads.set(each, loadOf(each) + shares.base)
      if (isShort(shares) && (each.previous.get(shares.topic)?.length ?? 0) > shares.base) setExtra(shares, each, true)
    }
  }
  for (const shares of all) while (isShort(shares)) setExtra(shares, lightestOf(shares), true)
  // Each move lowers the sum of the squared loads, so this ends.
  const relieve = (member: Subscriber): boolean => {
    const shares = all.find(each => each.extras.has(member) && loadOf(lightestOf(each)) + 1 < loadOf(member))
    if (shares === undefined) return false
    setExtra(shares, lightestOf(shares), true)
    setExtra(shares, member, false)
    return true
  }
  for (let hasMoved = true; hasMoved; ) {
    hasMoved = members.toSorted((one, other) => loadOf(other) - loadOf(one)).some(relieve)
  }
}

function stickyOwnersOf({ topic, size, subscribers, base, extras }: Shares): Subscriber[] {
  const owners: (Subscriber | undefined)[] = Array(size).fill(undefined)
  const room = subscribers.map(each => base + Number(extras.has(each)))
  const give = (partition: number, index: number): void => {
    if (room[index] === 0 || !(partition in owners) || owners[partition] !== undefined) return
    owners[partition] = subscribers[index]
    room[index]!--
  }
  for (const [index, { previous }] of subscribers.entries()) {
    for (const partition of previous.get(topic) ?? []) give(partition, index)
  }
  for (let partition = 0, turn = 0; partition < size; partition++) {
    while (owners[partition] === undefined) give(partition, turn++ % subscribers.length)
  }
  assert(room.every(each => each === 0))
  return owners as Subscriber[]
}
