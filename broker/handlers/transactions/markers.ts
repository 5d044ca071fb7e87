// WriteTxnMarkers, versions 1 and 2. Coordinators send this request to partition leaders. Admin tools send it to abort a
// transaction that no coordinator knows (KIP-664).
import { ErrorCode } from '../../../protocol/errors.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { on } from '../base/check.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'markerWriter' | 'markerConnections'>

type Marker = RequestOf<typeof writeTxnMarkers>['markers'][number]

/**
 * Limits on the markers in one request, and on their total number of partitions. Each partition takes only 4 bytes in
 * the request, but causes a whole batch to be written. Markers beyond the limits get a retriable error.
 */
const MARKERS_MAX = 1_000
const PARTITIONS_MAX = 100_000

export const onWriteTxnMarkers = handler({
  api: writeTxnMarkers,
  elementsMax: ALL_THAT_FIT,
  permissions: {
    node: on('CLUSTER', 'CLUSTER_ACTION'),
    admin: on('CLUSTER', 'ALTER', 'as an alternative')
  },
  guard: (request, check) => {
    const errorCode = check.has('admin') ? ErrorCode.NONE : check.refusal('node')
    if (errorCode === ErrorCode.NONE) return check.pass(request)
    return { markers: request.markers.map(each => refusedMarker(each, errorCode)) }
  },
  handle: async (request, context, services: Needs) => {
    const isWanted = services.markerConnections.note(context)
    let partitions = 0
    const markers = request.markers.map(async (each, index) => {
      for (const { partitionIndexes } of each.topics) partitions += partitionIndexes.length
      if (index >= MARKERS_MAX || partitions > PARTITIONS_MAX) return refusedMarker(each, ErrorCode.REQUEST_TIMED_OUT)
      const { producerId, producerEpoch, transactionResult: commits, coordinatorEpoch, transactionVersion } = each
      const marker = { producerId, producerEpoch, commits, coordinatorEpoch, transactionVersion }
      return { producerId, topics: await services.markerWriter.write(marker, each.topics, isWanted) }
    })
    return { markers: await Promise.all(markers) }
  }
})

function refusedMarker({ producerId, topics }: Marker, errorCode: number) {
  return {
    producerId,
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, errorCode }))
    }))
  }
}
