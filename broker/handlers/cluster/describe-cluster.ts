// DescribeCluster, versions 0-2: returns the brokers (KIP-700). Since version 1, a client can ask for the controllers
// instead, if the client is connected to a controller listener (KIP-919). Since version 2, the response can include
// fenced brokers (KIP-1073).

import { OPERATIONS_NOT_ASKED } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { Listener } from '../../../protocol/schema.ts'
import { ownFeaturesInUse } from '../../../replication/metadata/own-features.ts'
import { runsKafka } from '../../../replication/metadata/programs.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { ownerOf } from '../../tiering/access/claims.ts'
import { VERSION } from '../../version.ts'
import { on } from '../base/check.ts'
import { controllerEndpoints, liveEndpoints } from '../base/endpoints.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { type MirrorNeeds, mirrorResponseTo, mirrorRightsFor } from './mirror-requests.ts'
import { type DetailNeeds, detailsFor } from './node-details.ts'
import { type StatusNeeds, statusOf } from './node-status.ts'
import { type SchemaNeeds, schemaResponseTo } from './schema-requests.ts'
import { rightsFor, type StoreNeeds, storeResponseTo } from './store-requests.ts'

/** The parts of the broker that this file uses. */
type Needs = DetailNeeds &
  StatusNeeds &
  SchemaNeeds &
  StoreNeeds &
  MirrorNeeds &
  Pick<
    Services,
    | 'nodeId'
    | 'clusterId'
    | 'config'
    | 'hostGateway'
    | 'metadata'
    | 'controller'
    | 'measures'
    | 'authorizer'
    | 'partitions'
  >

/** EndpointType.java */
const ENDPOINT_TYPE: Readonly<Record<Listener, number>> = { broker: 1, controller: 2 }

export const onDescribeCluster = handler({
  api: describeCluster,
  rights: {
    controllers: on('CLUSTER', 'ALTER', 'only on a controller listener'),
    measures: on('CLUSTER', 'DESCRIBE', "to see moldau's request and traffic counters, and its mirrors"),
    group: on('GROUP', 'DESCRIBE', 'to see its recorded lag'),
    topic: on('TOPIC', 'DESCRIBE', 'to see its counters'),
    verify: on('CLUSTER', 'DESCRIBE_CONFIGS', 'for `moldau store verify` and `moldau restore`'),
    restore: on('CLUSTER', 'ALTER', 'for `moldau restore`, and to change mirrors'),
    restoreSettings: on('CLUSTER', 'ALTER_CONFIGS', 'for `moldau restore`, and to change mirrors'),
    restoreTopics: on('CLUSTER', 'CREATE', 'for `moldau restore`, and to change mirrors')
  },
  guard: async (request, check) => {
    const errorCode = check.context.listener === 'controller' ? check.refusal('controllers') : ErrorCode.NONE
    if (errorCode !== ErrorCode.NONE) return check.refuse(request, errorCode)
    const [ofStore] = request.storeRequest
    const needed = ofStore ? [...rightsFor(ofStore, check.context, check.services)] : []
    const ofMirror = request.mirrorRequest === null ? [] : mirrorRightsFor(request.mirrorRequest)
    const denied = [...needed, ...ofMirror].reduce<number>((code, key) => code || check.refusal(key), ErrorCode.NONE)
    if (denied !== ErrorCode.NONE) return check.refuse(request, denied)
    const includeMeasures = request.includeMeasures && check.has('measures')
    const includePlacement = request.includePlacement && check.has('measures')
    const includeStatus = request.includeStatus && check.has('measures')
    const includeDetails = request.includeDetails && check.has('measures')
    const includeTrafficHistory = request.includeTrafficHistory && check.has('measures')
    const group = request.lagHistoryOf
    const lagHistoryOf = group !== null && check.has('measures') && check.has('group', group) ? group : null
    const allowed = {
      includePrograms: request.includePrograms && check.has('measures'),
      includeMeasures,
      includePlacement,
      includeStatus,
      includeDetails,
      includeTrafficHistory,
      lagHistoryOf
    }
    const response = await check.responseTo({ ...request, ...allowed })
    const measures = response.measures?.map(each => ({
      ...each,
      topics: each.topics?.filter(({ name = '' }) => check.has('topic', name))
    }))
    const traffic = response.traffic?.filter(({ topic = '' }) => check.has('topic', topic))
    const lagHistory = response.lagHistory?.map(each => ({
      ...each,
      topics: each.topics?.filter(({ name = '' }) => check.has('topic', name))
    }))
    const ownFeatures = response.ownFeatures?.map(({ kind, name = '', text }) => {
      const isHidden = (kind === 'topic' || kind === 'group') && !check.has(kind, name)
      return { kind, name: isHidden ? '' : name, text }
    })
    return { ...response, measures, traffic, lagHistory, ownFeatures }
  },
  handle: async (request, context, services: Needs) => {
    const endpointType = ENDPOINT_TYPE[context.listener]
    if (request.endpointType !== endpointType) return wrongEndpoint(request.endpointType, context)
    const [ofStore] = request.storeRequest
    if (ofStore) return { endpointType, storeResponse: [await storeResponseTo(ofStore, context, services)] }
    if (request.mirrorRequest !== null)
      return { endpointType, mirrorResponse: [await mirrorResponseTo(request.mirrorRequest, context, services)] }
    const [ofSchemas] = request.schemaRequest
    const schemaResponse = ofSchemas ? [await schemaResponseTo(ofSchemas, context, services)] : []
    const status = request.includeStatus ? [await statusOf(services)] : []
    const { clusterId, controller } = services
    const { activeControllerId } = controller
    const nodes = context.listener === 'controller' ? controllersFor(context, services) : brokersFor(context, services)
    const brokers = request.includeFencedBrokers ? nodes : nodes.filter(each => !each.isFenced)
    // Clients expect the controller id to be in the list of brokers. If the active controller is not in the list, this
    // broker returns its own id, because this broker forwards admin requests to the controller.
    const candidates =
      context.listener === 'broker' && activeControllerId >= 0
        ? [activeControllerId, services.nodeId]
        : [activeControllerId]
    return {
      endpointType,
      clusterId,
      controllerId: candidates.find(id => brokers.some(({ brokerId }) => brokerId === id)) ?? -1,
      brokers,
      status,
      schemaResponse,
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? services.authorizer.clusterOperations(context)
        : OPERATIONS_NOT_ASKED,
      ...detailsFor(request, services),
      ...(request.includeMeasures && { measures: [measuresOf(services)] }),
      ...(request.includePrograms && programsOf(services)),
      ...(request.includePlacement && placementOf(brokers, services))
    }
  }
})

