// The life cycle of a broker in the cluster (KIP-631; metadata/.../ClusterControlManager.java,
// ReplicationControlManager.java). A broker is fenced when it registers, unfenced once it has read its own
// registration, and fenced again when it stops or sends no heartbeats. When a new process of a broker registers, the
// broker first loses all leaderships. So the leader epoch of a partition increases before the broker leads that
// partition again. As a result, two different records never have both the same leader epoch and the same offset.

import { LOST_DIRECTORY, UNASSIGNED_DIRECTORY } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { brokerHeartbeat } from '../../../protocol/messages/broker-heartbeat.ts'
import type { brokerRegistration } from '../../../protocol/messages/broker-registration.ts'
import { oldReleaseRefusal } from '../../../protocol/previous-release.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { type BrokerId, type Offset, type Uuid, ZERO_UUID } from '../../../protocol/types.ts'
import type { Broker, MetadataImage } from '../../metadata/image.ts'
import { isPromoted, mirrorsOf } from '../../metadata/mirror-state.ts'
import { kafkaJoinRefusal } from '../../metadata/own-features.ts'
import { directoryOf, isDirectoryOnline, NO_LEADER } from '../../metadata/partition.ts'
import { isOfOldRelease, runsKafka } from '../../metadata/programs.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { droppedForKafka, raisedMinIsr } from '../activation.ts'
import {
  brokerEpochRefusal,
  type Decision,
  DONE,
  isActive,
  isElrEnabled,
  type Outcome,
  type Rules,
  recordFor,
  refused
} from '../decision.ts'
import { uncleanReturnRecords } from '../deletions/soft-deleted-entries.ts'
import { isrAfterDeparture } from '../elections/isr-departure.ts'
import { featureRefusal } from '../features/features.ts'
import { decideSickReplicas } from '../health/sick-replicas.ts'
import { tieredTopics } from '../object-store/tiering-checks.ts'
import type { GrowthReport } from '../partitions/added-replicas.ts'
import { changeAllPartitions } from '../partitions/all-partitions.ts'

export interface Registered extends Outcome {
  readonly brokerEpoch: number
}

const RESERVED_DIRECTORIES: ReadonlySet<Uuid> = new Set([ZERO_UUID, UNASSIGNED_DIRECTORY, LOST_DIRECTORY])
const FENCE = 1
/** The first metadata.version that has cordoned log directories (4.3-IV0). */
const LEVEL_WITH_CORDONED = 30
const UNFENCE = -1

/** Registers a broker. `endOffset` is the end offset of the metadata log. The broker epoch is the offset that the
 *  registration record will get. */
export function decideRegisterBroker(
  image: MetadataImage,
  request: RequestOf<typeof brokerRegistration>,
  o: { readonly clusterId: string; readonly endOffset: Offset; readonly hasSession: boolean },
  rules: Rules
): Decision<Registered> {
  const refusal = registrationRefusal(image, request, o)
  if (refusal) return { records: [], response: { ...refusal, brokerEpoch: -1 } }
  const { brokerId, incarnationId } = request
  const existing = image.brokers.get(brokerId)
  const isSameIncarnation = existing?.incarnationId === incarnationId
  // A broker sends its previous epoch only if it knows of no lost record (KIP-966). An old snapshot of its disk has
  // that epoch too, so the broker stays eligible, but leads only after a comparison of the logs (leaderless.ts).
  const isClean = request.previousBrokerEpoch === existing?.brokerEpoch || !isElrEnabled(image)
  // Call decideReturn for every new process, even if the broker has no registration: after a broker was unregistered,
  // partitions may still list its id and its old directory.
  const returned = isSameIncarnation ? [] : decideReturn(image, brokerId, { isClean, logDirs: request.logDirs }, rules)
  const records = runsKafka(request) ? droppedForKafka(image).concat(returned) : returned
  const mayHaveLostRecords = !isSameIncarnation && request.previousBrokerEpoch !== existing?.brokerEpoch
  if (mayHaveLostRecords && !runsKafka(request)) records.push(...uncleanReturnRecords(image, brokerId))
  if (!isSameIncarnation) records.push(...raisedMinIsr(image, request))
  const brokerEpoch = isSameIncarnation ? existing.brokerEpoch : o.endOffset + records.length
  records.push(
    recordFor(image)('RegisterBrokerRecord', {
      brokerId,
      incarnationId,
      brokerEpoch,
      endPoints: request.listeners,
      features: request.features,
      rack: request.rack,
      machine: request.machine,
      nameRules: request.nameRules,
      fenced: isSameIncarnation ? existing.fenced : true,
      inControlledShutdown: isSameIncarnation && existing.inControlledShutdown,
      logDirs: request.logDirs
    })
  )
  return { records, response: { ...DONE, brokerEpoch } }
}

