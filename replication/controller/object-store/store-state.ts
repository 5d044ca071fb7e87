// Changes of the state of the object store (../../metadata/store-state.ts). A change of a partition's entry must come from
// its leader in the current epoch, and the next leader's epoch begins later in the same log. So a new leader knows all
// that its predecessors have uploaded, and no upload of theirs counts afterwards.

import { formatRemoteLog, NO_REMOTE_LOG, parseRemoteLog } from '../../../protocol/cluster/remote-log.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { alterPartition } from '../../../protocol/messages/alter-partition.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { STORE_STATE } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { kafkaNodes } from '../../metadata/programs.ts'
import { type MetadataRecord, recordAt } from '../../metadata/records.ts'
import { partitionIn, REMOTE_LOG, resourceOf, sequenceOf, storeEntry } from '../../metadata/store-state.ts'
import { brokerEpochRefusal, type Decision } from '../decision.ts'

type Request = Pick<RequestOf<typeof alterPartition>, 'brokerId' | 'brokerEpoch' | 'storeChanges'>
type Change = Request['storeChanges'][number]

/** Returns an error code for each change. A change without a name writes a record that has no effect, whose commit proves
 *  that this controller is still active. */
export function decideStoreChanges(
  image: MetadataImage,
  request: Request,
  voters: readonly BrokerId[]
): Decision<number[]> {
  const stale = brokerEpochRefusal(image, request.brokerId, request.brokerEpoch)
  const isMixed = kafkaNodes(image, voters).length > 0
  const records: MetadataRecord[] = []
  const changed = new Set<string>()
  const response = request.storeChanges.map(change => {
    if (stale) return stale.errorCode
    const { resource, name, value } = change
    if (name === '') {
      records.push(recordAt(image.metadataVersion, 'NoOpRecord', {}))
      return ErrorCode.NONE
    }
    if (isMixed && value !== null) return ErrorCode.UNSUPPORTED_VERSION
    if (changed.has(`${resource} ${name}`)) return ErrorCode.INVALID_UPDATE_VERSION
    const errorCode = refusalOf(image, request.brokerId, change)
    if (errorCode !== ErrorCode.NONE) return errorCode
    changed.add(`${resource} ${name}`)
    records.push(STORE_STATE.record(image, resource, name, value))
    return ErrorCode.NONE
  })
  return { records, response }
}

function refusalOf(image: MetadataImage, brokerId: BrokerId, change: Change): number {
  const id = partitionIn(change.resource)
  if (id !== null) {
    const partition = image.partition(id.topicId, id.partition)
    if (partition === undefined && change.value !== null) return ErrorCode.UNKNOWN_TOPIC_ID
    if (partition !== undefined && (partition.leader !== brokerId || partition.leaderEpoch !== change.leaderEpoch))
      return ErrorCode.FENCED_LEADER_EPOCH
  }
  if (sequenceOf(storeEntry(image, change.resource, change.name)) !== change.expectedSequence)
    return ErrorCode.INVALID_UPDATE_VERSION
  return isReadable(change) ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST
}

/** Every node parses the entries, so one that cannot be parsed must not reach the log. */
function isReadable({ name, value, expectedSequence }: Change): boolean {
  if (value === null) return true
  try {
    const sequence = name === REMOTE_LOG ? parseRemoteLog(value).sequence : sequenceOf(value)
    return Number.isSafeInteger(sequence) && sequence > expectedSequence
  } catch {
    return false
  }
}

/** The records that empty the remote logs of a topic whose tiering is turned off (KIP-950). They go into the same batch as
 *  the setting, because leaders of a topic that is not tiered need not continue its remote logs. */
export function emptiedRemoteLogs(image: MetadataImage, topicName: string): MetadataRecord[] {
  const { topicId, partitions } = image.topicsByName.get(topicName)!
  return partitions.map((_, partition) => {
    const resource = resourceOf({ topicId, partition })
    const sequence = sequenceOf(storeEntry(image, resource, REMOTE_LOG)) + 1
    return STORE_STATE.record(image, resource, REMOTE_LOG, formatRemoteLog({ ...NO_REMOTE_LOG, sequence }))
  })
}
