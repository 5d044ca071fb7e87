// FindCoordinator, versions 0-6. Version 1 adds key types, version 4 several keys (KIP-699), and version 6 share
// groups. If the coordinator's topic does not exist, it is created, and the response is sent when the topic can be
// used.

import { CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { isCoordinatorKey } from '../../features/shares/state/operations.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { divide, on } from '../base/check.ts'
import { endpointOf } from '../base/endpoints.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<
  Services,
  'nodeId' | 'config' | 'hostGateway' | 'metadata' | 'channel' | 'partitions' | 'groups' | 'shareState' | 'transactions'
>

/** The topic for each key type. */
const TOPICS: readonly string[] = [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE]
const TRANSACTION = 1
const SHARE = 2
const SHARE_KEYS_SINCE = 6
const SEVERAL_KEYS_SINCE = 4

/** The resource to authorize, indexed by the key type of FindCoordinator. The handler refuses all other key types. */
const KEY_TYPES = ['group', 'transaction', 'node'] as const

interface Found {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const onFindCoordinator = handler({
  api: findCoordinator,
  permissions: {
    group: on('GROUP', 'DESCRIBE', 'for a group'),
    transaction: on('TRANSACTIONAL_ID', 'DESCRIBE', 'for a transaction'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'for a share partition')
  },
  /**
   * The handler is called only if at least one key is allowed, because the handler may create the coordinator's topic.
   */
  guard: async (request, check) => {
    const type = KEY_TYPES[request.keyType]
    if (type === undefined) return check.responseTo(request)
    const refusalOf = (key: string): number => (type === 'node' ? check.refusal(type) : check.refusal(type, key))
    if (check.context.apiVersion < SEVERAL_KEYS_SINCE) {
      const errorCode = refusalOf(request.key)
      return errorCode === ErrorCode.NONE ? check.responseTo(request) : noCoordinator(errorCode)
    }
    const { allowed, merged } = divide(request.coordinatorKeys, refusalOf, (key, errorCode) => ({
      key,
      ...noCoordinator(errorCode)
    }))
    if (allowed.length === 0) return { coordinators: merged([]) }
    const { coordinators } = await check.responseTo({ ...request, coordinatorKeys: allowed })
    return { coordinators: merged(coordinators) }
  },
  handle: async (request, context, services: Needs) => {
    const { key, keyType, coordinatorKeys } = request
    // The topic is created before the keys are looked up, because every lookup needs the topic.
    const name = topicOf(keyType, context)
    if (name !== undefined && !services.metadata.image.topicsByName.has(name)) {
      await services.channel.autoCreate([name])
    }
    if (context.apiVersion < SEVERAL_KEYS_SINCE) return find(key, keyType, context, services)
    const coordinators = coordinatorKeys.map(async each => ({
      key: each,
      ...(await find(each, keyType, context, services))
    }))
    return { coordinators: await Promise.all(coordinators) }
  }
})

async function find(key: string, keyType: number, context: RequestContext, services: Needs): Promise<Found> {
  const name = topicOf(keyType, context)
  if (name === undefined)
    return noCoordinator(ErrorCode.INVALID_REQUEST, `coordinators of key type ${keyType} are not supported`)
  if (keyType === SHARE && !isCoordinatorKey(key))
    return noCoordinator(ErrorCode.INVALID_REQUEST, 'the key of a share partition has the form group:topicId:partition')
  const coordinator = coordinatorOf(keyType, services)
  const leader = services.metadata.image.topicsByName.get(name)?.partitions[coordinator.partitionOf(key)]?.leader
  // This broker names itself as the coordinator only when it can serve the key. Otherwise this broker would refuse the
  // next request with NOT_COORDINATOR, which librdkafka reports to the application. If the topic is new, this broker
  // may still be opening the topic's logs.
  const isHere = leader === services.nodeId
  if (isHere && !coordinator.isCoordinatorOf(key)) await services.partitions.settled()
  if (isHere && !coordinator.isCoordinatorOf(key)) return noCoordinator(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  const endpoint = leader === undefined ? null : endpointOf(leader, context, services)
  if (!endpoint) return noCoordinator(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  const { nodeId, host, port } = endpoint
  return { nodeId, host, port, errorCode: ErrorCode.NONE, errorMessage: null }
}

function topicOf(keyType: number, { apiVersion }: RequestContext): string | undefined {
  return keyType === SHARE && apiVersion < SHARE_KEYS_SINCE ? undefined : TOPICS[keyType]
}

function coordinatorOf(keyType: number, { groups, transactions, shareState }: Needs) {
  if (keyType === SHARE) return shareState.coordinator
  return keyType === TRANSACTION ? transactions : groups
}

function noCoordinator(errorCode: number, why: string = errorMessage(errorCode)): Found {
  return { nodeId: -1, host: '', port: -1, errorCode, errorMessage: why }
}
