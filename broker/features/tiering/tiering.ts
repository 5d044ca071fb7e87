// Creates and connects the parts of tiered storage in one broker. None of them runs before a store is named.
import type { ObjectStore } from '../../../storage/store/store.ts'
import { Access, type AccessOptions } from './access/access.ts'
import { CopyLimit } from './copy-limit.ts'
import { RemoteCounts } from './counts.ts'
import { TierFigures } from './figures.ts'
import { RemoteReads } from './reads/reads.ts'
import { Replicas } from './replicas/replicas.ts'
import { StoreCommits, type StoreCommitsOptions } from './store-commits.ts'
import type { UploadParts } from './uploads/parts.ts'
import { Uploads } from './uploads/uploads.ts'

export type TieringOptions = StoreCommitsOptions &
  Pick<AccessOptions, 'files'> &
  Omit<UploadParts, 'access' | 'state' | 'counts' | 'copyLimit' | 'replicas'> & {
    /** Replaces the store that the settings name. */
    readonly store: ObjectStore | null
  }

export class Tiering {
  readonly state: StoreCommits
  readonly access: Access
  readonly counts = new RemoteCounts()
  readonly copyLimit: CopyLimit
  readonly uploads: Uploads
  readonly reads: RemoteReads
  readonly figures: TierFigures

  constructor(o: TieringOptions) {
    this.state = new StoreCommits(o)
    this.access = new Access({ ...o, state: this.state })
    this.copyLimit = new CopyLimit(o.config, o.clock)
    const { state, access, counts, copyLimit } = this
    const replicas = new Replicas({ ...o, access, counts })
    this.uploads = new Uploads({ ...o, state, access, counts, copyLimit, replicas })
    this.figures = new TierFigures({ ...o, access, uploads: this.uploads })
    this.reads = new RemoteReads({ ...o, access, counts })
  }

  /** Called when the broker has started. */
  start(): void {
    this.access.start()
    this.uploads.start()
    this.figures.start()
  }

  close(): void {
    this.uploads.stop()
    this.figures.stop()
    this.reads.close()
    this.state.close()
    this.access.close()
  }
}
