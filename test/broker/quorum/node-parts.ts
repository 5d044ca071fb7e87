// Parts of a node in a QuorumWorld. They are in this file because they need only a few modules of the broker.

import { AuditLog } from '../../../broker/audit/audit-log.ts'
import { handler } from '../../../broker/handlers/base/handler.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import {
  onAddRaftVoter,
  onBeginQuorumEpoch,
  onDescribeQuorum,
  onEndQuorumEpoch,
  onFetchSnapshot,
  onRemoveRaftVoter,
  onUpdateRaftVoter,
  onVote
} from '../../../broker/handlers/cluster/quorum.ts'
import { onFetch } from '../../../broker/handlers/records/fetch.ts'
import type { Clock } from '../../../broker/runtime/clock.ts'
import { Measures } from '../../../broker/runtime/measures.ts'
import { Stalls } from '../../../broker/runtime/stalls.ts'
import { APIS } from '../../../protocol/apis.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'

/** The broker's own handler also reports features, which these nodes do not have. */
const onApiVersions = handler({
  api: apiVersions,
  permissions: {},
  guard: null,
  handle: () => ({
    apiKeys: APIS.map(({ key, versions: [minVersion, maxVersion] }) => ({ apiKey: key, minVersion, maxVersion }))
  })
})

export const HANDLERS = [
  onApiVersions,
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
  return {
    ...parts,
    audit: new AuditLog(parts.logger, parts.clock),
    measures: new Measures(),
    quotas: { hasClientQuotas: false },
    health: { isIsolated: false }
  } as {
    -readonly [K in keyof Services]: Services[K]
  }
}

export function startedStalls(clock: Clock): Stalls {
  const stalls = new Stalls(clock)
  stalls.start()
  return stalls
}
