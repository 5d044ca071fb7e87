// Creates metadata records with all fields. The finalised metadata.version determines the version of a record, so that
// every node of the cluster can read the record (server-common/.../MetadataVersion.java). Each new record is encoded
// and decoded again, so that the image contains exactly the values that a node reads from the log after a restart.
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
  type MetadataDraft,
  type MetadataRecord,
  type MetadataType
} from '../../protocol/cluster/metadata.ts'

export type { MetadataRecord, MetadataType }
export type RecordOfType<T extends MetadataType> = Extract<MetadataRecord, { type: T }>['record']
export type DraftOfType<T extends MetadataType> = Extract<MetadataDraft, { type: T }>['record']

/** Levels of metadata.version at which a record got a new version. */
const LEVEL_3_4_IV0 = 8
const LEVEL_3_7_IV2 = 17
const LEVEL_4_0_IV1 = 23
const LEVEL_4_3_IV0 = 30

export function recordAt<T extends MetadataType>(
  metadataVersion: number,
  type: T,
  draft: DraftOfType<T>
): MetadataRecord {
  const version = versionOf(metadataVersion, type)
  return decodeMetadataRecord(encodeMetadataRecord({ type, version, record: draft } as MetadataDraft))
}

/** Equals `recordAt`. Version 2 stores every field, so the thousands of records of a new topic need not be encoded twice. */
export function partitionRecordAt(
  metadataVersion: number,
  record: Required<DraftOfType<'PartitionRecord'>>
): MetadataRecord {
  const type = 'PartitionRecord'
  const version = versionOf(metadataVersion, type)
  return version === 2 ? ({ type, version, record } as MetadataRecord) : recordAt(metadataVersion, type, record)
}

function versionOf(level: number, type: MetadataType): number {
  switch (type) {
    case 'RegisterBrokerRecord':
      if (level >= LEVEL_4_3_IV0) return 4
      if (level >= LEVEL_3_7_IV2) return 3
      return level >= LEVEL_3_4_IV0 ? 2 : 1
    case 'PartitionRecord':
    case 'PartitionChangeRecord':
      if (level >= LEVEL_4_0_IV1) return 2
      return level >= LEVEL_3_7_IV2 ? 1 : 0
    case 'BrokerRegistrationChangeRecord':
      if (level >= LEVEL_4_3_IV0) return 3
      return level >= LEVEL_3_7_IV2 ? 2 : 1
    default:
      return 0
  }
}
