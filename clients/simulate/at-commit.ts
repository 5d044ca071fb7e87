// Delays half of the crashes until a client gets a response that promises durability: the commit of a transaction, a new
// assignment, or the acknowledgement of a queue's record. Markers, or records that were confirmed too early, are then
// under way for about a millisecond, which a fault at a random time almost never meets. For the same reason, half
// of all faults wait for a node that changes the voters or moves a log, and affect that node.
import type { Agenda } from './agenda.ts'
import type { Fault, FaultKind } from './faults.ts'

const CRASHES: readonly FaultKind[] = ['kill', 'power-loss', 'torn-write', 'power-loss-all', 'power-loss-one-stays']
const DELAY_US_MAX = 2_000_000

/** Functions that one kind of client calls at each such response. */
export type CommitListeners = Set<() => void>

export interface Moments {
  readonly commits: readonly CommitListeners[]
  /** Functions that are called with the id of a node that changes the voters or moves a log. Null if no node does. */
  readonly changes: Set<(nodeId: number) => void> | null
}

/** Calls `strike` once, at the time of the fault or soon after it, with the index of the node to affect. */
export function scheduleFault(
  agenda: Agenda,
  { commits, changes }: Moments,
  fault: Fault,
  strike: (node: number) => void
): void {
  const atCommit = CRASHES.includes(fault.kind) && fault.atMs % 2 === 1 ? commits[fault.dice % commits.length] : null
  const listeners = fault.atMs % 2 === 0 ? changes : atCommit
  agenda.after(fault.atMs * 1000, () => {
    if (!listeners) return strike(fault.node)
    const due = (nodeId = fault.node + 1): void => {
      if (listeners.delete(due)) agenda.after(0, () => strike(nodeId - 1))
    }
    listeners.add(due)
    agenda.after(DELAY_US_MAX, due)
  })
}
