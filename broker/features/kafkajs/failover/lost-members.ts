// Leads the members of kafkajs to their new coordinator after the loss of a broker. kafkajs repeats its heartbeats at the
// dead address until it crashes. It looks for the coordinator only when it joins, which an error in a Fetch makes it do.
import { findConsumers, memberMoved } from '../../../../protocol/cluster/kafkajs-messages.ts'
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { fetch } from '../../../../protocol/messages/fetch.ts'
import type { joinGroup } from '../../../../protocol/messages/join-group.ts'
import type { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'
import { isActive } from '../../../../replication/controller/decision.ts'
import { FINDS_CONSUMERS, hasMark } from '../../../../replication/metadata/programs.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { recordBytesOf } from '../../../quotas/metered-request.ts'
import { andThen } from '../../../runtime/later.ts'
import { type Client, NEVER } from '../clients/client.ts'
import { KAFKAJS, RETRY_PAUSE_MS } from '../clients/defaults.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import { type Answer, keyOf, RETRY_MS, type Surroundings } from '../clients/surroundings.ts'
import { Fetcher } from './fetcher.ts'
import { type Consumers, consumersOf, hasLostSibling, positionOf, type Report } from './member-rules.ts'

type Fetch = RequestOf<typeof fetch>
type Joined = ResponseDraft<typeof joinGroup>

/** By then, a lost member has used up its retries. */
const RECOVERY_MS = 60_000
/** A lost member fetches after at most two sleeps of its idle fetchers, and two pauses. */
const RETURN_MS = 2 * KAFKAJS.maxWaitMs + 4 * KAFKAJS.initialRetryMs
const POLL_MS = 50

export class LostMembers {
  readonly #broker: Surroundings
  readonly #others: OtherBrokers
  readonly #clients: ReadonlyMap<unknown, Client>
  readonly #fetchers = new WeakMap<Client, Fetcher>()
  /** The members that have joined again in the same generation. */
  readonly #continuing = new WeakSet<Client>()
  /** By client id: the searches that have not begun yet. */
  readonly #searches = new Map<string, Promise<Consumers | null>>()
  readonly #startedMs: number
  #lossMs = NEVER

  constructor(broker: Surroundings, others: OtherBrokers, clients: ReadonlyMap<unknown, Client>) {
    this.#broker = broker
    this.#others = others
    this.#clients = clients
    this.#startedMs = this.#nowMs
    // A broker that registers is fenced too, but has not been live.
    let live = others.live
    broker.metadata.onChange((image, delta) => {
      if (delta.brokers.size === 0) return
      if (live.map(id => image.brokers.get(id)).some(each => !isActive(each) && !each?.inControlledShutdown))
        this.#lossMs = this.#nowMs
      live = others.live
    })
  }

  fetch(client: Client, request: Fetch, serve: () => Answer<typeof fetch>): Answer<typeof fetch> {
    if (!isOfReader(client, request)) return serve()
    const fetcher = this.#fetchers.get(client) ?? new Fetcher()
    this.#fetchers.set(client, fetcher)
    const lossMs = this.#isRecovering ? this.#lossMs : null
    fetcher.received(request.topics, lossMs, this.#nowMs)
    if (lossMs === null) return serve()
    const served = () =>
      andThen(serve(), response => {
        fetcher.served(recordBytesOf(response) > 0, this.#nowMs)
        return response
      })
    // The join that follows a refusal must fall into the recovery too.
    if (!fetcher.needsVerdict || this.#nowMs > lossMs + RECOVERY_MS - RETURN_MS) return served()
    return this.#find(client.clientId).then(async consumers => {
      const errorCode = fetcher.decide(consumers, this.#nowMs)
      return errorCode === ErrorCode.NONE ? await served() : refusalOf(request, errorCode)
    })
  }

  async join(client: Client, memberId: string, join: () => Promise<Joined>): Promise<Joined> {
    if (memberId === '' || !client.needsForwarding) return await join()
    const hasMoved = client.memberId !== memberId
    client.memberId = memberId
    client.joinedMs = this.#nowMs
    // kafkajs leaves the connection to its former coordinator open.
    if (hasMoved && this.#isKnownToAll) void this.#others.ask(memberMoved, { memberId })
    await this.#learnOfOwnLoss(client.clientId)
    const consumers = await this.#findWhen(client, found => !hasLostSibling(memberId, found))
    const before = consumers?.members.find(each => each.memberId === memberId)
    const response = await join()
    if (before !== undefined && before.generationId === response.generationId) this.#continuing.add(client)
    else this.#continuing.delete(client)
    return response
  }

  /** Puts the positions that a member has discarded at its join into the response to its OffsetFetch. */
  async restorePositions(client: Client, { topics = [] }: ResponseDraft<typeof offsetFetch>): Promise<void> {
    const consumers = this.#continuing.has(client) ? await this.#findWhen(client, () => true) : null
    if (consumers === null) return
    for (const { name: topic = '', partitions = [] } of topics) {
      for (const result of partitions.filter(each => !each.errorCode)) {
        const key = keyOf({ topic, partition: result.partitionIndex ?? 0 })
        const committedOffset = positionOf(client.memberId, key, consumers)
        if (committedOffset !== null) Object.assign(result, { committedOffset })
      }
    }
  }

  /** To seek, kafkajs commits an offset and then asks for it. */
  noteCommit(client: Client): void {
    this.#continuing.delete(client)
  }

  memberMoved(memberId: string): void {
    for (const each of this.#clients.values()) {
      if (each.memberId !== memberId) continue
      each.memberId = ''
      each.isCoordinatedHere = false
    }
  }

  reportOn(clientId: string): Report {
    const nowMs = this.#nowMs
    const clients = [...this.#clients.values()].filter(each => each.clientId === clientId && !each.isForwarded)
    const connected = clients
      .filter(each => each.memberId !== '')
      .map(({ memberId, joinedMs }) => ({ memberId, joinedAgoMs: nowMs - joinedMs }))
    const positions = clients
      .filter(each => each.fetchedMs >= this.#lossMs)
      .flatMap(each => this.#fetchers.get(each)?.positions(nowMs) ?? [])
    return {
      ...this.#broker.groups.membersNamed(clientId),
      lossAgoMs: nowMs - this.#lossMs,
      connected,
      positions
    }
  }

  get #nowMs(): number {
    return this.#broker.clock.monotonicMs()
  }

  get #isRecovering(): boolean {
    return this.#nowMs < this.#lossMs + RECOVERY_MS && this.#isKnownToAll
  }

  /** Apache Kafka could coordinate a bystander without reporting it. */
  get #isKnownToAll(): boolean {
    const { brokers } = this.#broker.metadata.image
    return this.#others.live.every(id => hasMark(brokers.get(id)!, FINDS_CONSUMERS))
  }

  /** A restarted broker can coordinate its groups again while they still recover from its loss. */
  async #learnOfOwnLoss(clientId: string): Promise<void> {
    if (this.#lossMs !== NEVER || this.#nowMs > this.#startedMs + RECOVERY_MS || !this.#isKnownToAll) return
    for (const report of await this.#others.ask(findConsumers, { clientId }))
      if (report !== null) this.#lossMs = Math.max(this.#lossMs, this.#nowMs - report.lossAgoMs)
  }

  /** Repeats the search until it is complete and `isReady`, for as long as lost members are expected. */
  async #findWhen(client: Client, isReady: (consumers: Consumers) => boolean): Promise<Consumers | null> {
    const untilMs = Math.max(this.#lossMs + RETURN_MS, this.#nowMs + RETRY_PAUSE_MS)
    while (this.#isRecovering && !client.hasLeft) {
      const consumers = await this.#find(client.clientId)
      if ((consumers !== null && isReady(consumers)) || this.#nowMs >= untilMs) return consumers
      await pause(this.#broker.clock, POLL_MS)
    }
    return null
  }

  /** The result is newer than the call. Null if a broker does not respond, or a coordinator is still loading. */
  #find(clientId: string): Promise<Consumers | null> {
    const search = this.#searches.get(clientId) ?? this.#search(clientId)
    this.#searches.set(clientId, search)
    return search
  }

  async #search(clientId: string): Promise<Consumers | null> {
    const { clock, metadata } = this.#broker
    // The fetchers of a consumer start together. This lets all of them arrive, and many consumers share one search.
    await pause(clock, RETRY_MS)
    this.#searches.delete(clientId)
    const reports = [this.reportOn(clientId), ...(await this.#others.ask(findConsumers, { clientId }))]
    if (!reports.every(each => each !== null)) return null
    const searched = new Set(reports.flatMap(each => each.shards))
    const shards = metadata.image.topicsByName.get(CONSUMER_OFFSETS)?.partitions ?? []
    return shards.every(({ leader }, index) => leader < 0 || searched.has(index)) ? consumersOf(reports) : null
  }
}

/** The offsets of a Fetch stay in memory, and can become the positions of a member. */
function isOfReader({ broker: { metadata, authorizer }, connection }: Client, { topics }: Fetch): boolean {
  const { topicsByName } = metadata.image
  const isReadable = ({ topic, partitions }: Fetch['topics'][number]) =>
    partitions.length <= (topicsByName.get(topic)?.partitions.length ?? -1) &&
    authorizer.wouldAllow(connection.requester, 'READ', 'TOPIC', topic)
  return topics.length > 0 && topics.length <= topicsByName.size && topics.every(isReadable)
}

function refusalOf({ topics }: Fetch, errorCode: number): ResponseDraft<typeof fetch> {
  const responses = topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(each => ({ partitionIndex: each.partition, errorCode, records: [] }))
  }))
  return { responses }
}
