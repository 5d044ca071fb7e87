// What the work on soft-deleted topics needs of the broker, and its way to the controller.

import type { ArgumentOf } from '../../../protocol/calls/calls.ts'
import type { SoftDeletedPositions } from '../../../protocol/calls/undelete.ts'
import { ErrorCode, errorMessage } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import type { UndeleteStep } from '../../../replication/controller/undelete/steps.ts'
import type { UndeleteOutcome } from '../../../replication/controller/undelete/undelete.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { kafkaNodeRefusal } from '../../../replication/metadata/programs.ts'
import type { Catalogs } from '../../../storage/catalog/catalogs.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Channel } from '../../controller/channel.ts'
import { whenShown } from '../../controller/shown.ts'
import { stepRequest } from '../../controller/steps.ts'
import type { Persister } from '../../coordination/share-persister.ts'
import type { Network } from '../../net/network.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import type { Clock, Random } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'

export interface UndeleteParts {
  readonly nodeId: BrokerId
  readonly config: BrokerConfig
  readonly clock: Clock
  /** The clock by which records and transactions age. */
  readonly dataClock: Clock
  readonly logger: Logger
  /** For connections to the other brokers. */
  readonly network: Network
  readonly metadata: MetadataCache
  readonly catalog: Catalogs
  readonly partitions: Partitions
  readonly channel: Channel
  readonly brokerEpoch: () => number
  readonly random: Random
  /** They are assembled after these parts. */
  readonly coordinators: () => { readonly groups: Groups; readonly persister: Persister }
}

interface Groups {
  /** See `ReplacementFacts`. */
  awaitsMembers(topic: string): boolean
  readersOfSoftDeleted(topicId: Uuid): SoftDeletedPositions[] | null
}

export type UndeleteRequest = ArgumentOf<'undeleteRequest'>

/** Resolves when this broker's metadata shows the step. Rejects with ERR_REQUEST_FAILED if it is refused. */
export async function takeStep(o: UndeleteParts, step: UndeleteStep): Promise<UndeleteOutcome['notes']> {
  const { errorCode, undeleteOutcome } = await o.channel.alterPartition(stepRequest(o, 'undeleteStep', step))
  const [outcome] = undeleteOutcome
  if (errorCode !== ErrorCode.NONE) throw new MoldauError('ERR_REQUEST_FAILED', errorMessage(errorCode))
  if (outcome === undefined)
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', 'the active controller does not support soft delete')
  if (outcome.refusal !== null) throw new MoldauError('ERR_REQUEST_FAILED', outcome.refusal)
  await whenShown(o, outcome.metadataEnd)
  return outcome.notes
}

/** Another broker may have answered a deletion or an undelete a moment ago. */
export async function catchUp(o: UndeleteParts): Promise<void> {
  if (kafkaNodeRefusal(o.metadata.image, []) === null) await takeStep(o, { kind: 'drop', topics: [] })
}
