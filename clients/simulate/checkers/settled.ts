// Decides whether a group has settled: every member is in the group, and all work is distributed. A group must settle
// when the faults have ended and its members no longer change.

import type { Clock } from '../../../broker/runtime/clock.ts'
import { sleep } from '../models/courier.ts'
import { byTopic } from '../partition-keys.ts'
import { demand, type Invariant } from './violation.ts'

const LIMIT_MS = 90_000

export interface MemberView {
  readonly name: string
  /** The member epoch or generation. Null while the member joins or has to give something up. */
  readonly epoch: number | null
  /** The partitions or tasks that the member can get. */
  readonly wanted: readonly string[]
  readonly active: readonly string[]
}

/** Returns what is missing, or null if the group has settled. */
export function unsettledIn(members: readonly MemberView[]): string | null {
  for (const { name, epoch, wanted, active } of members) {
    if (epoch === null) return `${name} waits for its assignment`
    const ahead = members.find(other => (other.epoch ?? 0) > epoch)
    if (ahead !== undefined) return `${name} has epoch ${epoch}, and ${ahead.name} has ${ahead.epoch}`
    const unwanted = active.find(key => !wanted.includes(key))
    if (unwanted !== undefined) return `${name} has ${unwanted} without a subscription`
    const unassigned = wanted.find(key => !members.some(other => other.active.includes(key)))
    if (unassigned !== undefined) return `no member has ${unassigned}`
    const busy = members.find(other => hasTwoOfATopic(other.active.filter(key => wanted.includes(key))))
    if (active.length === 0 && busy !== undefined) return `${name} has nothing, and ${busy.name} has ${busy.active}`
  }
  return null
}

/** The range assignor balances each topic separately, so partitions of different topics show no imbalance. */
function hasTwoOfATopic(keys: readonly string[]): boolean {
  return byTopic(keys).length < keys.length
}

/** Waits until nothing is missing. Throws with what is missing after the time limit. */
export async function demandSoon(
  clock: Clock,
  invariant: Invariant,
  lackOf: () => string | null | Promise<string | null>
): Promise<void> {
  const untilMs = clock.monotonicMs() + LIMIT_MS
  for (let lack = await lackOf(); lack !== null; lack = await lackOf()) {
    demand(clock.monotonicMs() < untilMs, invariant, () => `after ${LIMIT_MS / 1000} s without faults, ${lack}`)
    await sleep(clock, 500)
  }
}
