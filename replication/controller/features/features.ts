// Features of the cluster (KIP-584, KIP-1022): the levels that this broker supports, the initial levels of a new
// cluster, and the check whether this broker supports the finalised levels of its cluster. The broker offers only
// levels that moldau implements, because clients choose their protocols by the finalised levels.

import { MoldauError } from '../../../protocol/failure.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type MetadataRecord, recordAt } from '../../metadata/records.ts'
import { KRAFT_VERSION, KRAFT_VERSIONS } from '../../quorum/voters.ts'

export interface Feature {
  readonly name: string
  readonly minVersion: number
  readonly maxVersion: number
  /** The level of a newly formatted cluster. */
  readonly initial: number
}

/** The lowest supported level is 3.3-IV3, the first one for production use. The highest one is 4.4-IV2, the level at
 *  which Kafka 4.4 formats directories. */
const METADATA_VERSION_MIN = 7
export const METADATA_VERSION = 33
/** The first levels of metadata.version with these records. Below them, Apache Kafka cannot write a snapshot of metadata
 *  that has such a record. */
export const LEVEL_WITH_SCRAM = 11
export const LEVEL_WITH_TOKENS = 14
export const LEVEL_WITH_CONTROLLERS = 15
export const TRANSACTION_VERSION = 'transaction.version'
/** A voter of Apache Kafka that does not support this metadata.version may lack the LATER_FEATURES. */
const LEVEL_OF_LATER_FEATURES = 33
const LATER_FEATURES = [TRANSACTION_VERSION, 'group.version', 'share.version', 'streams.version']

export const FEATURES: readonly Feature[] = [
  {
    name: 'metadata.version',
    minVersion: METADATA_VERSION_MIN,
    maxVersion: METADATA_VERSION,
    initial: METADATA_VERSION
  },
  { name: KRAFT_VERSION, minVersion: 0, maxVersion: KRAFT_VERSIONS.maxSupportedVersion, initial: 0 },
  { name: 'eligible.leader.replicas.version', minVersion: 0, maxVersion: 1, initial: 1 },
  { name: 'group.version', minVersion: 0, maxVersion: 1, initial: 1 },
  { name: TRANSACTION_VERSION, minVersion: 0, maxVersion: 2, initial: 2 },
  { name: 'share.version', minVersion: 0, maxVersion: 2, initial: 2 },
  { name: 'streams.version', minVersion: 0, maxVersion: 1, initial: 1 }
]

/** Checks a feature level of the cluster. `range` contains the levels that a node supports. Returns the error, or null
 *  if the node supports the level. */
export function featureRefusal(
  name: string,
  level: number,
  range: readonly [minVersion: number, maxVersion: number] = [0, 0]
): string | null {
  if (level === 0 || (level >= range[0] && level <= range[1])) return null
  return `the cluster has ${name} at ${level}, outside of the supported range ${range[0]}-${range[1]}`
}

/** Throws ERR_WRONG_DIRECTORY if the cluster uses a feature level that this moldau does not support. Ignoring the
 *  records of an unsupported level would lose data. */
export function checkFeatures(image: MetadataImage): void {
  for (const [name, level] of image.features) {
    const own = FEATURES.find(feature => feature.name === name)
    const refusal = featureRefusal(name, level, own && [own.minVersion, own.maxVersion])
    if (refusal !== null) throw new MoldauError('ERR_WRONG_DIRECTORY', `${refusal}: this data needs a later moldau`)
  }
}

/** A node must support the cluster's metadata.version. At the highest level, all nodes know this release's requests. */
export function mayHaveOlderNodes(image: MetadataImage): boolean {
  return image.metadataVersion < METADATA_VERSION
}

/** The initial levels of a new cluster, metadata.version first, as in a formatted directory. */
export function initialFeatureRecords(): MetadataRecord[] {
  return FEATURES.filter(feature => feature.initial > 0).map(({ name, initial }) =>
    recordAt(METADATA_VERSION, 'FeatureLevelRecord', { name, featureLevel: initial })
  )
}

/** Adapts the bootstrap records of a new cluster to a voter that supports at most `metadataVersion`: lowers
 *  metadata.version to that level, and drops the features that the voter does not know. */
export function upToLevel(records: readonly MetadataRecord[], metadataVersion: number): MetadataRecord[] {
  const isSupported = (entry: MetadataRecord): boolean =>
    metadataVersion >= LEVEL_OF_LATER_FEATURES ||
    entry.type !== 'FeatureLevelRecord' ||
    !LATER_FEATURES.includes(entry.record.name)
  return records.filter(isSupported).map(entry => {
    const isTooHigh =
      entry.type === 'FeatureLevelRecord' &&
      entry.record.name === 'metadata.version' &&
      entry.record.featureLevel > metadataVersion
    if (!isTooHigh) return entry
    return recordAt(metadataVersion, 'FeatureLevelRecord', { name: 'metadata.version', featureLevel: metadataVersion })
  })
}
