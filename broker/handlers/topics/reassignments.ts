// The APIs that move the replicas and the leaders of partitions.

import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { listPartitionReassignments } from '../../../protocol/messages/list-partition-reassignments.ts'
import {
  decideAlterPartitionReassignments,
  decideListPartitionReassignments
} from '../../../replication/controller/partitions/reassignments.ts'
import type { Refuse } from '../base/answer.ts'
import { guardCluster, on, partitionErrors } from '../base/check.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'

const refuseReassignments: Refuse<typeof alterPartitionReassignments> = ({ topics }, outcome) => ({
  ...outcome,
  responses: topics.map(({ name, partitions }) => ({
    name,
    partitions: partitionErrors(partitions, outcome.errorCode)
  }))
})

/** AlterPartitionReassignments, versions 0-1: begins, changes or cancels reassignments (KIP-455). The response means
 *  that the metadata contains the reassignments, not that the reassignments are complete. Version 1 can forbid a
 *  change of the replication factor (KIP-860). */
export const onAlterPartitionReassignments = handler({
  api: alterPartitionReassignments,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseReassignments),
  handle: (request, _context, { controller }) =>
    controller.decideAndShow((image, rules) => decideAlterPartitionReassignments(image, request, rules))
})

const refuseReassignmentList: Refuse<typeof listPartitionReassignments> = ({ topics }, outcome) => ({
  ...outcome,
  topics: topics?.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex }))
  }))
})

/** ListPartitionReassignments, version 0: returns the reassignments that are in progress (KIP-455). */
export const onListPartitionReassignments = handler({
  api: listPartitionReassignments,
  elementsMax: ALL_THAT_FIT,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'DESCRIBE') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseReassignmentList),
  handle: (request, _context, { controller }) =>
    controller.decide(image => decideListPartitionReassignments(image, request))
})

/** ElectLeaders, versions 0-2: elects preferred replicas as leaders. Since version 1, clients can also ask for an
 *  unclean election, in which any live replica can become the leader and records can be lost (KIP-460). */
export const onElectLeaders = handler({
  api: electLeaders,
  elementsMax: ALL_THAT_FIT,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: guardCluster,
  handle: async (request, _context, { controller }) => {
    const { errorCode, topics } = await controller.electLeaders(request)
    return { errorCode, replicaElectionResults: topics }
  },
  refuse: ({ topicPartitions }, outcome) => ({
    errorCode: outcome.errorCode,
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map(partitionId => ({ partitionId, ...outcome }))
    }))
  })
})
