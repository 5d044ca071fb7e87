// UpdateFeatures: changes the finalised levels of the cluster (KIP-584, KIP-778;
// metadata/.../FeatureControlManager.java). All updates of a request are made, or none. A level is accepted only if
// every registered broker and every voter supports it, and the levels are compatible with each other.

import { ResourceType } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { UPGRADE_WITH_DEAD_VOTERS, type updateFeatures } from '../../../protocol/messages/update-features.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { KRAFT_VERSION } from '../../quorum/voters.ts'
import { type Decision, DONE, type Outcome, type Rules, recordFor, refused } from '../decision.ts'
import { dropElr } from '../partitions/partition-change.ts'
import { FEATURES, LEVEL_WITH_CONTROLLERS } from './features.ts'

type Request = RequestOf<typeof updateFeatures>
type Update = Request['featureUpdates'][number]
type Response = ResponseDraft<typeof updateFeatures>

/** FeatureUpdate.UpgradeType */
const UPGRADE = 1
const SAFE_DOWNGRADE = 2
const UNSAFE_DOWNGRADE = 3

const METADATA_VERSION_NAME = 'metadata.version'
const ELR_NAME = 'eligible.leader.replicas.version'
const MIN_ISR = 'min.insync.replicas'
/** 4.0-IV1: partition records contain eligible leader replicas. */
const LEVEL_WITH_ELR = 23
/** The metadata format changed at these levels of metadata.version (MetadataVersion.didMetadataChange). A downgrade to
 *  below any of these levels is not possible, because lower levels cannot represent the metadata. */
const LEVELS_OF_CHANGE: readonly number[] = [7, 8, 11, 13, 14, 15, 17, 23, 30, 32, 33]

interface Cluster {
  /** All nodes that may become the controller: each of them has to report its supported levels. */
  readonly voters: readonly BrokerId[]
  /** The current kraft.version. The quorum stores it in control records, so an update of kraft.version is validated
   *  here but produces no metadata record. */
  readonly kraftVersion: number
}

/** The response always contains a result for each feature. From version 2 on, the codec omits these results. */
export function decideUpdateFeatures(
  image: MetadataImage,
  request: Pick<Request, 'featureUpdates' | 'validateOnly'>,
  cluster: Cluster,
  rules: Rules
): Decision<Response> {
  const { featureUpdates, validateOnly } = request
  const levels = new Map(image.features)
  for (const { feature, maxVersionLevel } of featureUpdates) levels.set(feature, maxVersionLevel)
  for (const update of featureUpdates) {
    const refusal = refusalOf(image, update, levels, cluster)
    if (refusal === null) continue
    const message = `Invalid update version ${update.maxVersionLevel} for feature ${update.feature}. ${refusal}`
    const outcome: Outcome = refused(
      ErrorCode.INVALID_UPDATE_VERSION,
      `The update failed for all features since the following feature had an error: ${message}`
    )
    return { records: [], response: outcome }
  }
  const results = featureUpdates.map(({ feature }) => ({ feature, ...DONE }))
  const records = validateOnly ? [] : recordsOf(image, featureUpdates, rules)
  return { records, response: { ...DONE, results } }
}

/** Null if the update is possible, otherwise the error. `levels` contains the levels of all features after the
 *  update. */
function refusalOf(
  image: MetadataImage,
  { feature, maxVersionLevel: level, upgradeType, allowDowngrade }: Update,
  levels: ReadonlyMap<string, number>,
  cluster: Cluster
): string | null {
  const isWithDeadVoters = feature === KRAFT_VERSION && upgradeType === UPGRADE_WITH_DEAD_VOTERS
  const kind = allowDowngrade ? SAFE_DOWNGRADE : isWithDeadVoters ? UPGRADE : upgradeType
  if (kind !== UPGRADE && kind !== SAFE_DOWNGRADE && kind !== UNSAFE_DOWNGRADE) {
    return 'The controller does not support the given upgrade type.'
  }
  if (level < 0) return 'A feature version cannot be less than 0.'
  const unsupported = unsupportedBy(image, feature, level, cluster)
  if (unsupported !== null) return unsupported
  const present = feature === KRAFT_VERSION ? cluster.kraftVersion : (image.features.get(feature) ?? 0)
  if (level < present && feature === KRAFT_VERSION) return `${KRAFT_VERSION} cannot be downgraded.`
  if (level < present && kind === UPGRADE) {
    return "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
  }
  if (level > present && kind !== UPGRADE) return "Can't downgrade to a newer version."
  if (feature === METADATA_VERSION_NAME && LEVELS_OF_CHANGE.some(change => change > level && change <= present)) {
    return kind === UNSAFE_DOWNGRADE
      ? 'Unsafe metadata downgrade is not supported in this version.'
      : 'Refusing to perform the requested downgrade because it might delete metadata information.'
  }
  const metadataVersion = levels.get(METADATA_VERSION_NAME) ?? 0
  const needsElr = (levels.get(ELR_NAME) ?? 0) > 0 && (feature === ELR_NAME || feature === METADATA_VERSION_NAME)
  if (!needsElr || metadataVersion >= LEVEL_WITH_ELR) return null
  return `${ELR_NAME} needs ${METADATA_VERSION_NAME} ${LEVEL_WITH_ELR} or higher.`
}

