// The schemas of /api/deleted-topics.
import { type Static, Type } from 'typebox'
import { count, timestamp } from './contract.ts'

const DeletedTopic = Type.Object({
  topic: Type.String(),
  topicId: Type.String(),
  partitions: count(),
  bytes: count('Of all replicas on the running brokers'),
  deletedMs: timestamp('The deletion'),
  expiresMs: timestamp('The latest time at which the topic is purged'),
  deletedBy: Type.Object({ principal: Type.String(), host: Type.String(), clientId: Type.String() })
})
export type DeletedTopic = Static<typeof DeletedTopic>

export const DeletedTopicList = Type.Object({ topics: Type.Array(DeletedTopic) })
export type DeletedTopicList = Static<typeof DeletedTopicList>

export const Undeletion = Type.Object(
  {
    topicId: Type.Optional(
      Type.String({ maxLength: 64, description: 'By default, the last deleted topic of that name' })
    ),
    as: Type.Optional(Type.String({ maxLength: 249, description: 'Another name' })),
    keepExpired: Type.Optional(Type.Boolean({ description: 'Sets retention.ms=-1 if the topic has expired records' }))
  },
  { additionalProperties: false }
)

export const Undeleted = Type.Object({ topic: Type.String(), notes: Type.Array(Type.String()) })
export type Undeleted = Static<typeof Undeleted>
