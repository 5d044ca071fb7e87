// The consumer group protocol (KIP-848). The coordinator computes the assignment, and each heartbeat exchanges what the
// member has for what it is to have. Every request is complete, so a lost response needs no special case.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { consumerGroupHeartbeat } from '../../../../protocol/messages/consumer-group-heartbeat.ts'
import type { RequestDraft, ResponseOf } from '../../../../protocol/schema.ts'
import type { Uuid } from '../../../../protocol/types.ts'
import { closedError } from '../../../cluster/brokers.ts'
import type { Connection } from '../../../cluster/connection.ts'
import type { Coordinator } from '../../../cluster/coordinator.ts'
import { meaningOf } from '../../../cluster/errors.ts'
import { ignore } from '../../../cluster/waiting.ts'
import { errorOf, type Failure } from '../../errors.ts'
import { kafkajs } from '../../hooks/stock.ts'
import type { MemberIdentity } from '../../siblings.ts'
import {
  describeMembers,
  failuresIn,
  type Membership,
  type Report,
  requiresRejoin,
  type Session,
  type Timing
} from '../group/membership.ts'
import type { Shapes, Subscription } from '../group/subscription.ts'
import type { Identity } from '../identity.ts'
import type { Settings } from '../settings.ts'

type Request = RequestDraft<typeof consumerGroupHeartbeat>
type Response = ResponseOf<typeof consumerGroupHeartbeat>

const EPOCHS = { join: 0, leave: -1, leaveStatic: -2 }
/** Version 0 is the preview of Apache Kafka 3. */
const FIRST_VERSION = 1
/** The default of Apache Kafka, which does not tell its members. */
const SESSION_TIMEOUT_MS = 45_000

export class IncrementalMembership implements Membership {
  readonly settings: Settings
  readonly subscription: Subscription
  readonly memberId: string
  failure: Failure | undefined
  readonly #identity: Identity
  readonly #coordinator: Coordinator
  #mayBeMember = false
  #hasLeft = false

  constructor(settings: Settings, coordinator: Coordinator, subscription: Subscription, identity: Identity) {
    this.settings = settings
    this.subscription = subscription
    this.memberId = identity.memberId
    this.#identity = identity
    this.#coordinator = coordinator
  }

