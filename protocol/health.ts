// What brokers tell each other about their progress: the ping, and the fields of heartbeats with which the controller
// finds a degraded broker. Apache Kafka has none of this. Durations are in milliseconds.
import { api, array, bool, bytes, i32, i64, struct, text } from './schema.ts'
import type { BrokerId } from './types.ts'

/** Checks the connection between two brokers. It goes only to brokers whose registration has the mark KNOWS_HEALTH. */
export const ping = api({
  key: 10_006,
  name: 'Ping',
  versions: [0, 0],
  flexibleFrom: null,
  listeners: ['broker'],
  /** `nextInMs`: when the sender will ping again. */
  request: { brokerId: i32, nextInMs: i32 },
  /** `fencedAtOffset`: the end of the receiver's metadata if the sender is fenced there, otherwise -1. */
  response: { brokerId: i32, clockMs: i64, fencedAtOffset: i64, padding: bytes }
})

/** The recent times of a repeated operation. */
export interface Timing {
  /** For how long the operation has been without a result; 0 if none is awaited. */
  readonly waitMs: number
  /** Nearly all recent operations took at least this long. */
  readonly lowMs: number
  readonly medianMs: number
}

/** The times of pings, without the lowest round trip that the link has ever had. */
export interface LinkTiming extends Timing {
  readonly brokerId: BrokerId
  /** By how much the next ping of the other broker is overdue. */
  readonly overdueMs: number
}

/** Averages over the last seconds. */
export interface Utilization {
  /** The time in which the event loop had work, including its waits for a CPU. */
  readonly busyMsPerSecond: number
  /** The CPU time of the process. */
  readonly cpuMsPerSecond: number
}

/** What one broker has measured. */
export interface HealthReport extends Utilization {
  /** broker.heartbeat.interval.ms */
  readonly intervalMs: number
  /** The longest recent pause of the process, or sync of a probe. */
  readonly peakMs: number
  /** The probes of the slowest log directory. */
  readonly disk: Timing
  readonly links: readonly LinkTiming[]
}

/** `silent`: it answers nobody. `cut-off`: it cannot reach some broker, or the controller. `unreachable`: some broker
 *  cannot reach it, but it reaches all. `slow`: it answers pings late. */
export const CAUSES = ['disk-hangs', 'silent', 'cut-off', 'unreachable', 'disk-slow', 'slow'] as const
export type Cause = (typeof CAUSES)[number]

/** A broker that the controller keeps from leading. */
export interface Degradation {
  readonly brokerId: BrokerId
  readonly brokerEpoch: number
  /** A Cause, or one that a later release has added. */
  readonly cause: string
  /** The brokers at the other end of the bad links. */
  readonly peers: readonly BrokerId[]
  /** Whether the broker is also kept out of in-sync sets. */
  readonly leavesIsr: boolean
  /** How often the broker has been degraded lately. */
  readonly count: number
  /** The broker is well, and returns if it stays well for this long; -1 while the cause lasts. */
  readonly returnsInMs: number
}

const TIMING = { waitMs: i32, lowMs: i32, medianMs: i32 }

/** At most one element. */
export const healthReports = array({
  intervalMs: i32,
  peakMs: i32,
  disk: struct(TIMING),
  links: array({ brokerId: i32, overdueMs: i32, ...TIMING }),
  busyMsPerSecond: i32.tag(1000, 0),
  cpuMsPerSecond: i32.tag(1001, 0)
})

export const degradations = array({
  brokerId: i32,
  brokerEpoch: i64,
  cause: text,
  peers: array(i32),
  leavesIsr: bool,
  count: i32,
  returnsInMs: i32
})
