// What a node reports about itself and its cluster: the longer results of REPORTS in calls.ts.
import { degradations } from '../health.ts'
import { array, bool, i32, i64, text, uuid } from '../schema.ts'

/** How a new connection from one node to a controller has ended. `refused`: no process listens. `rejected`: the TLS
 *  handshake or the login failed. `silent`: any other lack of a response. */
export type ProbeOutcome = 'answered' | 'refused' | 'rejected' | 'silent'

/** Something in use that Apache Kafka lacks. */
export interface OwnFeature {
  /** 'topic', 'group' or 'cluster'. */
  readonly kind: string
  /** Of the topic or the group; empty if the caller may not see it. */
  readonly name: string
  /** What is in use, and how to end it. */
  readonly text: string
}

export function ownFeatureText({ kind, name, text }: OwnFeature): string {
  return `${kind === 'cluster' ? 'the cluster' : name === '' ? `a ${kind}` : `${kind} ${name}`} ${text}`
}

/** One element: the damage on a broker's disks, and its scrub (broker/features/repair/status.ts). */
const integrity = array({
  /** The first ones of `damagedCount`. `reason` says why the repair has failed, and is empty during the first attempt. */
  damaged: array({ topic: text, topicId: uuid, partition: i32, firstOffset: i64, lastOffset: i64, reason: text }),
  damagedCount: i32,
  /** Since the start of the process. */
  repairedCount: i32,
  isScrubbing: bool,
  scrubPercent: i32,
  /** Since the end of the last round; -1 if none has ended. */
  scrubAgeMs: i64
})

const clientCounts = array({ clientId: text, principal: text, host: text, listener: text, connections: i32 })

export const measures = array({
  brokerId: i32,
  version: text,
  uptimeMs: i64,
  /** Processor time of the process. */
  cpuMs: i64,
  residentBytes: i64,
  replicationBytesIn: i64,
  /** For each API, a histogram of request durations (the buckets are REQUEST_BUCKETS_MS in
   *  broker/runtime/measures.ts). */
  requests: array({ api: text, counts: array(i64) }),
  /** The records and bytes that clients wrote and read. Topics without traffic since the start are missing. */
  topics: array({ name: text, recordsIn: i64, bytesIn: i64, bytesOut: i64 })
})

export const status = array({
  nodeId: i32,
  /** The active controller, or -1. */
  leaderId: i32,
  /** The end of the metadata that the broker has applied. */
  metadataOffset: i64,
  /** If false, `controllers` are the registered controllers, of which some may not vote. */
  knowsVoters: bool,
  /** `outcome` is a ProbeOutcome. `hasLostData`: the node runs without the metadata with which it has voted.
   *  `isOfOldRelease`: it runs, and its last registration is of a release before the previous one. */
  controllers: array({
    nodeId: i32,
    address: text,
    outcome: text,
    reason: text,
    hasLostData: bool.tag(1000, 0),
    isOfOldRelease: bool.tag(1001, 0),
    /** See the Vote response. */
    mayFoundCluster: bool.tag(1002, 0)
  }),
  /** The log directories that take no records, because their free space is below the reserve. */
  fullDirectories: array({ directory: text, freeBytes: i64, reserveBytes: i64 }),
  /** The certificates that the listeners present. */
  certificates: array({ listener: text, subject: text, notAfterMs: i64 }),
  /** Empty without a console. The host is that of moldau.http.listener, and may stand for all addresses. */
  consoleUrl: text,
  /** One element if the broker names an object store. */
  store: array({
    place: text,
    /** Why the store cannot be used, and for how long that has been so. */
    failure: text.orNull(),
    failedMs: i64,
    /** A check of the store has begun, and the response has not waited for its end. */
    isBeingChecked: bool,
    tieredReplicas: i32,
    /** Of the partitions that the broker leads: what waits for an upload, and for how long at most. */
    pendingBytes: i64,
    pendingMs: i64,
    failingPartitions: i32,
    uploadFailure: text.orNull(),
    /** Of the disk that would be full first without uploads. `fullInMs` is -1 if none would. */
    roomBytes: i64,
    fullInMs: i64,
    /** Since the last complete back-up, or since the start. */
    backupAgeMs: i64,
    isBackupLate: bool,
    backupFailure: text.orNull(),
    isRestoring: bool,
    /** One element. `snapshotAgeMs` is -1 without a backup snapshot. `uncovered` has the first few topics for each reason. */
    coverage: array({
      isRefused: bool,
      snapshotAgeMs: i64,
      fillingFailure: text.orNull(),
      deletionFailure: text.orNull(),
      uncovered: array({ reason: text, count: i32, names: array(text) })
    }).tag(1000, 0)
  }).tag(1000, 0),
  /** One element. The times are those of broker/health/. */
  health: array({
    oldestSyncMs: i32,
    disks: array({ directory: text, waitMs: i32, medianMs: i32 }),
    links: array({ brokerId: i32, waitMs: i32, medianMs: i32, trouble: text.orNull() }),
    /** As the broker last heard from the controller. */
    degraded: degradations,
    /** The client ids of some stock kafkajs producers that write through this broker while it is degraded. */
    forwardedProducers: array(text).tag(1000, 0)
  }).tag(1005, 0),
  /** One element while the broker is saturated: its Utilization (../health.ts), and its busiest clients. */
  saturation: array({
    busyMsPerSecond: i32,
    cpuMsPerSecond: i32,
    clients: array({
      clientId: text,
      principal: text,
      host: text,
      hostCount: i32,
      connections: i32,
      requestsPerSecond: i32,
      bytesPerSecond: i64
    })
  }).tag(1006, 0),
  /** One element if a limit has lately refused connections, with the clients that have the most. */
  refusals: array({ limit: text, connections: i32, clients: clientCounts }).tag(1007, 0),
  /** The host names whose look-ups are slow or fail (NameTrouble in broker/net/network.ts). */
  nameTroubles: array({ host: text, nodeId: i32, text, hasAddress: bool }).tag(1010, 0),
  /** For each log directory that has any, the records that were quarantined after unclean elections: the number of
   *  their directories, their size, and the path of the newest. */
  truncatedRecords: array({ count: i32, bytes: i64, newest: text }).tag(1020, 0),
  /** The number of further such directories, whose records were not committed. */
  uncommittedTruncations: i32.tag(1022, 0),
  /** The number of whole logs in quarantine. */
  strayLogs: i32.tag(1024, 0),
  /** The number of logs in quarantine from a time in which the node ran apart from its cluster. */
  supersededLogs: i32.tag(1028, 0),
  /** One element (broker/quorum/redundancy.ts). */
  redundancy: array({ expectedVoters: i32, controllerIds: array(i32), loweredTopics: i32 }).tag(1023, 0),
  /** One element: the node's own clock, how far it is ahead of the agreed time, and how far the clocks are apart if
   *  no majority agrees (broker/health/cluster-clock.ts). */
  clock: array({ clockMs: i64, offsetMs: i64, doubtMs: i64 }).tag(1021, 0),
  integrity: integrity.tag(1030, 0),
  /** The first few logs that could not be opened, by the names of their directories. */
  refusedLogs: array({ name: text, reason: text }).tag(1031, 0)
})

export const details = array({
  connections: i32,
  /** Those with the most connections. */
  clients: clientCounts,
  certificates: array({ listener: text, store: text, subject: text, notAfterMs: i64 }),
  integrity: integrity.tag(1030, 0)
})

export const trafficHistory = array({
  uptimeMs: i64,
  intervals: array({ ageMs: i64, recordsIn: i64, bytesIn: i64, bytesOut: i64, produceCounts: array(i32) })
})
