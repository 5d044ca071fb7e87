// What the routes under /api/groups accept and return.
import { type Static, Type } from 'typebox'
import { count, Finding, nullable, Setting, SettingChanges, timestamp } from './contract.ts'
import { CONFIRMATION, previewId } from './previews.ts'

/** One redrive request handles at most this many dead letters, so that it finishes before HTTP timeouts. */
export const REDRIVE_MAX = 10_000

const DeadLetters = Type.Object(
  {
    topic: nullable(Type.String()),
    pending: nullable(count('Dead letters that have not been redriven yet')),
    expired: Type.Optional(count('Dead letters that were deleted before a redrive'))
  },
  { description: 'For a share group, null without DescribeConfigs on it' }
)

const Queue = Type.Object(
  {
    partitions: Type.Array(
      Type.Object({
        topic: Type.String(),
        partition: count(),
        waiting: count(),
        delayed: count(),
        inWork: count(),
        awaitingDeadLetter: count('Failed records whose dead letters are not written yet'),
        deadLetterFault: nullable(Type.String({ description: 'Why dead letters cannot be written' })),
        countedSinceMs: timestamp('When the leader began to count accepted, returned and failed records'),
        accepted: count(),
        returned: count('Deliveries that were released or whose lock expired'),
        failed: count('Records that were rejected or have reached the delivery limit'),
        blocked: count('Records that wait for an earlier record of their key'),
        stall: nullable(
          Type.Object({
            reason: Type.String({ description: 'paused, locks, tracked-records, memory, unreadable or state' }),
            forMs: count(),
            offset: nullable(count('The first record that contributes to the stall'))
          })
        ),
        discarded: nullable(
          Type.Object({
            count: count('Records that have failed without a dead letter since the last offset reset'),
            offset: count('The latest of them'),
            timeMs: timestamp('When it was discarded')
          })
        )
      })
    ),
    ranges: Type.Array(
      Type.Object({
        topic: Type.String(),
        partition: count(),
        firstOffset: count(),
        lastOffset: count(),
        state: Type.String({ description: 'in work, delayed, waiting, or awaiting dead letter' }),
        deliveries: count(),
        memberId: nullable(Type.String()),
        inWorkMs: nullable(count()),
        dueMs: nullable(timestamp('When a delayed record is due'))
      }),
      { description: 'Unfinished records, except those that wait for their first delivery' }
    ),
    blockedKeys: Type.Array(
      Type.Object({
        topic: Type.String(),
        partition: count(),
        key: nullable(Type.String({ description: 'Quoted and escaped text, or hex. Null without Read on the topic' })),
        backlog: count(),
        offset: count('The record for which the backlog waits'),
        state: Type.String(),
        deliveries: count(),
        dueMs: nullable(timestamp('When that record is due, if it is delayed'))
      }),
      { description: 'Up to 20 keys of each partition' }
    ),
    isPaused: Type.Boolean(),
    isOrdered: Type.Boolean(),
    compactedTopics: Type.Array(Type.String()),
    findings: Type.Array(Finding),
    deadLetters: nullable(DeadLetters)
  },
  { description: 'Only for share groups' }
)

const Trouble = Type.Object({
  kind: Type.String({ description: 'Such as stalled or failing-record' }),
  text: Type.String(),
  advice: Type.String({ description: 'What to change in the application' }),
  partitions: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: count(),
      offset: count('The first record that waits, or that was deleted'),
      records: count('Records that wait, or that were deleted'),
      skipped: count('Records that still exist, and that the group jumped over after a deletion')
    })
  )
})

const withoutLeader = count('Partitions of the group that cannot be read. Their lag is not counted')

const isInternal = Type.Optional(Type.Boolean({ description: 'True for a group that stores the progress of redrives' }))

export const GroupRow = Type.Object({
  group: Type.String(),
  isInternal,
  state: Type.String(),
  withoutLeader,
  type: Type.String(),
  members: nullable(count()),
  lag: nullable(count('Records that the group has not read yet')),
  behindMs: nullable(count('The age of the oldest unread record')),
  trend: nullable(Type.Number({ description: 'Lag growth in records per second; negative if the lag shrinks' })),
  topics: Type.Array(Type.String()),
  isPaused: Type.Optional(Type.Boolean({ description: 'True for a paused queue' })),
  troubles: Type.Array(Type.String(), { description: 'The kinds of its troubles; empty for a healthy group' })
})

export const GroupList = Type.Object({
  total: count(),
  isCurrent: Type.Boolean({
    description: 'False in an outage in which the groups cannot be read, or there is no controller'
  }),
  groups: Type.Array(GroupRow)
})

