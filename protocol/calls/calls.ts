// The list of moldau's private calls. Each travels in a tagged field of one of Kafka's requests, so that it takes no API
// key that Kafka could use, and Kafka skips it. The key of a call is the name of that field. See README.md.

import { array, bool, bytes, type Field, type Fields, i16, i32, i64, text } from '../schema.ts'
import { details, measures, status, trafficHistory } from './node-reports.ts'
import { packedOutcome } from './outcome.ts'
import type { StoreReports } from './store.ts'
import type { UndeleteAnswers } from './undelete.ts'

export interface Call {
  /** For a command or a report, also the label of its metrics. */
  readonly name: string
  /** Asks for the call unless it is false, null or an empty list. */
  readonly argument: Field
  /** Its fields in the response. They keep their defaults if the receiver does not know the call. */
  readonly results: Fields
}

type Calls = Readonly<Record<string, Call>>

export const REGISTRY_OFF = 0

const json = bytes.orNull().default(null)
const optionalText = text.orNull().default(null)
/** Decoding accepts any text, so the handler must refuse the actions that it does not know. */
const action = <Action extends string>() => text as Field<Action>

/** In DescribeCluster. A command is answered alone, and without its permissions the whole request is refused. Arguments
 *  and results that are lists have one element. */
export const COMMANDS = {
  /** A job of `moldau restore` or `moldau store`, or a step of a backup snapshot. Only the brokers have the credentials
   *  of the object store. The request is repeated with the same `jobId` until the outcome has a report. */
  storeRequest: {
    name: 'store',
    argument: array({
      action: action<keyof StoreReports>(),
      jobId: text,
      /** Ends the work instead. */
      stops: bool,
      from: text,
      takesOver: bool,
      acceptsLosses: bool,
      keepsExpired: bool,
      readsAll: bool,
      /** The further options of the action, as JSON. */
      details: text.tag(1000, 0)
    }).tag(1020, 0),
    results: { storeResponse: packedOutcome.tag(1020, 0) }
  },
  /** Shows, verifies or changes mirrors. The argument is a `MirrorRequest`. */
  mirrorRequest: {
    name: 'mirror',
    argument: json.tag(1030, 0),
    results: { mirrorResponse: packedOutcome.tag(1030, 0) }
  },
  /** Lists, undeletes or purges deleted topics, or replaces a topic with a recovered one. */
  undeleteRequest: {
    name: 'deleted-topics',
    argument: array({
      action: action<keyof UndeleteAnswers>(),
      name: text,
      /** Chooses among the deleted topics of that name. */
      topicId: optionalText,
      newName: optionalText,
      acceptsLoss: bool,
      allowsNewReaders: bool,
      /** For `copies` and `facts`: how far the broker must have read the metadata. */
      metadataEnd: i64,
      /** ReplacementDetails, as JSON. */
      details: bytes.tag(0, 0),
      keepsExpired: bool.tag(1, 0)
    }).tag(1060, 0),
    results: { undeleteResponse: packedOutcome.tag(1060, 0) }
  },
  /** The broker copies one of its replicas again. A query only asks for the replica's state. */
  rebuildRequest: {
    name: 'rebuild',
    argument: array({ topic: text, partition: i32, isQuery: bool }).tag(1065, 0),
    results: {
      /** `isPending`: the old log is still in use, and stays so if the broker restarts. */
      rebuildResponse: array({
        refusal: optionalText,
        isPending: bool,
        isInSync: bool,
        endOffset: i64,
        brokerEpoch: i64
      }).tag(1065, 0)
    }
  },
  /** Lists the broker's quarantined data, reads a file of an entry from a position on, or removes an entry. Operators
   *  may have no access to the broker's disk. */
  quarantineRequest: {
    name: 'quarantine',
    argument: array({
      action: action<'list' | 'read' | 'remove'>(),
      directory: text,
      name: text,
      file: text,
      position: i64
    }).tag(1066, 0),
    results: {
      /** `entries` are those of storage/catalog/quarantine.ts, and `failures` says what could not be done. */
      quarantineResponse: array({
        entries: array({
          directory: text,
          name: text,
          kind: text,
          topic: text,
          partition: i32,
          modifiedMs: i64,
          files: array({ name: text, bytes: i64 })
        }),
        content: bytes,
        failures: array(text)
      }).tag(1066, 0)
    }
  },
  /** The partition leader ends the backoff of one record of a share group. `isChanged` is false if the record was not
   *  waiting for a retry. */
  retryRequest: {
    name: 'retry-job',
    argument: array({ group: text, topic: text, partition: i32, offset: i64 }).tag(1067, 0),
    results: { retryResponse: array({ errorCode: i16, isChanged: bool }).tag(1067, 0) }
  },
  /** Gives a share group dead letters and read_committed, unless it has these settings. The response has the group's own
   *  values, and an error if a default could not be stored. */
  queueDefaultsRequest: {
    name: 'queue-defaults',
    argument: array({
      group: text,
      topics: array(text),
      deadLetters: action<'none' | 'preferred-topic' | 'any-topic'>(),
      setsIsolation: bool,
      /** The topics are new to the group, so its default dead-letter topic has to suit them too. */
      raisesLimits: bool
    }).tag(1068, 0),
    results: {
      queueDefaultsResponse: array({
        errorCode: i16,
        errorMessage: optionalText,
        isChanged: bool,
        deadLetterTopic: optionalText,
        isolation: optionalText
      }).tag(1068, 0)
    }
  },
  /** Reads, holds or ends the claim to an action on a group, a topic or the cluster. A run has the claim if `lastRun` is
   *  its id. The response also tells the principal and the address by which ACLs judge the caller. */
  claimRequest: {
    name: 'claim',
    argument: array({
      step: action<'read' | 'hold' | 'end'>(),
      isOfGroup: bool,
      resource: text,
      identity: text,
      runId: text,
      expected: optionalText
    }).tag(1069, 0),
    results: { claimResponse: array({ lastRun: text, principal: text, clientHost: text }).tag(1069, 0) }
  },
  /** Asks what prevents a rollback to a release. The findings are a list of `RollbackFinding` as JSON. For any release
   *  but its previous one, a broker responds with `measures`. */
  rollbackTo: {
    name: 'rollback',
    argument: optionalText.tag(1080, 0),
    results: { rollbackResponse: array({ findings: bytes }).tag(1080, 0) }
  }
} satisfies Calls

