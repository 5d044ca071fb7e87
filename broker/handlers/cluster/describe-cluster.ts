// DescribeCluster, versions 0-2: returns the brokers (KIP-700). Since version 1, a client can ask for the controllers
// instead, if the client is connected to a controller listener (KIP-919). Since version 2, the response can include
// fenced brokers (KIP-1073). The request also carries moldau's private calls (../calls/).

import { OPERATIONS_NOT_ASKED } from '../../../protocol/acls.ts'
import type { CallField } from '../../../protocol/calls/calls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { Listener, RequestOf } from '../../../protocol/schema.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { on } from '../base/check.ts'
import { controllerEndpoints, liveEndpoints } from '../base/endpoints.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { CALL_PERMISSIONS } from '../calls/call.ts'
import { answerCommand, answerReports, commandRefusal, visiblePartOf, withAllowedCalls } from '../calls/dispatch.ts'

type KafkaRequest = Omit<RequestOf<typeof describeCluster>, CallField>

/** EndpointType.java */
const ENDPOINT_TYPE: Readonly<Record<Listener, number>> = { broker: 1, controller: 2 }

export const onDescribeCluster = handler({
  api: describeCluster,
  permissions: { controllers: on('CLUSTER', 'ALTER', 'only on a controller listener'), ...CALL_PERMISSIONS },
  guard: async (request, check) => {
    const ofListener = check.context.listener === 'controller' ? check.refusal('controllers') : ErrorCode.NONE
    const errorCode = ofListener || commandRefusal(request, check)
    if (errorCode !== ErrorCode.NONE) return check.refuse(request, errorCode)
    return visiblePartOf(await check.responseTo(withAllowedCalls(request, check)), check)
  },
  handle: async (request, context, services) => {
    const endpointType = ENDPOINT_TYPE[context.listener]
    if (request.endpointType !== endpointType) return wrongEndpoint(request.endpointType, context)
    const situation = { context, services, nodes: () => nodesFor(request, context, services) }
    const command = answerCommand(request, situation)
    if (command !== null) return { endpointType, ...(await command) }
    const reports = await answerReports(request, situation)
    const brokers = reports.brokers ?? situation.nodes()
    return {
      ...reports,
      endpointType,
      clusterId: services.clusterId,
      controllerId:
        controllerCandidates(context, services).find(id => brokers.some(each => each.brokerId === id)) ?? -1,
      brokers,
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? services.authorizer.clusterOperations(context)
        : OPERATIONS_NOT_ASKED
    }
  }
})

/** Clients expect the controller id to be in the list of brokers. If the active controller is not in the list, a broker
 *  returns its own id, because it forwards admin requests to the controller. */
function controllerCandidates({ listener }: RequestContext, { controller, nodeId }: Services): number[] {
  const { activeControllerId } = controller
  return listener === 'broker' && activeControllerId >= 0 ? [activeControllerId, nodeId] : [activeControllerId]
}

function nodesFor({ includeFencedBrokers }: KafkaRequest, context: RequestContext, services: Services) {
  const nodes = context.listener === 'controller' ? controllersFor(context, services) : brokersFor(context, services)
  return includeFencedBrokers ? nodes : nodes.filter(each => !each.isFenced)
}

function brokersFor(context: RequestContext, services: Services) {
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

function controllersFor(context: RequestContext, services: Services) {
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
