// Decides in which log directory a broker opens a replica, and which directory the broker reports to the controller
// (KIP-858). Records are written to a replica only after the metadata has assigned a directory to the replica. So if
// the assigned directory is online and no directory has files of the replica, the replica is known to be empty. If the
// assigned directory is missing, the records may be lost, and the broker does not open an empty log until the
// controller has withdrawn the replica's right to lead.
import { LOST_DIRECTORY, UNASSIGNED_DIRECTORY } from '../../protocol/constants.ts'
import { type Uuid, ZERO_UUID } from '../../protocol/types.ts'

export interface ReplicaFacts {
  /** The directory of the replica according to the metadata. */
  readonly assigned: Uuid
  /** The directories that were opened at the start. Some may have failed since. */
  readonly known: readonly Uuid[]
  readonly online: readonly Uuid[]
  /** True if a directory could not be opened at startup. That directory's id is then unknown, so it could be the
   *  assigned directory. */
  readonly hasUnopened: boolean
  /** The directory in which the log is open; at the end of a move between directories, the destination. Null if the log
   *  is not open. */
  readonly open: Uuid | null
  /** The online directories with files of the replica. */
  readonly holders: readonly Uuid[]
  /** True if the assigned directory has a future log: the partial copy from an unfinished move between directories. */
  readonly hasFuture: boolean
  /** True if another broker leads the partition. */
  readonly hasOtherLeader: boolean
}

export type DirectoryPlan =
  /** The replica is in this directory. If the metadata names a different directory, the broker reports `directory` to
   *  the controller. */
  | { readonly kind: 'use'; readonly directory: Uuid }
  /** The replica is new. The broker chooses a directory, and waits until the metadata names that directory. */
  | { readonly kind: 'choose' }
  /** The replica is offline. `report` is the directory to send to the controller. */
  | { readonly kind: 'offline'; readonly report: Uuid | null }

const WAITS: DirectoryPlan = { kind: 'offline', report: null }
const LOST: DirectoryPlan = { kind: 'offline', report: LOST_DIRECTORY }

export function isUnassigned(directory: Uuid): boolean {
  return directory === UNASSIGNED_DIRECTORY || directory === ZERO_UUID
}

/** Whether the metadata names a directory that the broker has not opened. */
export function isMissing(assigned: Uuid, known: readonly Uuid[]): boolean {
  return !isUnassigned(assigned) && assigned !== LOST_DIRECTORY && !known.includes(assigned)
}

export function planDirectory(facts: ReplicaFacts): DirectoryPlan {
  const { assigned, known, online, hasUnopened, open, holders } = facts
  const isAnyOffline = hasUnopened || online.length < known.length
  if (isMissing(assigned, known)) return hasUnopened ? WAITS : LOST
  if (open !== null) return { kind: 'use', directory: open }
  if (holders.includes(assigned)) return { kind: 'use', directory: assigned }
  if (known.includes(assigned) && !online.includes(assigned)) return WAITS
  const [holder, second] = holders
  if (holder !== undefined && second === undefined) return { kind: 'use', directory: holder }
  if (assigned === LOST_DIRECTORY) {
    return facts.hasOtherLeader && !isAnyOffline ? { kind: 'offline', report: UNASSIGNED_DIRECTORY } : WAITS
  }
  // The replica was created at a metadata.version that does not record directories. Its files may be in the offline
  // directory, so the replica counts as lost.
  if (assigned === ZERO_UUID && isAnyOffline) return LOST
  if (assigned === UNASSIGNED_DIRECTORY) return { kind: 'choose' }
  // The replica counts as lost if only the partial copy of an unfinished move exists, or if several directories have a
  // copy and it is unknown which copy is current.
  if (facts.hasFuture || second !== undefined) return LOST
  return assigned === ZERO_UUID ? { kind: 'choose' } : { kind: 'use', directory: assigned }
}
