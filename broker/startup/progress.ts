// The state of a broker, for probes, metrics and the messages during the start. Reading the state changes nothing.

import type { Quorum } from '../../replication/quorum/state.ts'
import type { Registration } from '../controller/registration.ts'
import type { Services } from '../handlers/base/services.ts'
import type { QuorumFacts } from '../quorum/facts.ts'
import { type Stage, waitingFor } from './waiting.ts'

/** `ready` means registered, unfenced, and in contact with a controller within the session timeout. A node that is only
 *  a controller is ready while it leads the quorum or while the quorum's leader responds. */
export type Readiness = 'ready' | 'starting' | 'fenced' | 'no-controller' | 'storage-failed' | 'stopping'

interface Assembled {
  readonly services: Pick<Services, 'nodeId' | 'config' | 'clock' | 'catalog' | 'metadata'> & {
    readonly controller: {
      readonly metadataLog: { readonly quorumFacts: QuorumFacts; readonly quorum: Pick<Quorum, 'role'> }
    }
  }
  readonly registration: Pick<Registration, 'brokerEpoch' | 'heardMs'>
}

export class Progress<T extends Assembled = Assembled> {
  stage: Stage = 'storage'
  assembled: T | null = null

  get readiness(): Readiness {
    if (this.stage === 'stopping') return 'stopping'
    if (this.stage !== 'entered' || this.assembled === null) return 'starting'
    const { services, registration } = this.assembled
    const { nodeId, config, clock, catalog, metadata } = services
    if (catalog.isOffline) return 'storage-failed'
    if (!config.isBroker) {
      const { role } = services.controller.metadataLog.quorum
      return role.kind === 'leader' || (role.kind === 'follower' && role.lastFetchMs !== -1) ? 'ready' : 'no-controller'
    }
    const self = metadata.image.brokers.get(nodeId)
    // The metadata does not contain the current registration, or the broker is fenced.
    if (self === undefined || self.fenced || self.brokerEpoch !== registration.brokerEpoch) return 'fenced'
    const silentMs = clock.monotonicMs() - registration.heardMs
    return silentMs > config.get('broker.session.timeout.ms') ? 'no-controller' : 'ready'
  }

  /** What the broker waits for, in one line; null if it waits for nothing. */
  get waitingFor(): string | null {
    return waitingFor(this.stage, this.assembled?.services.controller.metadataLog.quorumFacts ?? null)
  }
}
