// Parts of a node in a QuorumWorld. They are in this file because they need only a few modules of the broker.
import { onBeginQuorumEpoch } from '../../../broker/handlers/begin-quorum-epoch.ts'
import { onDescribeQuorum } from '../../../broker/handlers/describe-quorum.ts'
import { onEndQuorumEpoch } from '../../../broker/handlers/end-quorum-epoch.ts'
import { onFetch } from '../../../broker/handlers/fetch.ts'
import { onFetchSnapshot } from '../../../broker/handlers/fetch-snapshot.ts'
import { onAddRaftVoter, onRemoveRaftVoter, onUpdateRaftVoter } from '../../../broker/handlers/raft-voters.ts'
import type { Services } from '../../../broker/handlers/services.ts'
import { onVote } from '../../../broker/handlers/vote.ts'
import type { Clock } from '../../../broker/runtime/clock.ts'
import { Measures } from '../../../broker/runtime/measures.ts'
import { Stalls } from '../../../broker/runtime/stalls.ts'

export const HANDLERS = [
  onFetch,
  onVote,
  onBeginQuorumEpoch,
  onEndQuorumEpoch,
  onDescribeQuorum,
  onFetchSnapshot,
  onAddRaftVoter,
  onRemoveRaftVoter,
  onUpdateRaftVoter
]

/** Returns the services that request handlers can use before the metadata log is open. The other services for the
 *  quorum are added later. */
export function servicesOf(parts: Pick<Services, 'config' | 'logger' | 'clock'>) {
  return { ...parts, measures: new Measures(), quotas: { hasClientQuotas: false } } as {
    -readonly [K in keyof Services]: Services[K]
  }
}

export function startedStalls(clock: Clock): Stalls {
  const stalls = new Stalls(clock)
  stalls.start()
  return stalls
}
