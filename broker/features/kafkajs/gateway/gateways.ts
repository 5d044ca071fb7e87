// Names one leader for all partitions in the Metadata of a connection that may be a producer's, so that each send of
// kafkajs goes to one broker. ../README.md explains why only such a send is safe.
import { findClients } from '../../../../protocol/cluster/kafkajs-messages.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { metadata } from '../../../../protocol/messages/metadata.ts'
import type { RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { isActive } from '../../../../replication/controller/decision.ts'
import type { Client, ClientName, View } from '../clients/client.ts'
import type { OtherBrokers } from '../clients/other-brokers.ts'
import { isGateway, type Surroundings } from '../clients/surroundings.ts'
import { lowestFreeRank, rankingOf } from './choice.ts'
import type { Namesakes } from './namesakes.ts'
import { RecentNames } from './recent-names.ts'

type Request = RequestOf<typeof metadata>
type Response = ResponseDraft<typeof metadata>

export class Gateways {
  /** Libraries that send Metadata in the version of kafkajs, but write and read in older versions, such as Sarama with
   *  `Version = V2_0_0_0`. Nothing is forwarded for them, so they need the true leaders. Only their gateway finds out. */
  readonly otherLibraries = new RecentNames()
  readonly #broker: Surroundings
  readonly #others: OtherBrokers
  readonly #namesakes: Namesakes

  constructor(broker: Surroundings, others: OtherBrokers, namesakes: Namesakes) {
    this.#broker = broker
    this.#others = others
    this.#namesakes = namesakes
  }

  /** False beside a broker that would name the true leaders to the same producer: one of Apache Kafka, one of the
   *  previous release, or one without the workarounds. */
  get areInUse(): boolean {
    return this.#others.live.every(id => isGateway(this.#broker, id))
  }

  /** A producer that another broker has sent here gets the rank that leads here. */
  noteWrite(client: Client): void {
    if (client.hasWritten) return
    client.hasWritten = true
    // The application may have been ported to kafkajs. If the other library still runs, its next error shows that.
    this.otherLibraries.delete(client.name)
    client.gatewayRank ??= Math.max(0, this.#rankingOf(client).indexOf(this.#broker.nodeId))
  }

  async responseFor(client: Client, request: Request, response: Response): Promise<Response> {
    const former = client.view
    const found = response.topics?.filter(each => !each.errorCode)
    const topics = request.topics === null ? null : new Set(found?.map(each => each.name ?? ''))
    const gateway = this.#needsGateway(client, request, response, topics) ? this.#gatewayOf(client) : null
    const hasGateway = gateway !== null && request.topics !== null
    client.view = { topics, hasGateway, allowsCreation: request.allowAutoTopicCreation }
    if (gateway === null) return response
    const mayBeOtherLibrary = former !== null && client.use === 'unknown'
    if (!mayBeOtherLibrary || !(await this.#isOtherLibrary(gateway, client.name))) return withLeader(response, gateway)
    client.connection.mayBeKafkajs = false
    return response
  }

  #needsGateway(client: Client, request: Request, response: Response, topics: View['topics']): boolean {
    if (client.view === null) this.#namesakes.noteFirstRequest(client, topics)
    if (client.use === 'reader' || !hasSeveralLeaders(response) || !this.areInUse) return false
    if (client.use === 'producer') return true
    if (client.connection.hasAdministered) return false
    // An idempotent producer asks for all topics when it connects, and uses the response if its next refresh fails.
    const mayBeConnecting = client.isSeed && client.view === null
    return request.topics !== null || request.allowAutoTopicCreation || mayBeConnecting
  }

  #gatewayOf(client: Client): BrokerId | null {
    if (client.gatewayRank === null) {
      const possibleProducers = this.#namesakes.of(client.name).filter(each => each.use !== 'reader')
      // The connection of a producer that has only asked for its id must not count as a further producer.
      const isNew = client.use === 'unknown'
      client.gatewayRank = isNew ? lowestFreeRank(new Set(possibleProducers.map(each => each.gatewayRank))) : 0
    }
    const ranking = this.#rankingOf(client)
    return ranking[client.gatewayRank % ranking.length] ?? null
  }

  #rankingOf({ name, connection }: Client): BrokerId[] {
    const { metadata, health } = this.#broker
    const impaired = health.degraded.filter(each => each.cause === 'slow' || each.cause === 'unreachable')
    const candidates = [...metadata.image.brokers]
      .filter(([, each]) => isActive(each) && each.endPoints.some(point => point.name === connection.listenerName))
      .map(([brokerId]) => ({ brokerId, isImpaired: impaired.some(each => each.brokerId === brokerId) }))
    return rankingOf(name, candidates)
  }

  async #isOtherLibrary(gateway: BrokerId, name: ClientName): Promise<boolean> {
    if (gateway === this.#broker.nodeId) return this.otherLibraries.has(name)
    return (await this.#others.askOne(gateway, findClients, name))?.isOtherLibrary ?? false
  }
}

function hasSeveralLeaders({ topics = [] }: Response): boolean {
  const leaders = topics.flatMap(topic => topic.partitions?.map(each => each.leaderId) ?? [])
  return leaders.some(each => each !== leaders[0])
}

function withLeader(response: Response, leaderId: BrokerId): Response {
  const topics = (response.topics ?? []).map(topic => ({
    ...topic,
    partitions: (topic.partitions ?? []).map(each => (each.errorCode === ErrorCode.NONE ? { ...each, leaderId } : each))
  }))
  return { ...response, topics }
}
