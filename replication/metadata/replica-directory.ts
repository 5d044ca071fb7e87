// Decides in which log directory a broker opens a replica, and what it tells the controller about it (KIP-858). A
// replica gets records only after the metadata names its directory. So if that directory is online and no directory
// has files of the replica, the replica is really empty. If that directory is missing, the records may be lost, and the
// broker does not open an empty log until the controller has withdrawn the replica's right to lead.
import { type Uuid, ZERO_UUID } from '../../protocol/types.ts'
import { LOST_DIRECTORY, UNASSIGNED_DIRECTORY } from './partition.ts'

export interface ReplicaFacts {
  /** The directory of the replica according to the metadata. */
  readonly assigned: Uuid
  /** The directories that were opened at the start. Some may have failed since. */
  readonly known: readonly Uuid[]
  readonly online: readonly Uuid[]
  /** True if a directory could not be opened at the start. It may have any id. */
  readonly hasUnopened: boolean
  /** The directory of the open log, or the one to which a move is switching. Null if the log is not open. */
  readonly open: Uuid | null
  /** The online directories with files of the replica. */
  readonly holders: readonly Uuid[]
  /** True if the assigned directory has the copy of an unfinished move. */
  readonly hasFuture: boolean
  /** True if another broker leads the partition. */
  readonly hasOtherLeader: boolean
}

export type DirectoryPlan =
  /** The replica is in this directory. The controller is told if the metadata names another one. */
  | { readonly kind: 'use'; readonly directory: Uuid }
  /** The replica is new. The broker chooses a directory, and waits until the metadata names it. */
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
  // A replica from a metadata.version without directories may be in the offline directory.
  if (assigned === ZERO_UUID && isAnyOffline) return LOST
  if (assigned === UNASSIGNED_DIRECTORY) return { kind: 'choose' }
  // The original of an unfinished move is missing, or it is unknown which of several copies is the current one.
  if (facts.hasFuture || second !== undefined) return LOST
  return assigned === ZERO_UUID ? { kind: 'choose' } : { kind: 'use', directory: assigned }
}
