// The default settings of kafkajs 2.2.4. A broker cannot see the settings of its clients.
export const KAFKAJS = {
  initialRetryMs: 300,
  retryJitter: 0.2,
  heartbeatIntervalMs: 3000,
  maxWaitMs: 5000,
  requestTimeoutMs: 30_000,
  metadataMaxAgeMs: 300_000
} as const

/** kafkajs sends heartbeats only between fetches, and waits for all its fetches before it joins a group or uses other
 *  brokers. Its default wait would stop the consumer for that long. 500 ms is the default of Java's client. */
export const FETCH_WAIT_MS = 500

/** A little less than the shortest pause of kafkajs before a retry. */
export const RETRY_PAUSE_MS = 200
