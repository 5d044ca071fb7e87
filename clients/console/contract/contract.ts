// What /api accepts and returns, as schemas. The OpenAPI document is generated from these schemas, and the page uses
// their types.
import { type Static, type TInteger, type TSchema, type TString, Type } from 'typebox'
import { CONFIRMATION, previewId } from './previews.ts'

export const nullable = <T extends TSchema>(schema: T) => Type.Union([schema, Type.Null()])
/** The variant of `nullable` for request schemas. With `nullable`, fastify would coerce null to the first type of the
 *  union, which gives '' or 0. */
export const orNull = <T extends TString | TInteger>(schema: T) =>
  Type.Unsafe<Static<T> | null>({ ...schema, type: [schema.type, 'null'] })
export const count = (description?: string) => Type.Integer(description === undefined ? {} : { description })
const rate = (description: string) => nullable(Type.Number({ description }))
export const timestamp = (description: string) =>
  Type.Integer({ description: `${description}, in milliseconds since 1970` })

const mistaken = {
  filter: Type.String({ description: 'The filter that cannot be parsed' }),
  position: Type.Integer({ description: 'The character of the filter at which the mistake begins, from 1' })
}

export const FilterMistake = Type.Object({ error: Type.String(), ...mistaken })

export const Failure = Type.Object({
  error: Type.String({ description: 'What is wrong and what to do, in one line' }),
  code: Type.String(),
  filter: Type.Optional(mistaken.filter),
  position: Type.Optional(mistaken.position)
})

export const Finding = Type.Object({
  level: Type.Union([Type.Literal('ok'), Type.Literal('warning'), Type.Literal('problem')]),
  text: Type.String(),
  advice: Type.Optional(Type.String()),
  isUnchecked: Type.Optional(Type.Boolean({ description: 'True if the finding only says that a check was not made' })),
  causedBy: Type.Optional(count('The index of the finding that explains this one')),
  links: Type.Optional(
    Type.Array(Type.Object({ text: Type.String(), path: Type.Array(Type.String()) }), {
      description: 'Pages of the console'
    })
  )
})

const Traffic = {
  recordsIn: rate('Records from producers per second; null until two measurements exist'),
  bytesIn: rate('Bytes from producers per second'),
  bytesOut: rate('Bytes to consumers per second')
}

export const Broker = Type.Object({
  id: count(),
  address: Type.String(),
  state: Type.String({ description: 'running, fenced, or not reachable from here' }),
  condition: Type.String({
    description:
      'running, down, not responding, cut off, degraded, starting, fenced, not reachable from here, or unknown'
  }),
  isController: Type.Boolean(),
  isCordoned: Type.Optional(Type.Boolean({ description: 'True if the broker gets no new replicas' })),
  leaders: count('Partitions that this broker leads'),
  replicas: count(),
  dataBytes: nullable(count()),
  freeBytes: nullable(count()),
  totalBytes: nullable(count('Size of the disk')),
  daysUntilFull: nullable(Type.Number({ description: 'Null if the disk will not be full within 90 days' })),
  version: nullable(Type.String()),
  uptimeMs: nullable(count()),
  cpu: rate('CPU time as a share of one core'),
  residentBytes: nullable(count()),
  ...Traffic
})

export const Series = Type.Object({
  atMs: Type.Array(count()),
  recordsIn: Type.Array(nullable(Type.Number())),
  bytesIn: Type.Array(nullable(Type.Number())),
  bytesOut: Type.Array(nullable(Type.Number())),
  produceMedianMs: Type.Array(nullable(Type.Number())),
  produceP99Ms: Type.Array(nullable(Type.Number()))
})

const storeBytes = Type.Optional(count('Size in the object store; only for a tiered topic'))

export const Overview = Type.Object({
  clusterId: Type.String(),
  version: Type.String({ description: 'The version of the broker that responds' }),
  bootstrap: Type.String({ description: 'The address for clients' }),
  hasController: Type.Boolean({
    description: 'If false, leaders and in-sync replicas are those from before the outage'
  }),
  old: Type.Array(
    Type.Object({
      part: Type.Enum(['brokers', 'largest', 'behind']),
      readAtMs: nullable(timestamp('When the part was last read; null if it never was'))
    }),
    { description: 'The parts that cannot be read now. `brokers` includes the numbers of topics and partitions' }
  ),
  brokers: Type.Array(Broker),
  topics: count(),
  partitions: count(),
  findings: Type.Array(Finding, { description: 'What needs attention, the most urgent first' }),
  traffic: Series,
  mayDescribeCluster: Type.Boolean({ description: 'If false, traffic, sizes and disks are left out' }),
  largest: Type.Array(
    Type.Object({ topic: Type.String(), isInternal: Type.Boolean(), bytes: count('Of all replicas'), storeBytes })
  ),
  behind: Type.Array(Type.Object({ group: Type.String(), lag: count(), behindMs: nullable(count()) }))
})

