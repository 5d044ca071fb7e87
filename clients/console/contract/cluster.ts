// What /api accepts and returns about brokers, the quorum, and moves of partitions.
import { type Static, Type } from 'typebox'
import { Confirmation, count, nullable, Setting, SettingChanges } from './contract.ts'
import { CertificateList } from './security.ts'

const ids = (description: string) => Type.Array(count(), { description })

export const BrokerRow = Type.Object({
  id: count(),
  address: Type.String({ description: 'On the inter-broker listener' }),
  rack: nullable(Type.String()),
  state: Type.String({ description: 'The condition, as in /api/nodes' }),
  problem: nullable(Type.String({ description: 'Why the figures of the broker are missing' })),
  leaders: nullable(count('Of the topics that the caller may describe. Null while the cluster has no controller')),
  replicas: count(),
  outOfSync: nullable(count('Replicas on this broker that are out of sync')),
  version: nullable(Type.String()),
  uptimeMs: nullable(count()),
  residentBytes: nullable(count()),
  disks: nullable(
    Type.Array(
      Type.Object({
        directory: Type.String(),
        state: Type.Enum(['online', 'cordoned', 'offline']),
        replicas: count(),
        dataBytes: count(),
        freeBytes: nullable(count()),
        totalBytes: nullable(count())
      })
    )
  )
})

export const BrokerList = Type.Object({ brokers: Type.Array(BrokerRow) })

export const BrokerDetails = Type.Object({
  ...BrokerRow.properties,
  settings: nullable(Type.Array(Setting, { description: 'Null without DescribeConfigs on the cluster' })),
  health: nullable(
    Type.Object(
      {
        syncMs: nullable(
          count('Median time of a small write with an fsync on the slowest disk; null on a single broker')
        ),
        oldestSyncMs: count('For how long the oldest fsync has been pending'),
        clockOffsetMs: Type.Number({
          description: 'How far its clock is ahead of the time on which most brokers agree'
        }),
        links: Type.Array(
          Type.Object({
            brokerId: count(),
            roundTripMs: count('Median of the last pings'),
            unansweredMs: count('How long that broker has not responded')
          })
        )
      },
      { description: 'Null if the broker does not respond, or if its version does not report it' }
    )
  ),
  certificates: nullable(CertificateList.properties.certificates),
  connections: nullable(count('Null if the broker does not respond, or if its version does not report them')),
  clients: nullable(
    Type.Array(
      Type.Object({
        clientId: Type.String(),
        principal: Type.String(),
        host: Type.String(),
        listener: Type.String(),
        connections: count()
      }),
      { description: 'The 500 clients with the most connections' }
    )
  ),
  integrity: nullable(
    Type.Object({
      damagedCount: count('Ranges of records that are corrupt and not repaired'),
      repairedCount: count('Since the start of the broker'),
      isScrubbing: Type.Boolean(),
      scrubPercent: count('Progress of the current scrub pass; 100 between passes'),
      scrubAgeMs: Type.Number({ description: 'Time since the last scrub pass finished; -1 if none has' })
    })
  )
})

export const BrokerChange = Type.Object({ settings: SettingChanges, ...Confirmation }, { additionalProperties: false })

export const Quorum = Type.Object({
  leader: count(),
  epoch: count(),
  highWatermark: count(),
  needed: count('Voters that form a majority'),
  nodes: Type.Array(
    Type.Object({
      id: count(),
      role: Type.Enum(['leader', 'voter', 'observer']),
      addresses: Type.Array(Type.String()),
      lag: nullable(count('Records behind the leader; null if the node has not fetched from this leader')),
      silentMs: nullable(count('The time since its last fetch from this leader')),
      isFetching: Type.Boolean()
    })
  )
})

export const MoveRequest = Type.Object(
  {
    drain: Type.Optional(
      Type.Array(Type.Integer({ minimum: 0 }), {
        minItems: 1,
        description: 'The brokers to empty. If missing: balance'
      })
    ),
    replicationFactor: Type.Optional(Type.Integer({ minimum: 1, description: 'As --replication-factor' })),
    throttle: Type.Optional(
      Type.String({ description: 'Bytes per second for each broker, or off. The default is 50MB' })
    )
  },
  { additionalProperties: false }
)

const Share = Type.Object({ leaders: count(), replicas: count(), bytes: count() })
const PartitionMove = {
  topic: Type.String(),
  partition: count(),
  from: ids('The replicas before'),
  to: ids('The replicas afterwards, the leader first'),
  bytes: nullable(count('To copy in total; null if no broker reports the size'))
}

export const MovePreview = Type.Object({
  id: Type.String({ description: 'For POST /api/moves' }),
  brokers: Type.Array(Type.Object({ id: count(), isRunning: Type.Boolean(), before: Share, after: Share })),
  total: count('The number of moves'),
  bytes: count('To copy'),
  estimatedMs: nullable(count('Null without a throttle')),
  moves: Type.Array(Type.Object({ ...PartitionMove, leader: count('The leader before') }), {
    description: 'The 1,000 largest moves'
  }),
  notes: Type.Array(Type.String())
})

export const MoveStart = Type.Object({ preview: Type.String() }, { additionalProperties: false })

export const MoveRun = Type.Object({
  drain: ids('Empty for a balance'),
  state: Type.Enum(['running', 'done', 'stopped', 'taken over', 'failed']),
  notes: Type.Array(Type.String({ description: 'An error, or what the run waits for' })),
  moves: count(),
  finishedMoves: count(),
  bytes: count(),
  copiedBytes: count()
})

export const Moves = Type.Object({
  isRunning: Type.Boolean({ description: 'Whether a run of any console or command has begun and not ended' }),
  runId: nullable(Type.String({ description: 'A stop with this `runId` refuses any other run' })),
  throttle: nullable(count('Bytes per second')),
  run: nullable(MoveRun),
  moves: Type.Array(
    Type.Object({
      ...PartitionMove,
      copiedBytes: nullable(count()),
      directory: nullable(Type.String({ description: 'The target of a move between the disks of one broker' })),
      waitsFor: ids('Target brokers that do not respond')
    }),
    { description: 'The moves in progress, whichever tool has begun them' }
  )
})

export type BrokerRow = Static<typeof BrokerRow>
export type BrokerList = Static<typeof BrokerList>
export type BrokerDetails = Static<typeof BrokerDetails>
export type Quorum = Static<typeof Quorum>
export type MoveRequest = Static<typeof MoveRequest>
export type MovePreview = Static<typeof MovePreview>
export type MoveRun = Static<typeof MoveRun>
export type Moves = Static<typeof Moves>
