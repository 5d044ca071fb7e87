// All times of a graceful shutdown, derived from the defaults of kafkajs 2.2.4. README.md shows them in order.
import assert from 'node:assert/strict'
import { FETCH_WAIT_MS, KAFKAJS } from '../clients/defaults.ts'

/** Docker kills a process this long after SIGTERM. */
const KILL_MS = 10_000

/** The time that a client gets to act on a response. */
export const REACTION_MS = KAFKAJS.initialRetryMs / 2
/** The time that a client gets to repeat a request after an error. */
export const BACKOFF_MS = KAFKAJS.initialRetryMs + REACTION_MS
/** The parts of one send look for the coordinator within this time: half of the shortest pause before a retry. */
export const SAME_SEND_MS = (KAFKAJS.initialRetryMs * (1 - KAFKAJS.retryJitter)) / 2
/** The time that a producer gets to connect again, beside the round trips. */
export const RECONNECT_MS = REACTION_MS / 5
/** For how long the other brokers hold back their responses at a time. */
export const HOLD_MS = BACKOFF_MS + REACTION_MS
export const HOLDS_MAX = 3
/** The time that a client gets to notice the end of a connection. */
export const CLOSE_MS = HOLD_MS + REACTION_MS
/** How long the next request of a producer is waited for, if that producer has to refresh its metadata. */
export const NEXT_REQUEST_MS = 3 * HOLD_MS + REACTION_MS
// A client that has missed two of its usual requests is not waited for.
export const MEMBER_SILENT_MS = 2 * KAFKAJS.maxWaitMs
export const FETCHER_SILENT_MS = 2 * FETCH_WAIT_MS

export const NOTICE_VALID_MS = 2 * CLOSE_MS
export const NOTICE_INTERVAL_MS = NOTICE_VALID_MS / 6

// Counted from the handover of the leaderships. A member without partitions sends heartbeats only after its fetch wait.
export const PRODUCERS_FROM_MS = KAFKAJS.heartbeatIntervalMs + 2 * REACTION_MS
export const MEMBERS_UNTIL_MS = KAFKAJS.maxWaitMs + 2 * REACTION_MS
export const PRODUCERS_UNTIL_MS = MEMBERS_UNTIL_MS + CLOSE_MS
export const LAST_WRITES_UNTIL_MS = PRODUCERS_UNTIL_MS + CLOSE_MS
/** A longer handover shortens the time for the clients. */
export const HANDOVER_MS = KILL_MS - LAST_WRITES_UNTIL_MS - 2 * CLOSE_MS

assert(BACKOFF_MS > KAFKAJS.initialRetryMs * (1 + KAFKAJS.retryJitter), 'the slowest first retry is waited for')
assert(HOLD_MS + NOTICE_INTERVAL_MS < NOTICE_VALID_MS, 'a hold outlasts one lost notice')
assert(PRODUCERS_FROM_MS + HOLDS_MAX * HOLD_MS + CLOSE_MS <= PRODUCERS_UNTIL_MS, 'all holds fit before the port closes')
assert(PRODUCERS_FROM_MS < MEMBERS_UNTIL_MS && HANDOVER_MS > 0, 'the steps end in order, before the process is killed')
assert(LAST_WRITES_UNTIL_MS < KAFKAJS.requestTimeoutMs, 'no request times out during a shutdown')
