// Records of __cluster_metadata about nodes, features and the log itself.

import { array, bool, i8, i16, i32, i64, message, text, u16, uuid } from '../schema.ts'

/** The registration of a broker: its incarnation, endpoints, features and directories (KIP-631). */
export const registerBrokerRecord = message({
  name: 'RegisterBrokerRecord',
  versions: [0, 4],
  flexibleFrom: 0,
  fields: {
    brokerId: i32,
    isMigratingZkBroker: bool.since(2),
    incarnationId: uuid,
    brokerEpoch: i64,
    endPoints: array({
      name: text,
      host: text,
      port: u16,
      securityProtocol: i16
    }),
    features: array({
      name: text,
      minSupportedVersion: i16,
      maxSupportedVersion: i16
    }),
    rack: text.orNull(),
    fenced: bool.default(true),
    inControlledShutdown: bool.since(1),
    logDirs: array(uuid).tag(0, 3),
    cordonedLogDirs: array(uuid).orNull().tag(1, 4).default(null),
    /** The broker's moldau.machine setting. Kafka skips this field. */
    machine: text.orNull().tag(1000, 0).default(null),
    /** Bits of NameRule, for the file systems of the broker's log directories. Kafka skips this field. */
    nameRules: i16.tag(1001, 0)
  }
})

/** A broker was unregistered permanently. */
export const unregisterBrokerRecord = message({
  name: 'UnregisterBrokerRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    brokerId: i32,
    brokerEpoch: i64
  }
})

/** A broker was fenced. Only older metadata versions use this record. */
export const fenceBrokerRecord = message({
  name: 'FenceBrokerRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    id: i32,
    epoch: i64
  }
})

/** A broker was unfenced. Only older metadata versions use this record. */
export const unfenceBrokerRecord = message({
  name: 'UnfenceBrokerRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    id: i32,
    epoch: i64
  }
})

/** The finalized level of a feature, for example of metadata.version. */
export const featureLevelRecord = message({
  name: 'FeatureLevelRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    name: text,
    featureLevel: i16
  }
})

/** Changes of a broker's registration: fencing, controlled shutdown, directories. */
export const brokerRegistrationChangeRecord = message({
  name: 'BrokerRegistrationChangeRecord',
  versions: [0, 3],
  flexibleFrom: 0,
  fields: {
    brokerId: i32,
    brokerEpoch: i64,
    fenced: i8.tag(0, 0),
    inControlledShutdown: i8.tag(1, 1),
    logDirs: array(uuid).tag(2, 2),
    cordonedLogDirs: array(uuid).orNull().tag(3, 3).default(null)
  }
})

/** Has no effect except to advance the high watermark (KIP-835). */
export const noOpRecord = message({
  name: 'NoOpRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {}
})

/** The state of the migration from ZooKeeper. */
export const zkMigrationStateRecord = message({
  name: 'ZkMigrationStateRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    zkMigrationState: i8
  }
})

/** Begins a metadata transaction, whose records apply atomically (KIP-868). */
export const beginTransactionRecord = message({
  name: 'BeginTransactionRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    name: text.orNull().tag(0, 0).default(null)
  }
})

/** Commits the metadata transaction. */
export const endTransactionRecord = message({
  name: 'EndTransactionRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {}
})

/** Aborts the metadata transaction. */
export const abortTransactionRecord = message({
  name: 'AbortTransactionRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    reason: text.orNull().tag(0, 0).default(null)
  }
})

/** The registration of a controller (KIP-919). */
export const registerControllerRecord = message({
  name: 'RegisterControllerRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    controllerId: i32,
    incarnationId: uuid,
    zkMigrationReady: bool,
    endPoints: array({
      name: text,
      host: text,
      port: u16,
      securityProtocol: i16
    }),
    features: array({
      name: text,
      minSupportedVersion: i16,
      maxSupportedVersion: i16
    })
  }
})

/** A controller was unregistered (KIP-1312). */
export const unregisterControllerRecord = message({
  name: 'UnregisterControllerRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  fields: {
    controllerId: i32
  }
})
