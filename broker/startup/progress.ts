// The state of a broker, for probes, metrics and the messages during the start.

import type { BrokerId } from '../../protocol/types.ts'
import { NO_LEADER, type Partition, type Topic } from '../../replication/metadata/partition.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import type { Registration } from '../controller/registration.ts'
import type { Services } from '../handlers/base/services.ts'
import type { QuorumFacts } from '../quorum/facts.ts'
import { type Stage, waitingFor } from './waiting.ts'

/** `ready` means registered, unfenced, and in contact with a controller within the session timeout. A node that is only
 *  a controller is ready while it leads the quorum or while the quorum's leader responds. `catching-up` and
 *  `unreachable` need moldau.ready.when.in.sync. `disk-hangs`: a sync has been pending for the session timeout. */
export type Readiness =
  | 'ready'
  | 'starting'
  | 'fenced'
  | 'no-controller'
  | 'catching-up'
  | 'unreachable'
  | 'degraded'
  | 'disk-hangs'
  | 'storage-failed'
  | 'stopping'

interface Assembled {
  readonly services: Pick<Services, 'nodeId' | 'config' | 'clock' | 'catalog' | 'metadata'> & {
    readonly health: Pick<Services['health'], 'oldestSyncMs' | 'ownDegradation' | 'isReachedByAll'>
    readonly controller: {
      readonly metadataLog: { readonly quorumFacts: QuorumFacts; readonly quorum: Pick<Quorum, 'role'> }
    }
  }
  readonly registration: Pick<Registration, 'brokerEpoch' | 'heardMs'>
}

export class Progress<T extends Assembled = Assembled> {
  stage: Stage = 'storage'
  assembled: T | null = null
  /** A replica that falls behind later does not make the broker unready: under heavy load, that could take all brokers
   *  out of a load balancer. */
  #hasBeenInSync = false
  /** A broker catches up over its own connections, even while name servers still give its previous address to others. */
  #hasBeenReached = false

  get readiness(): Readiness {
    if (this.stage === 'stopping') return 'stopping'
    if (this.stage !== 'entered' || this.assembled === null) return 'starting'
    const { services, registration } = this.assembled
    const { nodeId, config, clock, catalog, metadata, health } = services
    if (catalog.isOffline) return 'storage-failed'
    const isDiskJudged =
      config.get('moldau.progress.timeout.ms') > 0 && config.get('moldau.log.flush.policy') === 'group-commit'
    if (isDiskJudged && health.oldestSyncMs > config.get('broker.session.timeout.ms')) return 'disk-hangs'
    if (!config.isBroker) {
      const { role } = services.controller.metadataLog.quorum
      return role.kind === 'leader' || (role.kind === 'follower' && role.lastFetchMs !== -1) ? 'ready' : 'no-controller'
    }
    const self = metadata.image.brokers.get(nodeId)
    // The metadata does not contain the current registration, or the broker is fenced.
    if (self === undefined || self.fenced || self.brokerEpoch !== registration.brokerEpoch) return 'fenced'
    const silentMs = clock.monotonicMs() - registration.heardMs
    if (silentMs > config.get('broker.session.timeout.ms')) return 'no-controller'
    if (health.ownDegradation !== undefined) return 'degraded'
    if (!config.get('moldau.ready.when.in.sync')) return 'ready'
    this.#hasBeenInSync ||= isInSync(metadata.image.topicsById.values(), nodeId)
    if (!this.#hasBeenInSync) return 'catching-up'
    // Without the controller's verdicts, one broker that is cut off would keep every restarted one unready.
    this.#hasBeenReached ||= health.isReachedByAll || config.get('moldau.progress.timeout.ms') === 0
    return this.#hasBeenReached ? 'ready' : 'unreachable'
  }

  /** What the broker waits for, in one line; null if it waits for nothing. */
  get waitingFor(): string | null {
    return waitingFor(this.stage, this.assembled?.services.controller.metadataLog.quorumFacts ?? null)
  }
}

/** A partition without a leader does not count, because nothing can be copied until another broker returns. Nor does a
 *  replica that a reassignment is still adding. */
function isInSync(topics: Iterable<Topic>, nodeId: BrokerId): boolean {
  const isBehind = ({ leader, replicas, isr, addingReplicas }: Partition): boolean =>
    leader !== NO_LEADER && replicas.includes(nodeId) && !isr.includes(nodeId) && !addingReplicas.includes(nodeId)
  return ![...topics].some(each => each.partitions.some(isBehind))
}
