// What the parts of tiering and back-up need of each other.
import type { Offset, TimestampMs } from '../../../protocol/types.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'

export interface StoreAccess {
  /** Whether moldau.remote.store names a store. */
  readonly isNamed: boolean
  /** The store of the current settings. Its code is loaded by the first call. Rejects with ERR_REMOTE_STORE. */
  open(): Promise<ObjectStore>
  /** Like `open`, but first claims the store's prefix for this cluster, unless that was done before. Rejects if the
   *  prefix belongs to another cluster. */
  openForWriting(): Promise<ObjectStore>
  /** Asks the store whether the prefix still belongs to this cluster, and rejects if not. A restored cluster takes the
   *  prefix over, and only then lists it. So this is called between an upload and its commit, and between a listing or
   *  a commit and the deletion that follows from it. */
  confirmOwner(): Promise<void>
  /** The cluster's valid claim; null before the first. Its name changes when the cluster moves to another place, which
   *  may be empty. Its generation is 1, and one more with each restore from the same prefix. */
  readonly claim: { readonly name: string; readonly generation: number } | null
  /** Confirms the owner, and leaves a mark that no older state of this cluster knows (access/progress.ts). */
  markProgress(): Promise<void>
  /** Makes the named store this cluster's, whoever had it; nothing happens if it is already. */
  takeOver(): Promise<void>
  /** Whether `url` is the named store. Throws ERR_CONFIG for a wrong URL. */
  isOwn(url: string): boolean
  /** Any store, with the endpoint and the credentials of the named one. The caller closes it. */
  openOther(url: string): Promise<ObjectStore>
}

/** One entry of replication/metadata/store-state.ts. */
export interface StoreChange {
  readonly resource: string
  readonly name: string
  /** The change is refused unless the entry has this sequence; 0 for a missing entry. */
  readonly expectedSequence: number
  /** JSON with a higher `sequence`, at most 32,000 bytes. Null removes the entry. */
  readonly value: string | null
  /** For the resource of a partition that exists: this broker must lead it in this epoch. Otherwise -1. */
  readonly leaderEpoch: number
}

export interface StoreState {
  /** Resolves when the controller has decided and this broker's metadata shows the decision; with false if the change
   *  was refused. A request may be repeated, so a change that was refused may have been made before. After a rejection
   *  it may still be made, as long as the entry has the expected sequence. */
  commit(change: StoreChange): Promise<boolean>
  /** Resolves when this broker's metadata has everything that was committed before the call. */
  catchUp(): Promise<void>
}

/** What the leader of a tiered partition has not uploaded and deleted yet. */
export interface UploadStatus {
  /** Of the closed segments, as Kafka's RemoteCopyLagBytes and RemoteCopyLagSegments. */
  readonly lagBytes: number
  readonly lagSegments: number
  /** With the active segment. */
  readonly pendingBytes: number
  readonly pendingOffset: Offset
  /** Since when records have been waiting for their upload; null if none do. */
  readonly pendingSinceMs: TimestampMs | null
  readonly deleteLagBytes: number
  readonly deleteLagSegments: number
  /** Why the last round has failed; null if it has not. */
  readonly failure: string | null
}
