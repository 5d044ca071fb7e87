// Delays half of the crashes until a client gets a response that promises durability: the commit of a transaction, a new
// assignment, or the acknowledgement of a queue's record. Markers, or records that were confirmed too early, are then
// under way for about a millisecond, which a fault at a random time almost never meets.
import type { Agenda } from './agenda.ts'
import type { Fault, FaultKind } from './faults.ts'

const CRASHES: readonly FaultKind[] = ['kill', 'power-loss', 'torn-write', 'power-loss-all', 'power-loss-one-stays']
const DELAY_US_MAX = 2_000_000

/** Functions that one kind of client calls at each such response. */
export type CommitListeners = Set<() => void>

/** Calls `strike` once, at the time of the fault or at a commit soon after it. */
export function scheduleFault(
  agenda: Agenda,
  commits: readonly CommitListeners[],
  fault: Fault,
  strike: () => void
): void {
  const listeners = commits[fault.dice % commits.length]
  agenda.after(fault.atMs * 1000, () => {
    if (listeners === undefined || !CRASHES.includes(fault.kind) || fault.atMs % 2 === 0) return strike()
    const due = (): void => {
      if (listeners.delete(due)) agenda.after(0, strike)
    }
    listeners.add(due)
    agenda.after(DELAY_US_MAX, due)
  })
}
