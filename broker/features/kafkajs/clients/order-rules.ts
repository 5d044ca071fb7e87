// Decides whether a forwarded request may still take effect. Pure. Apache Kafka refuses every request at a former leader,
// so a refusal here is never worse than that. All times are on the monotonic clock of the broker that decides.
import assert from 'node:assert/strict'
import type { Stamp } from '../../../../protocol/cluster/kafkajs-messages.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { KAFKAJS } from './defaults.ts'

/** A client whose connection is open is assumed to wait at least this long for a response. */
export const PATIENCE_MS = 2000
/** No application is restarted within this time. */
const RESTART_MS = 100
const NEVER = Number.NEGATIVE_INFINITY
const PRODUCERS_MAX = 256

/** Who has written to a partition, as far as its leader knows. */
export interface Writers {
  /** Until then, anybody may have written. */
  unknownUntilMs: number
  readonly formerLeader: FormerLeader | null
  /** The latest write that each broker, including the leader, has received from a client. */
  readonly lastWrites: Map<BrokerId, number>
  /** When the newest connection was opened on which a client has written directly to the leader. */
  newestConnectionMs: number
  /** The same among the connections of kafkajs. */
  newestKafkajsMs: number
  /** The first write of each connection of kafkajs, oldest first. */
  readonly firstWrites: FirstWrite[]
}

export interface FormerLeader {
  readonly brokerId: BrokerId
  readonly untilMs: number
}

interface FirstWrite {
  /** The client id and the producer id. */
  readonly producer: string
  /** The broker that the producer is connected to. */
  readonly brokerId: BrokerId
  readonly atMs: number
}

export function newWriters(unknownUntilMs: number, formerLeader: FormerLeader | null = null): Writers {
  return {
    unknownUntilMs,
    formerLeader,
    lastWrites: new Map(),
    newestConnectionMs: NEVER,
    newestKafkajsMs: NEVER,
    firstWrites: []
  }
}

export function noteFirstWrite(writers: Writers, write: FirstWrite): void {
  writers.firstWrites.push(write)
  if (writers.firstWrites.length <= PRODUCERS_MAX) return
  const forgotten = writers.firstWrites.shift()
  assert(forgotten !== undefined && forgotten.atMs <= write.atMs, 'the oldest producer is forgotten first')
  writers.unknownUntilMs = Math.max(writers.unknownUntilMs, forgotten.atMs)
}

/** True if the request has been on its way for too long, or was stamped for an earlier process of this broker. */
export function isExpired({ checkedMs }: Stamp, nowMs: number): boolean {
  return checkedMs > nowMs || nowMs - checkedMs > PATIENCE_MS
}

export interface Sender {
  /** The client id and the producer id. */
  readonly producer: string
  /** When its connection was accepted, if that is a connection to the leader itself. */
  readonly connectedMs: number
}

export function isOvertaken(writers: Writers, stamp: Stamp, sender: Sender, nowMs: number): boolean {
  const ageMs = nowMs - stamp.sentMs
  // Any other client may have acted on the outcome of such a write.
  const hasOutcome = stamp.isAcknowledged || ageMs >= KAFKAJS.requestTimeoutMs
  if (hasOutcome && [...writers.lastWrites].some(([id, atMs]) => isLater(id, atMs, stamp))) return true
  return (hasOutcome || ageMs >= stamp.patienceMs) && mayHaveMovedOn(writers, stamp, sender)
}

/** True if the request has been so long on its way that a new writer may be its client's successor. The forwarder sends the
 *  batch again if its client still waits. */
export function needsNewCheck(
  { newestConnectionMs, firstWrites }: Writers,
  { checkedMs }: Stamp,
  nowMs: number
): boolean {
  return nowMs - checkedMs > RESTART_MS && Math.max(newestConnectionMs, firstWrites.at(-1)?.atMs ?? NEVER) > checkedMs
}

/** A restarted application writes on a new connection. A producer that has given up a request keeps its name, and begins
 *  to write through another broker. Other libraries open connections at every election, and a refusal makes a waiting
 *  kafkajs repeat its whole send. So they count only against a producer that does not wait.
 *
 *  After a stall from 100 to 500, a request on a connection that was accepted at 510 may have been sent at 100. Neither
 *  that connection nor an older one is its successor's. */
function mayHaveMovedOn(writers: Writers, stamp: Stamp, { producer, connectedMs }: Sender): boolean {
  const { formerLeader } = writers
  const newestMs = stamp.patienceMs === 0 ? writers.newestConnectionMs : writers.newestKafkajsMs
  return (
    writers.unknownUntilMs > stamp.sentMs ||
    newestMs > Math.max(stamp.sentMs, connectedMs) ||
    (formerLeader !== null && isLater(formerLeader.brokerId, formerLeader.untilMs, stamp)) ||
    writers.firstWrites.some(write => write.producer === producer && isLater(write.brokerId, write.atMs, stamp))
  )
}

/** The forwarder itself keeps the order of what it has received. */
function isLater(brokerId: BrokerId, atMs: number, stamp: Stamp): boolean {
  return brokerId !== stamp.brokerId && atMs > stamp.sentMs
}