/** Describes the nodes that do not support a level; returns null if all support it. Every node supports level 0, which
 *  means that the feature is not used. */
function unsupportedBy(image: MetadataImage, feature: string, level: number, { voters }: Cluster): string | null {
  const lives = (low: number, high: number): boolean =>
    level === 0 ? feature !== METADATA_VERSION_NAME : level >= low && level <= high
  const own = FEATURES.find(({ name }) => name === feature)
  if (!own) return 'The controller does not support this feature.'
  if (!lives(own.minVersion, own.maxVersion)) {
    return `The controller only supports versions ${own.minVersion}-${own.maxVersion}`
  }
  for (const { brokerId, features } of image.brokers.values()) {
    const range = features.find(({ name }) => name === feature)
    if (lives(range?.minSupportedVersion ?? 0, range?.maxSupportedVersion ?? 0)) continue
    return range
      ? `Broker ${brokerId} only supports versions ${range.minSupportedVersion}-${range.maxSupportedVersion}`
      : `Broker ${brokerId} does not support this feature.`
  }
  for (const { controllerId, features } of image.controllers.values()) {
    const range = features.find(({ name }) => name === feature)
    if (lives(range?.minSupportedVersion ?? 0, range?.maxSupportedVersion ?? 0)) continue
    return range
      ? `Controller ${controllerId} only supports versions ${range.minSupportedVersion}-${range.maxSupportedVersion}`
      : `Controller ${controllerId} does not support this feature.`
  }
  if (image.metadataVersion < LEVEL_WITH_CONTROLLERS) return null
  const silent = voters.find(id => !image.controllers.has(id))
  return silent === undefined ? null : `controller ${silent} has not registered, and may not support this feature`
}

function recordsOf(image: MetadataImage, updates: readonly Update[], rules: Rules): MetadataRecord[] {
  const make = recordFor(image)
  return updates.flatMap(({ feature, maxVersionLevel }) => {
    const present = image.features.get(feature) ?? 0
    if (maxVersionLevel === present || feature === KRAFT_VERSION) return []
    const level = make('FeatureLevelRecord', { name: feature, featureLevel: maxVersionLevel })
    if (feature !== ELR_NAME) return [level]
    return [level, ...(maxVersionLevel > 0 ? oneMinIsr(image, rules) : dropElr(image))]
  })
}

/** Returns the records that set one cluster-wide min.insync.replicas and remove the values of single brokers. Eligible
 *  leader replicas require this (ConfigurationControlManager, ELR safety records). */
function oneMinIsr(image: MetadataImage, rules: Rules): MetadataRecord[] {
  const make = recordFor(image)
  const resource = { resourceType: ResourceType.BROKER, name: MIN_ISR }
  const cluster = image.configs(ResourceType.BROKER, '').has(MIN_ISR)
    ? []
    : [make('ConfigRecord', { ...resource, resourceName: '', value: String(rules.minInsyncReplicas(new Map())) })]
  const brokers = [...image.configResources()].filter(
    ({ resourceType, resourceName }) =>
      resourceType === ResourceType.BROKER &&
      resourceName !== '' &&
      image.configs(resourceType, resourceName).has(MIN_ISR)
  )
  return [
    ...cluster,
    ...brokers.map(({ resourceName }) => make('ConfigRecord', { ...resource, resourceName, value: null }))
  ]
}