function placementOf<Node extends { readonly brokerId: number }>(
  nodes: readonly Node[],
  { metadata, partitions }: Needs
) {
  const used = [...partitions.all()].filter(({ traffic }) => traffic.requests > 0)
  return {
    brokers: nodes.map(each => ({ ...each, machine: metadata.image.brokers.get(each.brokerId)?.machine ?? null })),
    traffic: used.map(({ topicPartition, traffic }) => ({ ...topicPartition, ...traffic }))
  }
}

function programsOf({ metadata: { image } }: Needs) {
  const programs = [...image.brokers.values(), ...image.controllers.values()].map(node => ({
    nodeId: 'brokerId' in node ? node.brokerId : node.controllerId,
    isBroker: 'brokerId' in node,
    runsKafka: runsKafka(node),
    newestLevel: node.features.find(({ name }) => name === 'metadata.version')?.maxSupportedVersion ?? 0
  }))
  return { programs, ownFeatures: ownFeaturesInUse(image), ownsStore: ownerOf(image).claim !== null }
}

function measuresOf({ nodeId, measures }: Needs) {
  const { userCPUTime, systemCPUTime } = process.resourceUsage()
  return {
    brokerId: nodeId,
    version: VERSION,
    uptimeMs: Math.round(process.uptime() * 1000),
    cpuMs: Math.round((userCPUTime + systemCPUTime) / 1000),
    residentBytes: process.memoryUsage.rss(),
    replicationBytesIn: measures.replicationBytesIn,
    requests: [...measures.requests].map(([api, { total }]) => ({ api, counts: total.counts })),
    topics: [...measures.topics].map(([name, { recordsIn, bytesIn, bytesOut }]) => {
      return { name, recordsIn, bytesIn, bytesOut }
    })
  }
}

function brokersFor(context: RequestContext, services: Needs) {
  const live = liveEndpoints(context, services).map(({ nodeId, ...rest }) => ({
    brokerId: nodeId,
    ...rest,
    isFenced: false
  }))
  const { brokers } = services.metadata.image
  const fenced = [...brokers.values()].flatMap(({ brokerId, fenced: isFenced, endPoints, rack }) => {
    const endPoint = endPoints.find(each => each.name === context.listenerName)
    return isFenced && endPoint ? { brokerId, host: endPoint.host, port: endPoint.port, rack, isFenced } : []
  })
  return [...live, ...fenced]
}

function controllersFor(context: RequestContext, services: Needs) {
  return controllerEndpoints(context, services).map(({ nodeId, ...rest }) => ({
    brokerId: nodeId,
    ...rest,
    isFenced: false
  }))
}

function wrongEndpoint(endpointType: number, { apiVersion, listener }: RequestContext) {
  const isKnown = Object.values(ENDPOINT_TYPE).includes(endpointType)
  const errorCode = isKnown ? ErrorCode.MISMATCHED_ENDPOINT_TYPE : ErrorCode.UNSUPPORTED_ENDPOINT_TYPE
  return {
    errorCode: apiVersion === 0 ? ErrorCode.INVALID_REQUEST : errorCode,
    errorMessage: isKnown
      ? `The request is for another kind of listener. This is a ${listener} listener.`
      : `Unsupported endpoint type ${endpointType}`
  }
}