/** Changes the partitions of a broker when a new process of this broker registers. The broker leaves all in-sync sets,
 *  because the new process must lead only in higher epochs. A broker that might have lost records is also removed from
 *  the eligible leader replicas.
 *
 *  If the directory of a replica is gone, the replica starts empty in the broker's current directory. (In Kafka, the
 *  broker requests this with AssignReplicasToDirs.) If the partition has other replicas, the broker with the empty
 *  replica also stops being the last known leader. Otherwise that broker could be elected, even with unclean elections
 *  disabled, and the other replicas would truncate their logs to match its empty log. (Kafka forgets the last known
 *  leader only when a new leader is elected.) */
function decideReturn(
  image: MetadataImage,
  brokerId: BrokerId,
  { isClean, logDirs }: { readonly isClean: boolean; readonly logDirs: readonly Uuid[] },
  rules: Rules
): MetadataRecord[] {
  const newDirectory = logDirs.length === 1 ? logDirs[0]! : UNASSIGNED_DIRECTORY
  return changeAllPartitions(image, rules, allBut(image, brokerId), partition => {
    if (!partition.replicas.includes(brokerId)) return null
    // A replica that the broker has reported as lost stays marked as lost until the broker assigns the replica to a
    // directory again (replica-directories.ts).
    const keepsDirectory =
      isDirectoryOnline(partition, brokerId, logDirs) || directoryOf(partition, brokerId) === LOST_DIRECTORY
    const isComplete = isClean && keepsDirectory
    const counts = partition.isr.includes(brokerId) || partition.leader === brokerId
    if (keepsDirectory && !counts && (isComplete || !partition.elr.includes(brokerId))) return null
    return {
      isr: isrAfterDeparture(image, partition, { brokerId, isComplete }, rules),
      ...(isComplete ? {} : { uncleanReplicas: [brokerId] }),
      ...(keepsDirectory ? {} : { directories: new Map([[brokerId, newDirectory]]) }),
      ...(keepsDirectory || partition.replicas.length === 1 ? {} : { emptyReplicas: [brokerId] })
    }
  })
}

function registrationRefusal(
  image: MetadataImage,
  request: RequestOf<typeof brokerRegistration>,
  o: { readonly clusterId: string; readonly hasSession: boolean }
): Outcome | null {
  if (request.clusterId !== o.clusterId) {
    const message = `Expected cluster ID ${o.clusterId}, but got cluster ID ${request.clusterId}`
    return refused(ErrorCode.INCONSISTENT_CLUSTER_ID, message)
  }
  if (isOfOldRelease(request)) return oldBrokerRefusal(request.brokerId)
  const existing = image.brokers.get(request.brokerId)
  if (existing && o.hasSession && existing.incarnationId !== request.incarnationId) {
    return refused(ErrorCode.DUPLICATE_BROKER_REGISTRATION, 'Another broker is registered with that broker id.')
  }
  const invalid = (message: string) => refused(ErrorCode.INVALID_REGISTRATION, message)
  // Negative ids are refused, because -1 means "no leader" in metadata records.
  if (request.brokerId < 0) return invalid(`Invalid broker ID ${request.brokerId} in request`)
  if (request.logDirs.length === 0) return invalid('No directories specified in request')
  if (request.logDirs.some(id => RESERVED_DIRECTORIES.has(id))) return invalid('Reserved directory ID in request')
  if (new Set(request.logDirs).size < request.logDirs.length) return invalid('Duplicate directory ID in request')
  for (const other of image.brokers.values()) {
    const taken =
      other.brokerId === request.brokerId ? undefined : other.logDirs.find(id => request.logDirs.includes(id))
    if (taken !== undefined) return invalid(`Broker ${other.brokerId} is already registered with directory ${taken}`)
  }
  for (const [name, level] of image.features) {
    const range = request.features.find(feature => feature.name === name)
    const misfit = featureRefusal(name, level, range && [range.minSupportedVersion, range.maxSupportedVersion])
    if (misfit) return refused(ErrorCode.UNSUPPORTED_VERSION, misfit)
  }
  if (!runsKafka(request)) return null
  const ofKafka = kafkaJoinRefusal(image, request.brokerId)
  if (ofKafka !== null) return refused(ErrorCode.UNSUPPORTED_VERSION, ofKafka)
  if (tieredTopics(image).length > 0)
    return refused(
      ErrorCode.UNSUPPORTED_VERSION,
      'The cluster has tiered topics, and the broker has no tiered storage.'
    )
  if (!mirrorsOf(image).every(isPromoted))
    return refused(
      ErrorCode.UNSUPPORTED_VERSION,
      'The cluster has a mirror, and the broker would accept writes to its topics.'
    )
  return null
}

