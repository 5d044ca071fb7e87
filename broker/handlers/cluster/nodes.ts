// The APIs with which nodes register at the active controller, report to it, and are removed.

import { allocateProducerIds } from '../../../protocol/messages/allocate-producer-ids.ts'
import { alterPartition } from '../../../protocol/messages/alter-partition.ts'
import { assignReplicasToDirs } from '../../../protocol/messages/assign-replicas-to-dirs.ts'
import { brokerHeartbeat } from '../../../protocol/messages/broker-heartbeat.ts'
import { brokerRegistration } from '../../../protocol/messages/broker-registration.ts'
import { controllerRegistration } from '../../../protocol/messages/controller-registration.ts'
import { unregisterBroker } from '../../../protocol/messages/unregister-broker.ts'
import { unregisterController } from '../../../protocol/messages/unregister-controller.ts'
import { decideUnregisterController } from '../../../replication/controller/activation.ts'
import { decideAssignReplicasToDirs } from '../../../replication/controller/brokers/replica-directories.ts'
import { answerStep } from '../../controller/steps.ts'
import { guardCluster, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'

/** BrokerRegistration, versions 0-4: registers a broker and returns its broker epoch (KIP-631). The broker is fenced
 *  at first. */
export const onBrokerRegistration = handler({
  api: brokerRegistration,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: async (request, context, { controller }) => {
    const { errorCode, brokerEpoch } = await controller.registerBroker(request, context)
    return { errorCode, brokerEpoch }
  }
})

/** How long a heartbeat may have been on its way. */
const HEARTBEAT_AGE_MS = 4000

/** BrokerHeartbeat, versions 0-2: keeps a broker's session alive. In this request, a broker can also ask to be
 *  unfenced or to stop (KIP-631). When the connection of a broker ends, the controller checks whether the broker is
 *  still running. */
export const onBrokerHeartbeat = handler({
  api: brokerHeartbeat,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: async (request, context, { controller, config, health }) => {
    const { brokerId, brokerEpoch, clockMs } = request
    const isRegistered = controller.metadata.image.brokers.get(brokerId)?.brokerEpoch === brokerEpoch
    if (!config.isBroker && isRegistered && clockMs > 0) health.clusterClock.heard(brokerId, clockMs, HEARTBEAT_AGE_MS)
    const response = await controller.heartbeat(request, context)
    const { errorCode, isCaughtUp, isFenced, shouldShutDown, degraded, controllerEpoch, askedLogEnds } = response
    return { errorCode, isCaughtUp, isFenced, shouldShutDown, degraded, controllerEpoch, askedLogEnds }
  }
})

/** ControllerRegistration, version 0: a controller registers its address and its features (KIP-919). */
export const onControllerRegistration = handler({
  api: controllerRegistration,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: (request, _context, { controller }) => controller.registerController(request)
})

/** UnregisterBroker, version 0: removes a broker that will not return. If the broker is still running, it registers
 *  again. */
export const onUnregisterBroker = handler({
  api: unregisterBroker,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: guardCluster,
  handle: ({ brokerId }, _context, { controller }) => controller.unregisterBroker(brokerId)
})

/** UnregisterController, version 0: removes a controller that will not return (KIP-1312). If the controller is still
 *  running, it registers again. */
export const onUnregisterController = handler({
  api: unregisterController,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: guardCluster,
  handle: ({ controllerId }, _context, { controller, nodeId }) =>
    controller.decide(image => decideUnregisterController(image, controllerId, nodeId))
})

/** AlterPartition, versions 2-3: a leader asks the controller to change the in-sync replicas (KIP-497). */
export const onAlterPartition = handler({
  api: alterPartition,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: (request, _context, { controller }) => answerStep(controller, request) ?? controller.alterPartition(request)
})

/** AllocateProducerIds, version 0: gives a broker the next block of producer ids (KIP-730). */
export const onAllocateProducerIds = handler({
  api: allocateProducerIds,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: async (request, _context, { controller }) => {
    const { brokerId, brokerEpoch } = request
    const { errorCode, producerIdStart, producerIdLen } = await controller.allocateProducerIds(brokerId, brokerEpoch)
    return { errorCode, producerIdStart, producerIdLen }
  }
})

/** AssignReplicasToDirs, version 0: a broker reports the log directories of its replicas (KIP-858). */
export const onAssignReplicasToDirs = handler({
  api: assignReplicasToDirs,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: guardCluster,
  handle: (request, _context, { controller }) =>
    controller.decide((image, rules) => decideAssignReplicasToDirs(image, request, rules))
})
