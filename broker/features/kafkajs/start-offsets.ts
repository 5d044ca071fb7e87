// Keeps the position of a kafkajs group in partitions without a commit. kafkajs does not commit where it begins, and
// asks for the end again after each join, which skips the records in between. Only the leader of a partition sees
// whether a consumer begins at the end or at the start. So the coordinator asks the leaders what they have told its
// member, stores that (groups/start-offsets.ts), and gives it to the members that join later.
import { findListedOffsets, storeStartOffsets } from '../../../protocol/cluster/kafkajs-messages.ts'
import { EARLIEST, INFERRED_START, LATEST, READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { RequestOf, ResponseDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import type { StoredStart } from '../../groups/start-offsets.ts'
import type { Client } from './clients/client.ts'
import type { OtherBrokers } from './clients/other-brokers.ts'
import { keyOf, leaderOf, type Surroundings } from './clients/surroundings.ts'
import { offsetAtLeader } from './forwarding/offsets.ts'

type Listed = ResponseOf<typeof findListedOffsets>['offsets'][number]
type Noted = Listed & { readonly atMs: number }

/** The partitions for which a member got no offset, and when it first asked. */
interface Unknown {
  readonly groupId: string
  readonly sinceMs: number
  readonly partitions: Set<string>
}

/** The default session timeout of kafkajs. */
const KEPT_MS = 30_000
/** A member has asked for its offsets by then. If its first handler hangs, no request of it says so. */
const BEGUN_MS = 2000
const NOTED_MAX = 100_000
/** Added to the age of what is asked for, because the question takes time to arrive. */
const TRAVEL_MS = 750
/** A group without any commit that has left a record uncommitted for this long is taken to commit nothing. Going back to
 *  its start would repeat all that it has read. This is the default rebalance timeout of kafkajs. */
const UNCOMMITTED_MS = 60_000

export class StartOffsets {
  readonly #broker: Surroundings
  readonly #others: OtherBrokers
  readonly #listed = new Map<Client, Set<Noted>>()
  #notedCount = 0
  readonly #unknown = new WeakMap<Client, Unknown>()

  constructor(broker: Surroundings, others: OtherBrokers) {
    this.#broker = broker
    this.#others = others
  }

  noteListed(
    client: Client,
    request: RequestOf<typeof listOffsets>,
    response: ResponseDraft<typeof listOffsets>
  ): void {
    if (this.#notedCount >= NOTED_MAX) return
    const { clock } = this.#broker
    const atMs = clock.monotonicMs()
    // kafkajs asks the same for all partitions of a topic.
    const timestamps = new Map(request.topics.map(each => [each.name, each.partitions[0]?.timestamp]))
    const noted = (response.topics ?? []).flatMap(({ name: topic = '', partitions = [] }) => {
      const isLatest = timestamps.get(topic) === LATEST
      if (!isLatest && timestamps.get(topic) !== EARLIEST) return []
      return partitions.flatMap(({ partitionIndex: partition = 0, offset = -1 }) =>
        offset < 0 ? [] : { topic, partition, offset, isLatest, atMs }
      )
    })
    if (noted.length === 0) return
    const all = this.#listed.get(client) ?? new Set<Noted>()
    this.#listed.set(client, all)
    for (const each of noted) all.add(each)
    this.#notedCount += noted.length
    clock.after(KEPT_MS, () => {
      this.#notedCount -= noted.length
      for (const each of noted) all.delete(each)
      if (all.size === 0) this.#listed.delete(client)
    })
  }

  listedFor({ principal, clientId, withinMs }: RequestOf<typeof findListedOffsets>): Listed[] {
    const sinceMs = this.#broker.clock.monotonicMs() - withinMs
    return [...this.#listed]
      .filter(([each]) => each.clientId === clientId && each.connection.requester.principal === principal)
      .flatMap(([, noted]) => [...groupedBy([...noted], keyOf).values()])
      .filter(isOfConsumer)
      .flatMap(noted => noted.find(each => each.atMs >= sinceMs) ?? [])
  }

  /** On the coordinator: puts the stored starts into the response to a member's OffsetFetch. */
  async complete(client: Client, groupId: string, response: ResponseDraft<typeof offsetFetch>): Promise<void> {
    const startOf = this.#broker.groups.startOffsetsOf(groupId)
    const mark = client.connection.isMoldauKafkajs && { metadata: INFERRED_START }
    const lookups = uncommittedIn(response).map(async each => {
      const start = startOf(each.topic, each.partition)
      if (start && (await isToResume(client, each, start)))
        Object.assign(each.result, { committedOffset: start.offset }, mark)
    })
    await Promise.all(lookups)
  }

  /** Called with the response that a member gets to its OffsetFetch. */
  noteFetched(client: Client, groupId: string, response: ResponseDraft<typeof offsetFetch>): void {
    const partitions = uncommittedIn(response).filter(each => leaderOf(this.#broker, each.topic, each.partition))
    if (partitions.length === 0) return
    const sinceMs = this.#broker.clock.monotonicMs()
    const unknown = this.#unknown.get(client) ?? { groupId, sinceMs, partitions: new Set<string>() }
    for (const each of partitions) unknown.partitions.add(keyOf(each))
    if (!this.#unknown.has(client) && this.#broker.groups.sizeOf(groupId) > 0)
      this.#broker.clock.after(BEGUN_MS, async () => this.#noteBeginnings(groupId, await this.#told(client, unknown)))
    this.#unknown.set(client, unknown)
  }

  /** Called at a member's heartbeat, commit or leave, and at every join of kafkajs for 6 s after any topic has grown
   *  (grown-topics.ts). kafkajs sends a heartbeat, commit or leave, and joins for added partitions, only after it has
   *  asked for all its offsets. Any sooner, the end that another consumer was told could be taken for this member's
   *  start. */
  store(client: Client): Promise<void> | null {
    const unknown = this.#unknown.get(client)
    if (unknown === undefined) return null
    this.#unknown.delete(client)
    return this.#store(client, unknown)
  }

  /** For each partition, what the leaders have told the consumers that may be this member. */
  async #told(client: Client, { sinceMs, partitions }: Unknown): Promise<[Listed, ...Listed[]][]> {
    const { clock } = this.#broker
    const withinMs = Math.ceil(clock.monotonicMs() - sinceMs) + TRAVEL_MS
    if (withinMs > KEPT_MS) return []
    const question = { principal: client.connection.requester.principal, clientId: client.clientId, withinMs }
    const here = this.listedFor(question)
    const elsewhere = await this.#others.ask(findListedOffsets, question)
    // What the member has asked on this very connection tells it from others with its name.
    const beginsAtEnd = new Map([...(this.#listed.get(client) ?? [])].map(each => [each.topic, each.isLatest]))
    const listed = [...here, ...elsewhere.flatMap(each => each?.offsets ?? [])].filter(
      each => partitions.has(keyOf(each)) && beginsAtEnd.get(each.topic) !== !each.isLatest
    )
    return [...groupedBy(listed, keyOf).values()]
  }

  /** A member that begins at the start of a log needs no stored start, but the lag of its group counts from there. */
  #noteBeginnings(groupId: string, told: readonly [Listed, ...Listed[]][]): void {
    const atStart = told.filter(all => all.every(each => !each.isLatest))
    this.#broker.groups.noteBeginnings(
      groupId,
      atStart.map(all => all[0])
    )
  }

  async #store(client: Client, unknown: Unknown): Promise<void> {
    const { groups } = this.#broker
    const { groupId } = unknown
    const told = await this.#told(client, unknown)
    this.#noteBeginnings(groupId, told)
    const starts = told.flatMap(all => {
      const offset = startIn(all)
      return offset === null ? [] : { ...all[0], offset }
    })
    if (starts.length === 0) return
    if (groups.isCoordinatorOf(groupId)) groups.storeStartOffsets(groupId, starts)
    else await this.#others.ask(storeStartOffsets, { groupId, starts })
  }
}

function uncommittedIn({ topics = [] }: ResponseDraft<typeof offsetFetch>): (TopicPartition & { result: object })[] {
  return topics.flatMap(({ name: topic = '', partitions = [] }) =>
    partitions
      .filter(({ committedOffset = -1, errorCode }) => committedOffset < 0 && errorCode === ErrorCode.NONE)
      .map(result => ({ topic, partition: result.partitionIndex ?? 0, result }))
  )
}

/** An admin client asks for both ends of a partition. */
function isOfConsumer(noted: readonly [Listed, ...Listed[]]): boolean {
  return noted.every(each => each.isLatest === noted[0].isLatest)
}

/** Where a member has begun, from what all consumers with its name were told. Null if it begins at the start of the log
 *  and needs no help, or if that is possible and the offset would make it skip records. */
export function startIn(listed: readonly Pick<Listed, 'offset' | 'isLatest'>[]): Offset | null {
  const offset = Math.min(...listed.filter(each => each.isLatest).map(each => each.offset))
  return Number.isFinite(offset) && listed.every(each => each.offset >= offset) ? offset : null
}

async function isToResume(client: Client, partition: TopicPartition, start: StoredStart): Promise<boolean> {
  if (start.hasGroupCommitted || start.nowMs - start.storedMs < UNCOMMITTED_MS) return true
  const end = await offsetAtLeader(client, partition, LATEST, READ_COMMITTED)
  if (end === null || end.offset <= start.offset) return true
  const recent = await offsetAtLeader(client, partition, start.nowMs - UNCOMMITTED_MS, READ_COMMITTED)
  return recent === null || (recent.offset >= 0 && recent.offset <= start.offset)
}