function oldBrokerRefusal(brokerId: BrokerId): Outcome {
  return refused(ErrorCode.UNSUPPORTED_VERSION, oldReleaseRefusal(`broker ${brokerId}`))
}

export interface Heartbeat extends Outcome {
  readonly isCaughtUp: boolean
  readonly isFenced: boolean
  readonly isInControlledShutdown: boolean
  readonly shouldShutDown: boolean
}

/** Decides the next state of a broker (BrokerHeartbeatManager.calculateNextBrokerState). `othersOffset` is the metadata
 *  offset up to which all other active brokers have read. `shutdownOffset` is the offset at which a stopping broker had
 *  given up its leaderships. Once `othersOffset` reaches `shutdownOffset`, no other broker considers the stopping
 *  broker a leader, so the stopping broker may exit. */
export function decideHeartbeat(
  image: MetadataImage,
  request: Omit<RequestOf<typeof brokerHeartbeat>, 'health' | 'degraded' | 'controllerEpoch' | keyof GrowthReport>,
  o: { readonly othersOffset: Offset; readonly shutdownOffset: Offset | null },
  rules: Rules
): Decision<Heartbeat> {
  const { brokerId, wantFence, wantShutDown } = request
  const broker = image.brokers.get(brokerId)
  // A broker of an old release may have registered with an earlier controller.
  const refusal =
    brokerEpochRefusal(image, brokerId, request.brokerEpoch) ??
    (broker && isOfOldRelease(broker) ? oldBrokerRefusal(brokerId) : null)
  if (refusal || !broker) {
    const fenced = { isCaughtUp: false, isFenced: true, isInControlledShutdown: false, shouldShutDown: false }
    return { records: [], response: { ...(refusal ?? refused(ErrorCode.BROKER_ID_NOT_REGISTERED)), ...fenced } }
  }
  const isCaughtUp = request.currentMetadataOffset >= broker.brokerEpoch
  const { fenced: isFenced, inControlledShutdown: isInControlledShutdown } = broker
  const stays = { ...DONE, isCaughtUp, isFenced, isInControlledShutdown, shouldShutDown: false }
  const unchanged = { records: [], response: stays }
  const fence = (shouldShutDown: boolean): Decision<Heartbeat> => {
    const records = isFenced ? [] : decideFence(image, brokerId, rules)
    return { records, response: { ...stays, isFenced: true, shouldShutDown } }
  }
  if (wantShutDown && (isFenced || wantFence)) return fence(true)
  if (isInControlledShutdown && !isFenced) {
    // After a controller failover, `shutdownOffset` is null. The broker waits until the new controller has set that
    // offset.
    const { shutdownOffset, othersOffset } = o
    if (leadsAny(image, brokerId) || shutdownOffset === null || othersOffset < shutdownOffset) return unchanged
    return fence(true)
  }
  if (wantShutDown) {
    if (!leadsAny(image, brokerId)) {
      // Without the first record, the other brokers would take this stop for a crash.
      const { records, response } = fence(true)
      return { records: [stoppingRecord(image, brokerId), ...records], response }
    }
    const records = decideControlledShutdown(image, brokerId, rules)
    return { records, response: { ...stays, isInControlledShutdown: true } }
  }
  if (wantFence || hasNoOnlineDirectory(broker, request.offlineLogDirs)) return fence(false)
  const offline = decideOfflineDirectories(image, broker, request.offlineLogDirs, rules)
  if (offline.length > 0) return { records: offline, response: stays }
  const cordoned = cordonedChange(image, broker, request.cordonedLogDirs)
  if (cordoned) return { records: [cordoned], response: stays }
  const sick = isFenced ? [] : decideSickReplicas(image, broker, request, rules)
  if (sick.length > 0) return { records: sick, response: stays }
  if (!isFenced || !isCaughtUp) return unchanged
  const records = decideUnfence(image, brokerId, rules)
  return { records, response: { ...stays, isFenced: false } }
}

/** Fences the broker, removes it from all in-sync sets, and elects new leaders for the partitions that it led. */
export function decideFence(image: MetadataImage, brokerId: BrokerId, rules: Rules): MetadataRecord[] {
  const brokerEpoch = image.brokers.get(brokerId)?.brokerEpoch ?? -1
  const fenced = recordFor(image)('BrokerRegistrationChangeRecord', { brokerId, brokerEpoch, fenced: FENCE })
  return [...withoutBroker(image, brokerId, 'gone', rules), fenced]
}

