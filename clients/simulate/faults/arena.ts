// What faults can do to the simulated nodes, disks and links. Nodes are numbered from 0. The index `nodeCount` stands
// for all clients.
import type { Fault, StoreFault } from '../world/fault-kinds.ts'

/** How a node dies. kill: the disk keeps all written data. power-loss: the node's connections become silent, and the
 *  disk keeps only synced data. crash: the node's connections are reset, and the disk keeps synced data and some random
 *  sectors of unsynced data. */
export type Death = 'kill' | 'power-loss' | 'crash'
export type LinkFault = 'cut' | 'slow'

export interface Arena {
  readonly nodeCount: number
  /** True if the node has a process, even if that process is still starting. */
  isUp(node: number): boolean
  /** All nodes on the machine of this node. */
  machineOf(node: number): number[]
  isPaused(node: number): boolean
  /** Ends the node's process. If the node has no process, only the unsynced data on its machine is affected. */
  kill(node: number, death: Death): void
  /** Resolves with true when the node is in service, or with false if its start failed. */
  start(node: number): Promise<boolean>
  /** Stops the broker cleanly. */
  stop(node: number): Promise<void>
  pause(node: number): void
  resume(node: number): void
  /** Begins or ends a fault in one direction of a link. The index `nodeCount` stands for the clients. */
  setLink(from: number, to: number, how: LinkFault, isOn: boolean): void
  /** Begins or ends an overload of all nodes. */
  setOverloaded(isOn: boolean): void
  reset(node: number): void
  setDiskFull(node: number, isFull: boolean): void
  /** While the disk is unreadable, reads of log files fail. */
  setDiskUnreadable(node: number, isUnreadable: boolean): void
  setDiskSlow(node: number, isSlow: boolean): void
  /** Operations that begin within `ms` end only after that time. */
  hangDisk(node: number, ms: number): void
  /** While the port is blocked, no other node reaches the node's broker. */
  setPortBlocked(node: number, isBlocked: boolean): void
  /** Makes the next sync fail. The returned function ends this fault, and returns true if a sync has failed. */
  failSync(node: number): () => boolean
  /** Makes one log directory fail, but never the directory with the metadata log. The returned function ends this
   *  fault. */
  failDirectory(node: number): () => void
  hasOfflineDirectory(node: number): boolean
  /** Replaces the disk by an empty one. Allowed only while the node has no process. */
  wipe(node: number): void
  /** Takes a snapshot of the disk. The returned function restores it, and is allowed only while the node has no process. */
  snapshot(node: number): () => void
  /** Changes one bit on the disk. Returns false if no suitable bit was found. */
  flipBit(node: number): boolean
  /** Changes bits of old records while the node runs. Returns false if it has none. */
  damageRecords(node: number): boolean
  /** The returned function damages files beside the segments while the node is down. */
  prepareSideFileDamage(node: number, choice: number): () => void
  jumpClock(node: number, ms: number): void
  /** Whether there are enough brokers to outvote one clock. */
  readonly survivesWrongClock: boolean
  /** Sets by how much the node's clock is wrong, beside its jumps. */
  setClockError(node: number, ms: number): void
  /** The nodes of a partition with two replicas that allows unclean elections. Null if none has a leader. */
  uncleanPair(): { readonly leader: number; readonly follower: number } | null
  /** Resolves with true when the topic is back or erased, and with false if the fault had no effect. */
  deleteTopic(fault: Fault): Promise<boolean>
  /** The returned function ends this fault. */
  failStore(kind: StoreFault, dice: number): () => void
}