export const Group = Type.Object({
  group: Type.String(),
  isInternal,
  state: Type.String(),
  type: Type.String({ description: 'classic, consumer, share or streams' }),
  protocol: Type.String(),
  withoutLeader,
  queue: nullable(Queue),
  deadLetters: nullable(DeadLetters),
  troubles: Type.Array(Trouble),
  settings: nullable(
    Type.Array(Setting, { description: 'The settings for this group type. Null without DescribeConfigs on the group' })
  ),
  members: Type.Array(
    Type.Object({
      memberId: Type.String(),
      instanceId: nullable(Type.String()),
      clientId: Type.String(),
      host: Type.String(),
      partitions: count(),
      tasks: Type.Optional(Type.Object({ active: Type.Array(Type.String()), standby: Type.Array(Type.String()) }))
    })
  ),
  partitions: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: count(),
      committed: nullable(count()),
      end: nullable(count()),
      lag: nullable(count()),
      behindMs: nullable(count()),
      memberId: nullable(Type.String())
    })
  ),
  lag: nullable(count()),
  behindMs: nullable(count()),
  trend: nullable(Type.Number()),
  lagSeries: Type.Object({
    atMs: Type.Array(count()),
    lag: Type.Array(nullable(count())),
    behindMs: Type.Array(nullable(count()))
  }),
  history: Type.Array(
    Type.Object({
      atMs: timestamp('When the rebalance began'),
      cause: Type.String(),
      generation: count('The generation that the rebalance created'),
      tookMs: nullable(count('The duration of the rebalance; null while it is in progress')),
      note: nullable(Type.String({ description: 'Extra detail, such as which members did not rejoin in time' }))
    }),
    { description: 'Newest first. Lists only rebalances since the current coordinator took over the group.' }
  )
})

export const SeekRequest = Type.Object(
  {
    to: Type.Optional(Type.String({ description: 'A place: an offset, -10, a time, 2h, start or end' })),
    by: Type.Optional(Type.String({ description: 'A shift from the committed offsets: -100, -2h' })),
    topics: Type.Optional(Type.Array(Type.String({ description: 'orders, or orders:1 for one partition' }))),
    discard: Type.Optional(Type.Boolean({ description: 'A queue discards its unfinished jobs before a time' })),
    ...CONFIRMATION
  },
  { additionalProperties: false }
)

export const SeekResult = Type.Object({
  preview: previewId,
  warnings: Type.Optional(Type.Array(Type.String(), { description: 'Set if `to` lies outside the logs' })),
  isChanged: Type.Boolean(),
  members: count('Running members, which continue at the new position'),
  partitions: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: count(),
      from: nullable(count()),
      to: count(),
      skipped: Type.Integer({ description: 'Negative for records that are read again' }),
      earlierJobs: Type.Optional(Type.String({ description: 'Unfinished jobs before `to`: kept or discarded' })),
      notDue: Type.Optional(Type.Integer({ description: 'With discarded: the jobs that stay, since they are not due' }))
    })
  )
})

export const GroupChange = Type.Object(
  {
    settings: Type.Optional(SettingChanges),
    deadLetterTopic: Type.Optional(
      Type.String({ description: 'Switches dead letters on, and creates this topic if needed. Empty: dlq.GROUP' })
    )
  },
  { additionalProperties: false }
)

export const DismissRequest = Type.Object(
  {
    max: Type.Optional(Type.Integer({ minimum: 0, maximum: REDRIVE_MAX })),
    ids: Type.Optional(
      Type.Array(Type.String(), { minItems: 1, maxItems: REDRIVE_MAX, description: 'Only these dead letters' })
    ),
    filters: Type.Optional(Type.Array(Type.String(), { description: 'Only the dead letters that match all of these' })),
    from: Type.Optional(Type.String({ description: 'The dead-letter topic. By default, that of the group' })),
    ...CONFIRMATION
  },
  { additionalProperties: false }
)

export const RedriveRequest = Type.Object(
  {
    ...DismissRequest.properties,
    confirm: Type.Optional(Type.Boolean({ description: 'Accepts the risks. Otherwise they cause the status 409' }))
  },
  { additionalProperties: false }
)

export const RedriveResult = Type.Object({
  preview: previewId,
  isChanged: Type.Boolean(),
  deadLetterTopic: Type.String(),
  sent: count('Records that were sent back, or would be in a dry run'),
  fromCopies: count('Records that were sent from the copy in their dead letter, because the original was deleted'),
  unavailable: count('Dead letters whose record cannot be sent back'),
  dismissed: Type.Optional(count('Dead letters that were given up, or would be in a dry run')),
  remaining: count('Records in the dead-letter topic that are left for the next request'),
  examples: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: count(),
      offset: count(),
      deliveries: count(),
      reason: Type.String(),
      value: nullable(Type.String({ description: 'The beginning of the value' }))
    })
  ),
  notes: Type.Array(Type.String()),
  risks: Type.Array(Type.String(), { description: 'Why the redrive needs a confirmation' })
})

export type GroupRow = Static<typeof GroupRow>
export type GroupList = Static<typeof GroupList>
export type Group = Static<typeof Group>
export type SeekRequest = Static<typeof SeekRequest>
export type SeekResult = Static<typeof SeekResult>
export type Queue = Static<typeof Queue>
export type GroupChange = Static<typeof GroupChange>
export type RedriveResult = Static<typeof RedriveResult>