  async join(): Promise<Session | undefined> {
    await this.subscription.search()
    const session = new IncrementalSession(this)
    try {
      if (this.settings.groupInstanceId !== null && this.#identity.memberEpoch > 0) await this.#failIfReplaced()
      await this.#coordinator.ask(each => session.heartbeat(each, { partitions: [], isLeaving: false, maxWaitMs: 0 }))
      return session
    } catch (error) {
      this.failure = error as Failure
      if (requiresRejoin(error)) return undefined
      throw error
    }
  }

  /** A join takes the instance id from a classic member, because that is how a group migrates. This member must not
   *  take it back from its own successor. */
  async #failIfReplaced(): Promise<void> {
    const { groupId, groupInstanceId } = this.settings
    try {
      await this.#coordinator.ask(each => this.send(each, { memberEpoch: this.#identity.memberEpoch }))
    } catch (error) {
      if (!requiresRejoin(error)) throw error
      const members = await describeMembers(this.#coordinator, groupId)
      if (members.some(each => each.groupInstanceId === groupInstanceId && each.memberId !== this.memberId))
        throw errorOf(ErrorCode.FENCED_INSTANCE_ID)
    }
  }

  async leave(keepsPartitions: boolean): Promise<void> {
    this.#hasLeft = true
    const memberEpoch = keepsPartitions ? EPOCHS.leaveStatic : EPOCHS.leave
    if (this.#mayBeMember) await this.#coordinator.ask(each => this.send(each, { memberEpoch })).catch(ignore)
  }

  async send(connection: Connection, fields: Request): Promise<Response> {
    const { cluster, groupId, groupInstanceId: instanceId } = this.settings
    if ((connection.offers.get(consumerGroupHeartbeat.key)?.maxVersion ?? -1) < FIRST_VERSION) throw unsupported()
    if (this.#hasLeft && fields.memberEpoch === EPOCHS.join) throw closedError()
    const request = { ...fields, groupId, instanceId, memberId: this.memberId }
    const timeoutMs = (fields.maxWaitMs ?? 0) + cluster.transport.requestTimeoutMs
    this.#mayBeMember = true
    const response = await connection.send(consumerGroupHeartbeat, request, { timeoutMs })
    const { errorCode, errorMessage } = response
    if (errorCode === ErrorCode.UNSUPPORTED_VERSION) throw unsupported()
    // The group was deleted, or has become a classic one after it removed this member.
    if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND && fields.memberEpoch !== EPOCHS.join)
      throw errorOf(ErrorCode.UNKNOWN_MEMBER_ID)
    if (errorMessage && meaningOf(errorCode) === 'permanent')
      throw Object.assign(errorOf(errorCode), { message: errorMessage })
    this.#coordinator.check(errorCode)
    this.#identity.memberEpoch = Math.max(response.memberEpoch, 0)
    return response
  }
}

class IncrementalSession implements Session {
  readonly leaderId = ''
  readonly groupProtocol = 'consumer'
  member: MemberIdentity
  timing: Timing
  readonly #membership: IncrementalMembership
  #target: NonNullable<Response['assignment']>['topicPartitions'] = []
  /** Kept while a topic is assigned, so that a gap in the metadata revokes nothing. */
  #names = new Map<string, string>()
  #isMoldau = false

  constructor(membership: IncrementalMembership) {
    const { settings, memberId } = membership
    this.#membership = membership
    this.member = { groupId: settings.groupId, memberId, groupGenerationId: EPOCHS.join }
    this.timing = settings
  }

  get shapes(): Shapes {
    return this.#membership.subscription.shapes()
  }

  get keepsOffsets(): boolean {
    return this.#isMoldau
  }

  /** Omits a topic until the metadata has its id. */
  get assignment(): Session['assignment'] {
    const { cluster } = this.#membership.settings
    const names = new Map([...this.#names, ...cluster.topics.all().map(each => [each.topicId, each.name!] as const)])
    const named = this.#target.filter(each => names.has(each.topicId))
    this.#names = new Map(named.map(({ topicId }) => [topicId, names.get(topicId)!]))
    if (named.length < this.#target.length) cluster.expireMetadata()
    return named.map(each => ({ ...each, topic: names.get(each.topicId)! }))
  }

  async heartbeat(connection: Connection, { partitions, isLeaving, maxWaitMs }: Report): Promise<number> {
    const { settings, subscription } = this.#membership
    // The coordinator may give away at once what is not listed, and the member may take up its target at any time.
    const wanted = isLeaving ? [] : this.#target
    const owned = [
      ...partitions,
      ...wanted.flatMap(({ topicId, partitions: numbers }) => numbers.map(partition => ({ topicId, partition })))
    ]
    const response = await this.#membership.send(connection, {
      memberEpoch: this.member.groupGenerationId,
      rackId: settings.rackId || null,
      rebalanceTimeoutMs: settings.rebalanceTimeout,
      // Apache Kafka gains nothing from an empty subscription, and may then report a loss to a classic member.
      subscribedTopicNames: isLeaving && this.#isMoldau ? [] : [...subscription.topics.keys()],
      topicPartitions: Array.from(
        groupedBy(owned, each => each.topicId as Uuid),
        ([topicId, list]) => ({
          topicId,
          partitions: [...new Set(list.map(each => each.partition))]
        })
      ),
      maxWaitMs,
      handlerFailures: failuresIn(partitions)
    })
    const { memberEpoch, heartbeatIntervalMs, assignment, metadataVersion } = response
    this.member = { ...this.member, groupGenerationId: memberEpoch }
    this.#isMoldau = response.sessionTimeoutMs > 0
    this.#target = assignment?.topicPartitions ?? this.#target
    this.timing = {
      heartbeatInterval: Math.min(settings.heartbeatInterval, heartbeatIntervalMs),
      idleHeartbeatInterval: Math.min(settings.idleHeartbeatInterval, heartbeatIntervalMs),
      sessionTimeout: response.sessionTimeoutMs || Math.min(settings.sessionTimeout, SESSION_TIMEOUT_MS)
    }
    return metadataVersion
  }
}

function unsupported(): Error {
  const { key: apiKey, name: apiName } = consumerGroupHeartbeat
  const message =
    "groupProtocol: 'consumer' needs moldau, or Apache Kafka 4 with the feature group.version. Remove the option to use this cluster"
  return new kafkajs.KafkaJSServerDoesNotSupportApiKey(message, { apiKey, apiName })
}
