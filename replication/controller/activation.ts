// The records that a controller writes when it becomes active (metadata/.../ActivationRecordsGenerator.java): the first
// records and the id of a new cluster, and the controller's own registration with its addresses and supported features
// (KIP-919).

import { ResourceType } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { controllerRegistration } from '../../protocol/messages/controller-registration.ts'
import { oldReleaseRefusal } from '../../protocol/previous-release.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import type { BrokerId, Uuid } from '../../protocol/types.ts'
import { REPLICA_STATE } from '../metadata/feature-state.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { givenMinIsrOf, MIN_ISR, minIsrMark } from '../metadata/min-isr.ts'
import { droppedStoreEntries, kafkaJoinRefusal } from '../metadata/own-features.ts'
import { isOfOldRelease, KNOWS_HEALTH, machineMarks, RELEASE_MARKS, runsKafka } from '../metadata/programs.ts'
import { type MetadataRecord, recordAt } from '../metadata/records.ts'
import { type Decision, DONE, type Outcome, type Rules, refused } from './decision.ts'
import { droppedSoftDeletedEntries } from './deletions/soft-deleted-entries.ts'
import { FEATURES, initialFeatureRecords, LEVEL_WITH_CONTROLLERS, upToLevel } from './features/features.ts'
import { KNOWS_TIERING } from './object-store/tiering-checks.ts'

/** The first metadata.version that has UnregisterControllerRecord (4.4-IV2). */
const LEVEL_WITH_UNREGISTRATION = 33

export interface Endpoint {
  readonly name: string
  readonly host: string
  readonly port: number
  /** SecurityProtocol.java: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL. */
  readonly securityProtocol: number
}

/** The registration of a controller (KIP-919). */
export interface ControllerFacts {
  readonly nodeId: BrokerId
  readonly incarnationId: Uuid
  readonly isBroker: boolean
  /** The min.insync.replicas in the node's own settings. Absent or 0: none. */
  readonly givenMinIsr?: number
  /** moldau.machine */
  readonly machine?: string | null
  readonly controllerEndPoints: readonly Endpoint[]
}

export interface ActivationFacts extends ControllerFacts {
  /** The static min.insync.replicas of this node. This value becomes the setting of the whole cluster, because eligible
   *  leader replicas need a common value (KIP-966). */
  readonly minInsyncReplicas: number
  /** The records with which this directory was formatted. They are the first records of a new cluster. */
  readonly bootstrap: readonly MetadataRecord[]
  /** The highest metadata.version that all voters support. A new cluster begins with at most this version. */
  readonly commonLevel: number
  /** Returns a new cluster id. Called only if the metadata does not contain one yet. */
  readonly newClusterId: () => Uuid
}

/** The name of the setting that stores the cluster id. The setting is cluster-wide, so a node with an empty directory
 *  learns the id when it fetches the metadata. */
export const CLUSTER_ID = 'moldau.cluster.id'

export function clusterIdOf(image: MetadataImage): Uuid | null {
  return image.configs(ResourceType.BROKER, '').get(CLUSTER_ID) ?? null
}

export function decideActivation(image: MetadataImage, facts: ActivationFacts): Decision<null> {
  const records: MetadataRecord[] = []
  let level = image.metadataVersion
  const setForAll = (name: string, value: string) => {
    const setting = { resourceType: ResourceType.BROKER, resourceName: '', name, value }
    records.push(recordAt(level, 'ConfigRecord', setting))
  }
  if (image.isInTransaction) {
    // The previous controller failed during a metadata transaction. Abort that transaction, so that the following
    // records do not become part of it.
    records.push(recordAt(level, 'AbortTransactionRecord', { reason: 'Controller failover' }))
  }
  if (level === 0) {
    const first = facts.bootstrap.length > 0 ? facts.bootstrap : initialFeatureRecords()
    records.push(...upToLevel(first, facts.commonLevel))
    level = featureLevel(records, 'metadata.version')
    if (featureLevel(records, 'eligible.leader.replicas.version') > 0) {
      setForAll('min.insync.replicas', String(facts.minInsyncReplicas))
    }
  }
  if (clusterIdOf(image) === null) setForAll(CLUSTER_ID, facts.newClusterId())
  const { nodeId, incarnationId, controllerEndPoints } = facts
  if (level >= LEVEL_WITH_CONTROLLERS && image.controllers.get(nodeId)?.incarnationId !== incarnationId) {
    const features = controllerFeatures(facts.isBroker, facts.givenMinIsr, facts.machine)
    records.push(
      ...raisedMinIsr(image, { features }),
      registered(level, nodeId, incarnationId, controllerEndPoints, features)
    )
  }
  return { records, response: null }
}

/** A controller registers its addresses when it joins the quorum (ClusterControlManager.registerController). */
export function decideRegisterController(
  image: MetadataImage,
  request: RequestOf<typeof controllerRegistration>
): Decision<Outcome> {
  const { controllerId, incarnationId, listeners, features } = request
  if (isOfOldRelease(request)) {
    // The node would take UNSUPPORTED_VERSION for a low metadata.version, and finish its start.
    const message = oldReleaseRefusal(`controller ${controllerId}`)
    return { records: [], response: refused(ErrorCode.INVALID_REGISTRATION, message) }
  }
  if (image.metadataVersion < LEVEL_WITH_CONTROLLERS) {
    const message = `Controllers register from metadata.version ${LEVEL_WITH_CONTROLLERS} on.`
    return { records: [], response: refused(ErrorCode.UNSUPPORTED_VERSION, message) }
  }
  if (image.controllers.get(controllerId)?.incarnationId === incarnationId) return { records: [], response: DONE }
  const record = registered(image.metadataVersion, controllerId, incarnationId, listeners, features)
  if (!runsKafka(request)) return { records: [...raisedMinIsr(image, request), record], response: DONE }
  const refusal = kafkaJoinRefusal(image, controllerId)
  if (refusal !== null) return { records: [], response: refused(ErrorCode.UNSUPPORTED_VERSION, refusal) }
  return { records: [...droppedForKafka(image), record], response: DONE }
}