const mirror = Type.Optional(
  Type.String({ description: 'The mirror that copies this read-only topic; needs Describe on the cluster' })
)

export const TopicRow = Type.Object({
  topic: Type.String(),
  isInternal: Type.Boolean(),
  mirror,
  partitions: count(),
  replicas: count('Of each partition'),
  outOfSync: count('Partitions with a replica out of sync'),
  withoutLeader: count(),
  bytes: nullable(count('Total size of all replicas; null without Describe on the cluster')),
  storeBytes,
  records: nullable(
    count('Offsets from start to end, which include transaction markers and compacted records; null if not known')
  ),
  isCompacted: nullable(Type.Boolean({ description: 'Null without DescribeConfigs on the topic' })),
  groups: count('Groups that have committed offsets of this topic'),
  ...Traffic
})

export const TopicList = Type.Object({
  total: count('Topics that match'),
  hasController: Type.Boolean({ description: 'If false, `outOfSync` and `withoutLeader` are from before the outage' }),
  topics: Type.Array(TopicRow)
})

export const Setting = Type.Object({
  name: Type.String(),
  value: nullable(Type.String({ description: 'Null if the value is secret or missing' })),
  source: Type.String(),
  isSetHere: Type.Boolean(),
  isReadOnly: Type.Boolean(),
  isSecret: Type.Boolean(),
  description: nullable(Type.String()),
  unit: nullable(Type.Enum(['milliseconds', 'seconds', 'minutes', 'hours', 'bytes', 'bytes per second']))
})

export const Partition = Type.Object({
  partition: count(),
  leader: count('-1 if there is none'),
  replicas: Type.Array(count()),
  inSync: Type.Array(count()),
  start: nullable(count('The first offset')),
  end: nullable(count('The offset that the next record gets')),
  bytes: nullable(count('Size on the disk of the leader')),
  tiers: Type.Optional(
    Type.Object(
      {
        localStart: count('The first offset on the disk of the leader'),
        localBytes: count(),
        remoteEnd: nullable(count('The offset after the last record in the object store; null if it has none')),
        remoteBytes: count(),
        uploadLagBytes: count('Bytes that are not uploaded yet'),
        uploadLagMs: count('How long the oldest of them have waited'),
        failure: nullable(Type.String({ description: 'Why the last upload or deletion has failed' }))
      },
      { description: 'Only for a tiered topic, and with Describe on the cluster' }
    )
  )
})

export const Topic = Type.Object({
  topic: Type.String(),
  topicId: Type.String({ description: 'A deletion with this `topicId` refuses a later topic of the same name' }),
  isInternal: Type.Boolean(),
  mirror,
  partitions: Type.Array(Partition),
  bytes: nullable(count('Total size of all replicas; null without Describe on the cluster')),
  ...Traffic,
  oldest: nullable(timestamp('The time of the oldest record')),
  deletion: nullable(
    Type.Object(
      {
        atMs: nullable(timestamp('When the oldest records will be deleted; null if that is not known')),
        why: Type.String()
      },
      { description: 'Null without DescribeConfigs on the topic and Describe on the cluster' }
    )
  ),
  settings: nullable(Type.Array(Setting, { description: 'Null without DescribeConfigs on the topic' })),
  groups: Type.Array(
    Type.Object({
      group: Type.String(),
      lag: count('Records of this topic'),
      behindMs: nullable(count()),
      isQueue: Type.Optional(Type.Boolean())
    })
  )
})

export const TopicDraft = Type.Object(
  {
    name: Type.String({ minLength: 1 }),
    partitions: Type.Optional(Type.Integer({ minimum: 1 })),
    replicas: Type.Optional(Type.Integer({ minimum: 1 })),
    settings: Type.Optional(Type.Record(Type.String(), Type.String()))
  },
  { additionalProperties: false }
)

export const SettingChanges = Type.Record(Type.String(), orNull(Type.String()), {
  description: 'Null returns a setting to its default'
})

/** For a change of settings that may delete records. */
export const Confirmation = {
  dryRun: Type.Optional(Type.Boolean()),
  maxDeleted: Type.Optional(Type.Integer({ minimum: 0, description: 'Records that may be deleted; by default 0' }))
}

export const SettingsResult = Type.Object({
  done: Type.Boolean(),
  loss: Type.Optional(
    Type.Object(
      {
        records: nullable(count('Null if they cannot be counted; any `maxDeleted` above 0 accepts that')),
        text: Type.String()
      },
      { description: 'The existing records that the change deletes' }
    )
  ),
  warnings: Type.Optional(Type.Array(Type.String()))
})

