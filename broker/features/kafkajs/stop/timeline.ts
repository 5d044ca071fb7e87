// All times of a graceful shutdown, derived from the defaults of kafkajs 2.2.4.
import assert from 'node:assert/strict'
import { FETCH_WAIT_MS, KAFKAJS } from '../clients/defaults.ts'

/** Docker kills a process this long after SIGTERM. */
const KILL_MS = 10_000

/** The time that a client gets to act on a response. */
export const REACTION_MS = KAFKAJS.initialRetryMs / 2
/** The time that a client gets to notice the end of a connection. */
export const CLOSE_MS = 5 * REACTION_MS
// A client that has missed two of its usual requests is not waited for.
export const MEMBER_SILENT_MS = 2 * KAFKAJS.maxWaitMs
export const FETCHER_SILENT_MS = 2 * FETCH_WAIT_MS

export const NOTICE_VALID_MS = 2 * CLOSE_MS
export const NOTICE_INTERVAL_MS = NOTICE_VALID_MS / 6

// Counted from the handover of the leaderships. A member without partitions sends heartbeats only after its fetch wait.
export const MEMBERS_UNTIL_MS = KAFKAJS.maxWaitMs + 2 * REACTION_MS
export const CLIENTS_UNTIL_MS = MEMBERS_UNTIL_MS + 2 * CLOSE_MS
/** A longer handover shortens the time for the clients. */
export const HANDOVER_MS = KILL_MS - CLIENTS_UNTIL_MS - 2 * CLOSE_MS

assert(HANDOVER_MS > 0, 'the steps end before the process is killed')
