// What the routes for the single jobs and dead letters of a group accept and return.
import { type Static, Type } from 'typebox'
import { Bytes, count, nullable, timestamp } from './contract.ts'

/** In the order of the list: what may need attention comes first. */
export const JOB_STATES = [
  'awaiting dead letter',
  'backing off',
  'in progress',
  'postponed',
  'waiting',
  'scheduled'
] as const

const CONTENT = { key: nullable(Bytes), value: nullable(Bytes) }

const Job = Type.Object({
  topic: Type.String(),
  partition: count(),
  offset: count(),
  state: Type.Enum(JOB_STATES),
  attempts: count('Deliveries so far, including one in progress'),
  lastError: nullable(Type.String({ description: 'Null if the leader knows none, or without Read on the topic' })),
  dueMs: nullable(timestamp('When the delay ends')),
  memberId: nullable(Type.String()),
  inProgressMs: nullable(count()),
  blocks: count('Later jobs of its key that wait for it. Known for up to 20 keys of each partition'),
  record: nullable(
    Type.Object(CONTENT, { description: 'Null without Read on the topic, or if the record could not be read in time' })
  )
})

export const JobList = Type.Object({
  jobs: Type.Array(Job),
  hasMore: Type.Boolean({ description: 'True if jobs were left out because of `limit`' })
})

const DeadLetter = Type.Object({
  id: Type.String({ description: 'PARTITION@OFFSET in the dead-letter topic' }),
  topic: Type.String({ description: 'With partition and offset: the original record' }),
  partition: count(),
  offset: count(),
  failedMs: timestamp('When the dead letter was written'),
  attempts: count(),
  reason: Type.String(),
  record: nullable(Type.Object(CONTENT, { description: 'Null if the record cannot be redriven' }))
})

export const DeadLetterList = Type.Object({
  deadLetters: Type.Array(DeadLetter),
  hasMore: Type.Boolean({ description: 'True if the search has ended at `limit`, or has run out of time' })
})

export const JobPlace = Type.Object(
  {
    topic: Type.String(),
    partition: Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 }),
    offset: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
  },
  { additionalProperties: false }
)

export const RetryResult = Type.Object({
  isChanged: Type.Boolean({ description: 'False if the job was neither backing off nor postponed' })
})

export type Job = Static<typeof Job>
export type JobList = Static<typeof JobList>
export type DeadLetter = Static<typeof DeadLetter>
export type DeadLetterList = Static<typeof DeadLetterList>
export type JobPlace = Static<typeof JobPlace>
export type RetryResult = Static<typeof RetryResult>