export const TopicChange = Type.Object(
  {
    partitions: Type.Optional(Type.Integer({ minimum: 1, description: 'The new partition count; it can only grow' })),
    settings: Type.Optional(SettingChanges),
    ...Confirmation
  },
  { additionalProperties: false }
)

/** Either `text` or `base64` is set. */
export const Bytes = Type.Object({
  size: count('The full size in bytes, before truncation'),
  text: Type.Optional(Type.String({ description: 'Set if the bytes are valid UTF-8' })),
  base64: Type.Optional(Type.String()),
  decoded: Type.Optional(
    Type.Object(
      { size: count('The size of the whole text in bytes, before truncation'), text: Type.String() },
      { description: 'The bytes in the form that keyAs or valueAs asks for, or else the JSON that their schema gives' }
    )
  ),
  misfit: Type.Optional(Type.String({ description: 'Why the bytes do not have that form' })),
  schema: Type.Optional(
    Type.Object(
      {
        type: Type.Enum(['AVRO', 'JSON', 'PROTOBUF']),
        id: nullable(count()),
        subject: nullable(Type.String()),
        version: nullable(count())
      },
      { description: 'The schema that the bytes or a header name' }
    )
  ),
  message: Type.Optional(Type.String({ description: 'The Protobuf message that the bytes are' })),
  schemaProblem: Type.Optional(Type.String({ description: 'Why bytes that seem to name a schema were not decoded' }))
})

export const RecordView = Type.Object({
  partition: count(),
  offset: count(),
  timestamp: count(),
  key: nullable(Bytes),
  value: nullable(Bytes),
  headers: Type.Array(Type.Object({ key: Type.String(), value: nullable(Bytes) })),
  moreHeaders: Type.Optional(count('Headers that are left out, after the first 100')),
  cells: Type.Optional(
    Type.Array(nullable(Type.String()), { description: 'For each of `columns`, the start of its text, or null' })
  )
})

const rangeWarnings = Type.Optional(
  Type.Array(Type.String(), {
    description: 'What the range lacks, such as deleted or late records, and copies that retention will delete'
  })
)

export const ExportPart = Type.Object({
  warnings: rangeWarnings,
  heading: Type.String({ description: 'The first line of a CSV file; empty for JSON lines' }),
  text: Type.String({ description: 'One line for each record' }),
  records: count(),
  rest: Type.Array(Type.String(), { description: 'What is left to read. Pass these as `range` to get the next part' }),
  deleted: Type.Array(Type.String(), { description: 'The parts of the ranges that the log has deleted' }),
  tooLarge: Type.Array(Type.String(), { description: 'PARTITION@OFFSET of matches above 2 MiB, which are left out' }),
  withoutLeader: Type.Array(count(), { description: 'Partitions that are left out, because they cannot be read' })
})

export const RecordPage = Type.Object({
  warnings: rangeWarnings,
  records: Type.Array(RecordView),
  cursor: nullable(Type.String({ description: 'The cursor for the next page; null if there are no more records' })),
  searched: count('Offsets that this request has read'),
  left: count('Offsets that are left to read'),
  skipped: count('Live only: new offsets that were left out, because they are too many or were deleted'),
  isReplaced: Type.Optional(
    Type.Boolean({ description: 'Live only: the topic was deleted and created again since the last response' })
  ),
  truncated: Type.Optional(
    Type.Array(Type.Object({ partition: count(), offset: count() }), {
      description: 'Live only: partitions that have lost their records from this offset on since the last response'
    })
  ),
  notes: Type.Optional(
    Type.Array(Type.Object({ kind: Type.Enum(['missing', 'mismatch']), field: Type.String(), text: Type.String() }), {
      description: 'Fields of the filters that the records of this request lack, or that cannot be compared'
    })
  )
})

const SchemaChoice = Type.Object(
  {
    subject: Type.String({ minLength: 1 }),
    version: Type.Optional(Type.Integer({ minimum: 1, description: 'By default, the latest' })),
    message: Type.Optional(Type.String({ description: 'The Protobuf message; by default, the first of the schema' }))
  },
  { additionalProperties: false, description: 'The text is JSON, and is encoded with this schema' }
)

const TypedHeaders = Type.Array(Type.Object({ key: Type.String(), value: orNull(Type.String()) }))
const writeId = Type.Optional(Type.String({ description: 'Makes it idempotent' }))

