// Schedules faults for the moments when they are most likely to expose a bug. Half of the crashes wait until a client
// gets a response that promises durability: a transaction commit, a new assignment, or the acknowledgement of a queue's
// record. At that moment, markers or prematurely confirmed records are in flight for about a millisecond, a window that
// a randomly timed fault would almost never hit. For the same reason, half of all faults wait until a node changes the
// voters or moves a log, and then hit that node.
import type { Agenda } from '../world/agenda.ts'
import type { Fault, FaultKind } from '../world/fault-kinds.ts'

const CRASHES: readonly FaultKind[] = ['kill', 'power-loss', 'torn-write', 'power-loss-all', 'power-loss-one-stays']
const DELAY_US_MAX = 2_000_000

/** The listeners that one kind of client calls whenever it gets a response that promises durability. */
export type CommitListeners = Set<() => void>

export interface Moments {
  readonly commits: readonly CommitListeners[]
  /** Listeners that are called with a node's id when that node changes the voters or moves a log. Null if the run
   *  neither changes voters nor moves logs. */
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
