// moldau's own field in Heartbeat and ConsumerGroupHeartbeat: the records at which a member's handler keeps failing.
import { array, i32, i64, text } from '../schema.ts'

/** A coordinator ignores further entries, and longer texts. */
export const HANDLER_FAILURES_MAX = 10
export const HANDLER_ERROR_CHARACTERS = 200

export const handlerFailures = array({ topic: text, partition: i32, offset: i64, attempts: i32, error: text })