export const RecordDraft = Type.Object(
  {
    partition: Type.Optional(orNull(Type.Integer({ minimum: 0 }))),
    key: Type.Optional(orNull(Type.String())),
    value: orNull(Type.String()),
    /** If true, `key` and `value` are base64 instead of text. */
    isBase64: Type.Optional(Type.Boolean()),
    keySchema: Type.Optional(SchemaChoice),
    valueSchema: Type.Optional(SchemaChoice),
    headers: Type.Optional(TypedHeaders),
    writeId
  },
  { additionalProperties: false }
)

export const CopyChanges = Type.Object(
  {
    partition: Type.Optional(
      orNull(Type.Integer({ minimum: 0, description: 'By default that of the original, or that of a new key' }))
    ),
    key: Type.Optional(orNull(Type.String())),
    value: Type.Optional(orNull(Type.String())),
    keySchema: Type.Optional(SchemaChoice),
    valueSchema: Type.Optional(SchemaChoice),
    originalMs: Type.Optional(Type.Number({ description: 'Refuses an original with another timestamp' })),
    dropHeaders: Type.Optional(Type.Array(Type.Integer({ minimum: 0 }), { description: 'Their positions, from 0' })),
    addHeaders: Type.Optional(TypedHeaders),
    writeId
  },
  { additionalProperties: false, description: 'Whatever is not named here keeps its bytes' }
)

export const Exact = Type.Optional(Type.Boolean({ description: 'As --exact, or --no-exact if false' }))

export const ReplayRequest = Type.Object(
  {
    topic: Type.String(),
    into: Type.String({ minLength: 1 }),
    from: Type.String(),
    to: Type.Optional(Type.String()),
    exact: Exact,
    partitions: Type.Optional(Type.Array(Type.Integer({ minimum: 0 }))),
    filters: Type.Optional(Type.Array(Type.String())),
    rate: Type.Optional(Type.String({ description: '1000/s or 5MB/s' })),
    openTransactions: Type.Optional(
      Type.Enum(['wait', 'stop'], { description: 'By default, waits for their outcome' })
    ),
    allowMissing: Type.Optional(Type.Boolean({ description: 'As --allow-missing' })),
    keepTimestamps: Type.Optional(Type.Boolean()),
    allowExpired: Type.Optional(Type.Boolean()),
    create: Type.Optional(Type.Boolean({ description: 'Creates a missing target with the settings of the source' })),
    ...CONFIRMATION
  },
  { additionalProperties: false }
)

export const Replay = Type.Object({
  preview: previewId,
  warnings: rangeWarnings,
  id: nullable(Type.String({ description: 'Null for a preview' })),
  state: Type.Union([
    Type.Literal('preview'),
    Type.Literal('running'),
    Type.Literal('done'),
    Type.Literal('stopped'),
    Type.Literal('failed')
  ]),
  error: nullable(Type.String()),
  offsets: count('Offsets in the range'),
  records: Type.Optional(count('In a dry run: the records to copy, if they can be counted within seconds')),
  done: count('Offsets that were read so far'),
  copied: count('Records that were acknowledged'),
  notes: Type.Optional(Type.Array(Type.String(), { description: 'At the end: what the records lack for the filters' })),
  first: nullable(timestamp('The time of the first record')),
  last: nullable(timestamp('The time of the last record')),
  rest: Type.Array(
    Type.Object({ partition: count(), from: count(), to: count(), filters: Type.Optional(Type.Array(Type.String())) }),
    {
      description: 'The ranges that are not copied yet, with the filters that select the requested times'
    }
  )
})

export const RunningReplays = Type.Array(
  Type.Object({
    ...Replay.properties,
    topic: Type.String(),
    into: Type.String(),
    user: nullable(Type.String({ description: 'Null on a broker without security' }))
  })
)

export type Failure = Static<typeof Failure>
export type Finding = Static<typeof Finding>
export type Broker = Static<typeof Broker>
export type Series = Static<typeof Series>
export type Overview = Static<typeof Overview>
export type TopicRow = Static<typeof TopicRow>
export type TopicList = Static<typeof TopicList>
export type Setting = Static<typeof Setting>
export type Partition = Static<typeof Partition>
export type Topic = Static<typeof Topic>
export type TopicDraft = Static<typeof TopicDraft>
export type SettingsResult = Static<typeof SettingsResult>
export type TopicChange = Static<typeof TopicChange>
export type FilterMistake = Static<typeof FilterMistake>
export type Bytes = Static<typeof Bytes>
export type RecordView = Static<typeof RecordView>
export type RecordPage = Static<typeof RecordPage>
export type SchemaChoice = Static<typeof SchemaChoice>
export type RecordDraft = Static<typeof RecordDraft>
export type ReplayRequest = Static<typeof ReplayRequest>
export type Replay = Static<typeof Replay>
export type CopyChanges = Static<typeof CopyChanges>
export type ExportPart = Static<typeof ExportPart>