/** Removes the entries that the snapshots of a registering node of Kafka would lack. */
export function droppedForKafka(image: MetadataImage): MetadataRecord[] {
  return droppedStoreEntries(image).concat(droppedSoftDeletedEntries(image), REPLICA_STATE.allRemovals(image))
}

/** For the first registration of a process: raises the cluster's min.insync.replicas to the value in the node's own
 *  settings. A higher value leaves the eligible leader replicas valid. A lower one might be that of a forgotten file. */
export function raisedMinIsr(image: MetadataImage, registration: Pick<Registration, 'features'>): MetadataRecord[] {
  const given = givenMinIsrOf(registration) ?? 0
  const stored = image.configs(ResourceType.BROKER, '').get(MIN_ISR)
  if (stored === undefined || given <= Number(stored)) return []
  const setting = { resourceType: ResourceType.BROKER, resourceName: '', name: MIN_ISR, value: String(given) }
  return [recordAt(image.metadataVersion, 'ConfigRecord', setting)]
}

/** Unregisters a controller that is permanently gone (KIP-1312; ClusterControlManager.unregisterController). */
export function decideUnregisterController(
  image: MetadataImage,
  controllerId: BrokerId,
  activeControllerId: BrokerId
): Decision<Outcome> {
  const refuse = (errorCode: number, message: string) => ({ records: [], response: refused(errorCode, message) })
  if (controllerId === activeControllerId) {
    return refuse(ErrorCode.INVALID_REQUEST, `Controller ${controllerId} is the active one.`)
  }
  if (image.metadataVersion < LEVEL_WITH_UNREGISTRATION) {
    const message = `Controllers can be unregistered from metadata.version ${LEVEL_WITH_UNREGISTRATION} on.`
    return refuse(ErrorCode.UNSUPPORTED_VERSION, message)
  }
  if (!image.controllers.has(controllerId)) {
    return refuse(ErrorCode.CONTROLLER_ID_NOT_REGISTERED, `No controller ${controllerId} is registered.`)
  }
  return { records: [recordAt(image.metadataVersion, 'UnregisterControllerRecord', { controllerId })], response: DONE }
}

type Registration = RequestOf<typeof controllerRegistration>

export const OWN_FEATURES: Registration['features'] = FEATURES.map(({ name, minVersion, maxVersion }) => ({
  name,
  minSupportedVersion: minVersion,
  maxSupportedVersion: maxVersion
}))

/** Marks a controller-only node. ControllerRegistration has no field for roles, and Kafka ignores unknown features. */
const WITHOUT_BROKER = { name: 'moldau.without.broker', minSupportedVersion: 0, maxSupportedVersion: 1 }

export function controllerFeatures(
  isBroker: boolean,
  givenMinIsr = 0,
  machine: string | null = null
): Registration['features'] {
  return [
    ...OWN_FEATURES,
    KNOWS_TIERING,
    KNOWS_HEALTH,
    ...RELEASE_MARKS,
    ...(isBroker ? [] : [WITHOUT_BROKER]),
    ...machineMarks(machine),
    minIsrMark(givenMinIsr)
  ]
}

/** Whether the node of a controller is also a broker. Null if the controller is not registered. */
function hasBrokerRole(image: MetadataImage, controllerId: BrokerId): boolean | null {
  return image.controllers.get(controllerId)?.features.every(({ name }) => name !== WITHOUT_BROKER.name) ?? null
}

/** The voters that run a broker, or are expected to. A voter that has not registered yet is expected to run a broker if
 *  another voter does, or if `isCombined` says that the calling node has both roles. */
export function combinedVoters(image: MetadataImage, voters: readonly BrokerId[], isCombined: boolean): BrokerId[] {
  const isExpected = isCombined || voters.some(id => hasBrokerRole(image, id))
  return voters.filter(id => hasBrokerRole(image, id) ?? isExpected)
}

/** The voters whose brokers are expected, and have not registered yet. */
export function awaitedVoters(
  image: MetadataImage,
  { voters, isCombined }: Pick<Rules, 'voters' | 'isCombined'>
): BrokerId[] {
  return combinedVoters(image, voters, isCombined).filter(id => !image.brokers.has(id))
}

function registered(
  level: number,
  controllerId: BrokerId,
  incarnationId: Uuid,
  endPoints: readonly Endpoint[],
  features: Registration['features']
): MetadataRecord {
  return recordAt(level, 'RegisterControllerRecord', { controllerId, incarnationId, endPoints, features })
}

function featureLevel(records: readonly MetadataRecord[], name: string): number {
  for (const entry of records) {
    if (entry.type === 'FeatureLevelRecord' && entry.record.name === name) return entry.record.featureLevel
  }
  return 0
}
