// The five APIs of the share coordinator (KIP-932), which only brokers use: InitializeShareGroupState,
// ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and ReadShareGroupStateSummary. A response lists the
// partitions in the order of the request.

import { CLUSTER_NAME } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteShareGroupState } from '../../../protocol/messages/delete-share-group-state.ts'
import { initializeShareGroupState } from '../../../protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../../protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../protocol/messages/read-share-group-state-summary.ts'
import { writeShareGroupState } from '../../../protocol/messages/write-share-group-state.ts'
import type { Uuid } from '../../../protocol/types.ts'
import type { StateResult } from '../../coordination/share-persister.ts'
import type { Operation } from '../../features/shares/state/operations.ts'
import { on } from '../base/check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

interface Asked {
  readonly partition: number
}

interface StateRequest<P extends Asked> {
  readonly groupId: string
  readonly topics: readonly { readonly topicId: Uuid; readonly partitions: readonly P[] }[]
}

export const onInitializeShareGroupState = handler({
  api: initializeShareGroupState,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseShareState),
  handle: (request, _context, services) => runAll(request, services, fields => ({ kind: 'initialize', fields }))
})

export const onReadShareGroupState = handler({
  api: readShareGroupState,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseShareState),
  handle: (request, _context, services) => runAll(request, services, fields => ({ kind: 'read', fields }))
})

export const onWriteShareGroupState = handler({
  api: writeShareGroupState,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseShareState),
  handle: (request, _context, services) => runAll(request, services, fields => ({ kind: 'write', fields }))
})

export const onDeleteShareGroupState = handler({
  api: deleteShareGroupState,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseShareState),
  handle: (request, _context, services) => runAll(request, services, () => ({ kind: 'delete' }))
})

export const onReadShareGroupStateSummary = handler({
  api: readShareGroupStateSummary,
  permissions: { cluster: on('CLUSTER', 'CLUSTER_ACTION') },
  guard: (request, check) => check.passOrRefuse(request, 'cluster', CLUSTER_NAME, refuseShareState),
  handle: (request, _context, services) => runAll(request, services, () => ({ kind: 'summary' }))
})

async function runAll<P extends Asked>(
  { groupId, topics }: StateRequest<P>,
  { shareState }: Pick<Services, 'shareState'>,
  operationOf: (asked: P) => Operation
) {
  const run = async (topicId: Uuid, asked: P) => {
    const { partition } = asked
    const result = await shareState.coordinator.run({ groupId, topicId, partition }, operationOf(asked))
    const { errorCode, errorMessage } = result
    return errorCode === ErrorCode.NONE ? { ...result, partition } : { partition, errorCode, errorMessage }
  }
  const results = topics.map(async ({ topicId, partitions }) => ({
    topicId,
    partitions: await Promise.all(partitions.map(asked => run(topicId, asked)))
  }))
  return { results: await Promise.all(results) }
}

/** Returns the same error for all partitions of a request of one of the five APIs. */
function refuseShareState({ topics }: StateRequest<Asked>, outcome: StateResult) {
  return {
    results: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => ({ partition, ...outcome }))
    }))
  }
}
