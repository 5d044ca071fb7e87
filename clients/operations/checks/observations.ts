// What a survey has seen of a cluster, before any conclusion is drawn.
import type { Address } from '../../../broker/net/network.ts'
import type { Degradation } from '../../../protocol/health.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, TimestampMs } from '../../../protocol/types.ts'
import type { MetadataQuorum } from '../requests/quorum.ts'
import type { Listener } from '../requests/what-answers.ts'

/** The cluster as one broker sees it. `status` is empty from Apache Kafka, and for a user without
 *  Describe on the cluster. */
export interface View
  extends Pick<ResponseOf<typeof describeCluster>, 'clusterId' | 'controllerId' | 'brokers' | 'status'> {
  /** controller.quorum.voters, if there is no status and the setting is in effect. */
  readonly staticVoters: readonly BrokerId[]
}

export type Status = View['status'][number]
export type Health = Status['health'][number]

/** A new connection to the address that a broker advertises. */
export interface Visit {
  readonly id: BrokerId
  readonly address: Address
  /** `rejected`: the TLS handshake or the login has failed. */
  readonly reach: 'answered' | 'rejected' | 'another cluster' | Listener
  readonly rejection?: Error
  /** Null unless the broker has answered. */
  readonly view: View | null
}

export interface QuorumReading extends Pick<MetadataQuorum, 'leaderId' | 'currentVoters' | 'observers'> {
  /** This machine's time before the request and after the response. */
  readonly beforeMs: TimestampMs
  readonly afterMs: TimestampMs
}

export interface Survey {
  readonly bootstrap: Address
  readonly bootstrapView: View
  /** Ordered by id. */
  readonly visits: readonly Visit[]
  /** The controller's own account. Null if no controller has responded. */
  readonly quorum: QuorumReading | 'denied' | null
  readonly atMs: TimestampMs
}

/** A running node fetches the metadata at least twice a second. */
export const FETCH_GAP_MS = 800

export function viewsOf({ bootstrapView, visits }: Survey): readonly View[] {
  return [...new Set([bootstrapView, ...visits.flatMap(each => each.view ?? [])])]
}

export function statusesOf(survey: Survey): readonly Status[] {
  const all = viewsOf(survey).flatMap(each => each.status)
  return [...new Map(all.map(each => [each.nodeId, each])).values()].sort((a, b) => a.nodeId - b.nodeId)
}

/** Such a voter is refused only when it registers. It still votes, and the other nodes exit if it is elected. */
export function oldVoterOf(statuses: readonly Status[]): BrokerId | undefined {
  const [newest] = statuses.toSorted((a, b) => b.metadataOffset - a.metadataOffset)
  return newest?.controllers.find(each => each.isOfOldRelease)?.nodeId
}

export function healthOf(survey: Survey, id: BrokerId): Health | undefined {
  return statusesOf(survey).find(each => each.nodeId === id)?.health[0]
}

/** According to the broker with the newest metadata. A broker that has no contact with the controller knows only an old
 *  verdict. */
export function degradationsOf(survey: Survey): readonly Degradation[] {
  const isInContact = ({ leaderId, controllers }: Status): boolean =>
    controllers.some(each => each.nodeId === leaderId && each.outcome === 'answered')
  const [newest] = statusesOf(survey)
    .filter(isInContact)
    .toSorted((a, b) => b.metadataOffset - a.metadataOffset)
  return newest?.health[0]?.degraded ?? []
}

/** How long ago the controller had a fetch from the node; infinite if it had none. Null if that is not known. */
export function unheardMs(quorum: Survey['quorum'], id: BrokerId): number | null {
  if (quorum === null || quorum === 'denied') return null
  const all = [...quorum.currentVoters, ...quorum.observers]
  // The leader reports its current time as its own last fetch.
  const nowMs = Math.max(...all.map(each => each.lastFetchTimestamp))
  const lastMs = Math.max(-1, ...all.filter(each => each.replicaId === id).map(each => each.lastFetchTimestamp))
  return lastMs < 0 ? Number.POSITIVE_INFINITY : nowMs - lastMs
}

export function isHeard(quorum: Survey['quorum'], id: BrokerId): boolean {
  return (unheardMs(quorum, id) ?? FETCH_GAP_MS) < FETCH_GAP_MS
}
