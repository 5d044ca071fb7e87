// Decides whether a group has settled: every member is in the group, and all work is distributed. A group must settle
// when the faults have ended and its members no longer change.

import type { Clock } from '../../../../broker/runtime/clock.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { demand, type Invariant } from '../../world/violation.ts'
import { byTopic } from './partition-keys.ts'

const LIMIT_MS = 90_000

export interface MemberView {
  readonly name: string
  /** The member epoch or generation. Null while the member is joining or still has to revoke partitions or tasks. */
  readonly epoch: number | null
  /** The partitions or tasks that the member can get. */
  readonly wanted: readonly string[]
  readonly active: readonly string[]
}

/** Returns the reason why the group has not settled yet, or null if it has. */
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

/** True if `keys` contains two partitions of the same topic. Only two partitions of the same topic indicate an
 *  imbalance, because the range assignor balances each topic separately. */
function hasTwoOfATopic(keys: readonly string[]): boolean {
  return byTopic(keys).length < keys.length
}

/** Polls until the callback returns null. After the timeout, throws a violation with the reason that the callback
 *  returned. */
export async function demandSoon(
  clock: Clock,
  invariant: Invariant,
  lackOf: () => string | null | Promise<string | null>
): Promise<void> {
  const untilMs = clock.monotonicMs() + LIMIT_MS
  for (let lack = await lackOf(); lack !== null; lack = await lackOf()) {
    demand(clock.monotonicMs() < untilMs, invariant, () => `after ${LIMIT_MS / 1000} s without faults, ${lack}`)
    await pause(clock, 500)
  }
}
