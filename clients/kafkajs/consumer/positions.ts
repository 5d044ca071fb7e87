// Where a member begins to read a partition. Without a commit, kafkajs asks for the end again after every rebalance, and so
// skips what was written in between. Here the first position is committed before anything is read.
import type { Logger } from 'kafkajs'
import { groupedBy } from '../../../protocol/grouped.ts'
import { byTopic, flatten, keyOf, type Place } from '../by-topic.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Coordinator } from '../cluster/coordinator.ts'
import type { Member, Offsets } from '../internals.ts'
import { ignore, isRetriable } from '../waiting.ts'

type Position = Place & { offset: string }

/** As a timestamp in ListOffsets. kafkajs also commits them as offsets, to reset a partition. */
const END = -1
const BEGINNING = -2

export class Positions {
  /** The subscribed topics, each with its `fromBeginning`. */
  readonly topics = new Map<string, boolean>()
  member: Member
  readonly #cluster: Cluster
  readonly #coordinator: Coordinator
  readonly #logger: Logger
  /** How many partitions each topic had when the group began. All records of a later partition are new to the group. */
  readonly #original = new Map<string, number>()
  /** First positions that are not committed yet. */
  readonly #starts = new Map<string, string>()
  readonly #resets = new Map<string, string>()
  readonly #soughtEnd = new Set<string>()
  readonly #commits = new Set<Promise<unknown>>()
  #reading: Promise<unknown> = Promise.resolve()

  constructor(cluster: Cluster, coordinator: Coordinator, groupId: string, logger: Logger) {
    this.#cluster = cluster
    this.#coordinator = coordinator
    this.#logger = logger
    this.member = { groupId, memberId: '', groupGenerationId: -1 }
  }

  /** Finds added partitions. Runs before a join, because afterwards the other members commit their first positions. */
  async survey(): Promise<void> {
    const places: Place[] = []
    for (const [topic, fromBeginning] of this.topics) {
      const partitions = this.#cluster.partitionsOf(topic)
      if (partitions.length === 0) this.#original.set(topic, 0)
      if (fromBeginning || this.#original.has(topic)) continue
      for (const { partitionId } of partitions) places.push({ topic, partition: partitionId })
    }
    for (const { topic, partitions } of byTopic(await this.#committed(places))) {
      const committed = partitions.filter(each => Number(each.offset) >= 0)
      const areTheFirst = committed.length > 0 && committed.every(each => each.partition < committed.length)
      this.#original.set(topic, areTheFirst ? committed.length : partitions.length)
      if (areTheFirst && committed.length < partitions.length) {
        const { groupId } = this.member
        const message = `The partitions from ${committed.length} on have no commit, and count as added: they are read from their beginning`
        this.#logger.warn(message, { groupId, topic })
      }
    }
  }

  /** Leaves out a partition whose leader cannot be asked. kafkajs then reads the others, and asks again. Reads and
   *  commits take turns, so that a first position cannot replace a seek. */
  read(places: Place[]): Promise<Position[]> {
    const positions = Promise.allSettled([this.#reading, ...this.#commits]).then(() => this.#read(places))
    this.#reading = positions.catch(ignore)
    return positions
  }

  async #read(places: Place[]): Promise<Position[]> {
    const committed = await this.#committed(places.filter(each => (this.#cluster.leaderOf(each) ?? -1) >= 0))
    const open = committed.filter(each => Number(each.offset) < 0)
    const unknown = open.filter(each => !this.#starts.has(keyOf(each)))
    const found = await this.#list(unknown, each => this.#sideOf(each), this.#cluster.isolationLevel)
    for (const each of found) this.#starts.set(keyOf(each), each.offset)
    const starts = open.flatMap(({ topic, partition }) => {
      const offset = this.#starts.get(keyOf({ topic, partition }))
      return offset === undefined ? [] : [{ topic, partition, offset }]
    })
    // With `fromBeginning`, the next owner skips nothing without a commit.
    const topics = byTopic(starts.filter(each => !this.topics.get(each.topic)))
    if (topics.length > 0) await this.#coordinator.ask(broker => broker.offsetCommit({ ...this.member, topics }))
    for (const each of committed) this.#starts.delete(keyOf(each))
    return [...committed.filter(each => Number(each.offset) >= 0), ...starts]
  }

  #sideOf(position: Position): number {
    const { topic, partition, offset } = position
    if (this.topics.get(topic) || Number(offset) === BEGINNING) return BEGINNING
    const isAdded = partition >= (this.#original.get(topic) ?? Number.POSITIVE_INFINITY)
    return isAdded && !this.#soughtEnd.has(keyOf(position)) ? BEGINNING : END
  }

  commit(request: Member & { topics: Offsets }): Promise<unknown> {
    const positions = flatten(request.topics).map(each => {
      if (Number(each.offset) >= 0) return each
      const offset = this.#resets.get(keyOf(each)) ?? each.offset
      this.#resets.delete(keyOf(each))
      if (Number(offset) === END) this.#soughtEnd.add(keyOf(each))
      return { ...each, offset }
    })
    const done = this.#reading.then(() =>
      this.#coordinator.ask(broker => broker.offsetCommit({ ...request, topics: byTopic(positions) }))
    )
    this.#commits.add(done)
    return done.finally(() => this.#commits.delete(done))
  }

  /** Chooses and reports the position that kafkajs's reset will commit. Returns false unless the leader confirms that the
   *  offset is out of range: a replica that lags says the same of a valid one. */
  async prepareReset(position: Position): Promise<boolean> {
    await this.#cluster.refresh()
    const [[first], [end]] = await Promise.all([
      this.#list([position], () => BEGINNING, 0),
      this.#list([position], () => END, 0)
    ])
    if (first === undefined || end === undefined) return false
    const { topic, partition, offset } = position
    const isDeleted = BigInt(offset) < BigInt(first.offset)
    if (!isDeleted && BigInt(offset) <= BigInt(end.offset)) return false
    const resetTo = isDeleted || this.topics.get(topic) ? first.offset : end.offset
    const skipped = Number(BigInt(resetTo) - BigInt(isDeleted ? offset : first.offset))
    const cause = isDeleted
      ? 'Records were deleted before the group read them'
      : 'The position is beyond the end of the partition'
    const { groupId } = this.member
    this.#logger.error(`${cause}: the reset skips ${skipped} offsets`, {
      groupId,
      topic,
      partition,
      offset,
      resetTo,
      skipped
    })
    this.#resets.set(keyOf(position), resetTo)
    return true
  }

  async #committed(places: Place[]): Promise<Position[]> {
    if (places.length === 0) return []
    const request = { groupId: this.member.groupId, topics: byTopic(places) }
    return flatten((await this.#coordinator.ask(broker => broker.offsetFetch(request))).responses)
  }

  async #list(
    places: Position[],
    sideOf: (place: Position) => number,
    isolationLevel: number | undefined
  ): Promise<Position[]> {
    const ask = async ([nodeId, led]: [number, Position[]]): Promise<Position[]> => {
      const topics = byTopic(led.map(each => ({ ...each, timestamp: sideOf(each) })))
      try {
        const leader = await this.#cluster.findBroker({ nodeId })
        return flatten((await leader.listOffsets({ isolationLevel, topics })).responses)
      } catch (error) {
        if (!isRetriable(error)) throw error
        await this.#cluster.refresh().catch(ignore)
        return []
      }
    }
    return (
      await Promise.all(
        Array.from(
          groupedBy(places, each => this.#cluster.leaderOf(each) ?? -1),
          ask
        )
      )
    ).flat()
  }
}