/** Unfences the broker, and makes it the leader of the partitions of which it has the only replica. */
function decideUnfence(image: MetadataImage, brokerId: BrokerId, rules: Rules): MetadataRecord[] {
  const brokerEpoch = image.brokers.get(brokerId)?.brokerEpoch ?? -1
  const records = [recordFor(image)('BrokerRegistrationChangeRecord', { brokerId, brokerEpoch, fenced: UNFENCE })]
  const isLive = (id: BrokerId) => id === brokerId || isActive(image.brokers.get(id))
  const elections = changeAllPartitions(image, rules, isLive, ({ leader, replicas }) =>
    leader === NO_LEADER && replicas.length === 1 && replicas.includes(brokerId) ? {} : null
  )
  return records.concat(elections)
}

/** Whether all directories of the broker have failed. A broker without a working directory is fenced. */
function hasNoOnlineDirectory({ logDirs }: Broker, offline: readonly Uuid[]): boolean {
  return logDirs.length > 0 && logDirs.every(directory => offline.includes(directory))
}

/** Handles the failed log directories of a broker: the replicas in them leave their in-sync sets, and other brokers
 *  take over as leaders (KIP-858). */
function decideOfflineDirectories(
  image: MetadataImage,
  { brokerId, brokerEpoch, logDirs }: Broker,
  offline: readonly Uuid[],
  rules: Rules
): MetadataRecord[] {
  const remaining = logDirs.filter(directory => !offline.includes(directory))
  if (remaining.length === logDirs.length) return []
  const records = changeAllPartitions(image, rules, allBut(image, brokerId), partition => {
    if (!partition.isr.includes(brokerId) && partition.leader !== brokerId) return null
    if (isDirectoryOnline(partition, brokerId, remaining)) return null
    return { isr: partition.isr.filter(one => one !== brokerId) }
  })
  records.push(recordFor(image)('BrokerRegistrationChangeRecord', { brokerId, brokerEpoch, logDirs: remaining }))
  return records
}

/** Returns a record if the broker's list of cordoned directories has changed, otherwise null. A cordoned directory
 *  takes no new replicas (KIP-1066). */
export function cordonedChange(
  image: MetadataImage,
  { brokerId, brokerEpoch, cordonedLogDirs: known }: Broker,
  cordonedLogDirs: readonly Uuid[] | null
): MetadataRecord | null {
  if (cordonedLogDirs === null || image.metadataVersion < LEVEL_WITH_CORDONED) return null
  if (`${cordonedLogDirs.toSorted()}` === `${(known ?? []).toSorted()}`) return null
  return recordFor(image)('BrokerRegistrationChangeRecord', { brokerId, brokerEpoch, cordonedLogDirs })
}

function decideControlledShutdown(image: MetadataImage, brokerId: BrokerId, rules: Rules): MetadataRecord[] {
  return [stoppingRecord(image, brokerId), ...withoutBroker(image, brokerId, 'gone', rules)]
}

function stoppingRecord(image: MetadataImage, brokerId: BrokerId): MetadataRecord {
  const brokerEpoch = image.brokers.get(brokerId)?.brokerEpoch ?? -1
  return recordFor(image)('BrokerRegistrationChangeRecord', { brokerId, brokerEpoch, inControlledShutdown: 1 })
}

export function decideUnregisterBroker(image: MetadataImage, brokerId: BrokerId, rules: Rules): Decision<Outcome> {
  const broker = image.brokers.get(brokerId)
  if (!broker) {
    const message = `Broker ID ${brokerId} is not currently registered`
    return { records: [], response: refused(ErrorCode.BROKER_ID_NOT_REGISTERED, message) }
  }
  const records = withoutBroker(image, brokerId, 'lost-records', rules)
  records.push(recordFor(image)('UnregisterBrokerRecord', { brokerId, brokerEpoch: broker.brokerEpoch }))
  return { records, response: DONE }
}

/** Removes a broker from all in-sync sets, so that other replicas become leaders in its place. With 'lost-records',
 *  also removes the broker from the eligible leader replicas. */
function withoutBroker(
  image: MetadataImage,
  brokerId: BrokerId,
  how: 'gone' | 'lost-records',
  rules: Rules
): MetadataRecord[] {
  return changeAllPartitions(image, rules, allBut(image, brokerId), partition => {
    const isEligible = how === 'lost-records' && partition.elr.includes(brokerId)
    if (!partition.isr.includes(brokerId) && partition.leader !== brokerId && !isEligible) return null
    const isr = isrAfterDeparture(image, partition, { brokerId, isComplete: how === 'gone' }, rules)
    return how === 'lost-records' ? { isr, uncleanReplicas: [brokerId] } : { isr }
  })
}

function allBut(image: MetadataImage, brokerId: BrokerId): (id: BrokerId) => boolean {
  return id => id !== brokerId && isActive(image.brokers.get(id))
}

function leadsAny(image: MetadataImage, brokerId: BrokerId): boolean {
  return [...image.topicsById.values()].some(({ partitions }) => partitions.some(each => each.leader === brokerId))
}