/** In DescribeCluster. Reports are answered together with Kafka's fields, and without its permissions a report is left
 *  out. They run in this order: those that wait come first, so that the others are current. */
export const REPORTS = {
  /** A request to the schema registry, as it would be sent over HTTP, so that commands need no further address or
   *  credentials. The status is `REGISTRY_OFF` if the broker's settings have turned the registry off. */
  schemaRequest: {
    name: 'schemas',
    argument: array({ method: text, url: text, body: bytes }).tag(1006, 0),
    results: { schemaResponse: array({ status: i16, body: bytes }).tag(1006, 0) }
  },
  /** What the broker knows without a controller, for `moldau doctor`. The response waits while the broker tries to
   *  reach the controllers. */
  includeStatus: { name: 'status', argument: bool.tag(1002, 0), results: { status: status.tag(1002, 0) } },
  /** The broker's connections and certificates. */
  includeDetails: { name: 'details', argument: bool.tag(1003, 0), results: { details: details.tag(1003, 0) } },
  /** The broker's traffic in the last hour. */
  includeTrafficHistory: {
    name: 'traffic-history',
    argument: bool.tag(1004, 0),
    results: { trafficHistory: trafficHistory.tag(1004, 0) }
  },
  /** The lag of a group in the last hour, from its coordinator. */
  lagHistoryOf: {
    name: 'lag-history',
    argument: optionalText.tag(1005, 0),
    results: { lagHistory: array({ ageMs: i64, topics: array({ name: text, lag: i64, behindMs: i64 }) }).tag(1005, 0) }
  },
  /** The broker's counters since the start of its process. */
  includeMeasures: { name: 'measures', argument: bool.tag(1000, 0), results: { measures: measures.tag(1000, 0) } },
  /** Which nodes run Apache Kafka, and what the cluster uses that Kafka lacks. */
  includePrograms: {
    name: 'programs',
    argument: bool.tag(1040, 0),
    results: {
      /** One entry for each registration of a broker or a controller. `newestLevel` is of metadata.version. */
      programs: array({ nodeId: i32, isBroker: bool, runsKafka: bool, newestLevel: i16 }).tag(1040, 0),
      ownFeatures: array({ kind: text, name: text, text }).tag(1041, 0),
      /** The cluster has claimed a prefix in an object store. */
      ownsStore: bool.tag(1042, 0)
    }
  },
  /** The traffic counters of each partition that clients have used on the broker. It also sets `machine` in `brokers`,
   *  and lists the topics whose replicas follow the machines. */
  includePlacement: {
    name: 'placement',
    argument: bool.tag(1001, 0),
    results: {
      traffic: array({ topic: text, partition: i32, bytesIn: i64, bytesOut: i64, requests: i64 })
        .orNull()
        .tag(1001, 0)
        .default(null),
      /** `factor` is the number of replicas that the topic has if there are enough machines. */
      followingTopics: array({ name: text, factor: i16 }).tag(1007, 0)
    }
  }
} satisfies Calls

