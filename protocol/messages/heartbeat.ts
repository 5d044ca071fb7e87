// Heartbeat, API key 12. Version 3 adds static membership (KIP-345). Fields from tag 1000 are moldau's own. Kafka skips them.

import { api, i16, i32, i64, text } from '../schema.ts'
import { handlerFailures } from './handler-failures.ts'

/** A group member renews its session with the coordinator. */
export const heartbeat = api({
  key: 12,
  name: 'Heartbeat',
  versions: [0, 4],
  flexibleFrom: 4,
  listeners: ['broker'],
  request: {
    groupId: text,
    generationId: i32,
    memberId: text,
    groupInstanceId: text.since(3).orNull().default(null),
    /** The coordinator may hold a successful response for this long, until the group or the metadata changes. */
    maxWaitMs: i32.tag(1000, 4),
    handlerFailures: handlerFailures.tag(1001, 4)
  },
  response: {
    throttleTimeMs: i32.since(1),
    errorCode: i16,
    /** Set if `maxWaitMs` is above 0. Changes when a topic, a partition leader or a broker does. */
    metadataVersion: i64.tag(1000, 4).default(-1)
  }
})