/** In AlterPartition, from a broker to the active controller. Only the first step of a request counts, and Kafka's
 *  `topics` are then ignored. `metadataEnd` is an offset below which the change and all earlier ones lie. */
export const STEPS = {
  /** Takes a `RestoreStep`, and returns what the controller has refused of it. */
  restoreStep: {
    name: 'restore-step',
    argument: json.tag(1020, 2),
    results: { restoreRefusals: array(text).orNull().tag(1020, 2).default(null) }
  },
  /** Takes a `MirrorStep`, which changes a mirror or its topics. */
  mirrorStep: {
    name: 'mirror-step',
    argument: json.tag(1030, 2),
    results: { mirrorOutcome: array({ refusals: array(text), metadataEnd: i64 }).tag(1030, 2) }
  },
  /** Takes an `UndeleteStep`, which changes soft-deleted topics or replaces a topic. */
  undeleteStep: {
    name: 'undelete-step',
    argument: json.tag(1060, 2),
    results: { undeleteOutcome: array({ refusal: text.orNull(), notes: array(text), metadataEnd: i64 }).tag(1060, 2) }
  },
  /** Takes a `QueueStep`, which lists the topics of share groups. Without an outcome, it is refused. */
  queueStep: {
    name: 'queue-step',
    argument: json.tag(1067, 2),
    results: { queueOutcome: array({ metadataEnd: i64 }).tag(1067, 2) }
  },
  /** Takes a `QueueDefaultsStep`, which stores the default settings of a queue and creates its dead-letter topic. */
  queueDefaultsStep: {
    name: 'queue-defaults-step',
    argument: json.tag(1068, 2),
    results: {
      queueDefaultsOutcome: array({ errorCode: i16, errorMessage: optionalText, metadataEnd: i64 }).tag(1068, 2)
    }
  },
  /** Changes entries about the object store. Each change has an outcome. */
  storeChanges: {
    name: 'store-changes',
    argument: array({ resource: text, name: text, expectedSequence: i64, value: text.orNull(), leaderEpoch: i32 }).tag(
      1000,
      2
    ),
    results: { storeOutcomes: array({ errorCode: i16, metadataEnd: i64 }).tag(1000, 2) }
  }
} satisfies Calls

export const BROKER_CALLS: typeof COMMANDS & typeof REPORTS = { ...COMMANDS, ...REPORTS }
export type CallField = keyof typeof BROKER_CALLS

type Single<Value> = Value extends readonly (infer Element)[] ? Element : NonNullable<Value>
export type ArgumentOf<Key extends CallField> = Single<(typeof BROKER_CALLS)[Key]['argument']['decoded']>

type RequestFields<Table extends Calls> = { [Key in keyof Table]: Table[Key]['argument'] }
/** An object with the fields of all members of a union. */
type Merged<Union> = {
  [Key in Union extends unknown ? keyof Union : never]: Union extends Record<Key, infer Value> ? Value : never
}

export function requestFields<Table extends Calls>(calls: Table): RequestFields<Table> {
  return Object.assign({}, ...Object.entries(calls).map(([key, call]) => ({ [key]: call.argument })))
}

export function responseFields<Table extends Calls>(calls: Table): Merged<Table[keyof Table]['results']> {
  return Object.assign({}, ...Object.values(calls).map(call => call.results))
}
