// Creates the directories of new logs, with one sync each. They are created in groups, which share the sync of the log
// directory. The logs of a group become ready together, so that their first batches share a commit of the journal too.
import path from 'node:path'
import type { Uuid } from '../../protocol/types.ts'
import { allSynced, syncFile } from '../files/files.ts'
import { Limiter } from '../files/limiter.ts'
import type { SharedStorage } from '../log/log.ts'
import { fileName, pathIn } from '../log/segments/file-names.ts'
import { markUpkeep, UPKEEP_MARK } from './directory/first-segments.ts'
import { markTopicId, syncTopicId } from './directory/topic-id.ts'

/** Number of directories that are created concurrently. */
const AT_ONCE = 16
/** Limits how long the first log of a group waits for the others. */
const GROUP_MAX = 128
/** How many marks of topic ids are links to the same file. NTFS allows 1,023. */
const LINKS_MAX = 900

interface Group {
  readonly members: Promise<void>[]
  readonly ready: Promise<void>
}

export class NewDirectories {
  readonly #storage: SharedStorage
  readonly #syncParent: () => Promise<void>
  /** Sharing the catalog's Limiter could deadlock: closing a log occupies a slot there, and may first have to create
   *  the log's directory, which would need a second slot. */
  readonly #slots: Limiter
  /** The group that further logs may join. */
  #open: Group | null = null
  #count = 0

  constructor(storage: SharedStorage, syncParent: () => Promise<void>) {
    this.#storage = storage
    this.#syncParent = syncParent
    this.#slots = new Limiter(AT_ONCE, { clock: storage.clock })
  }

  /** Durably creates the directory with its topic id and the name of an empty segment. Until that is synced, a crash
   *  may lose its file, which the next start then creates again. */
  async make(directory: string, topicId: Uuid): Promise<void> {
    const made = this.#slots.run(() => this.#create(directory, topicId))
    if (this.#open !== null && this.#open.members.length < GROUP_MAX) this.#open.members.push(made)
    else {
      const members = [made]
      this.#open = { members, ready: this.#finish(members) }
    }
    await allSynced([made, this.#open.ready])
  }

  async #create(directory: string, topicId: Uuid): Promise<void> {
    const { files } = this.#storage
    await files.mkdir(directory)
    const parent = path.dirname(directory)
    if (++this.#count % LINKS_MAX === 0) await markUpkeep(files, parent)
    const segment = pathIn(directory, fileName(0, 'log'))
    files.close(files.open(segment, 'create'), true)
    await markTopicId(files, directory, topicId, path.join(parent, UPKEEP_MARK))
    if (files.lacksDirectorySyncs?.())
      await allSynced([syncTopicId(files, { directory }, topicId), syncFile(files, segment)])
  }

  async #finish(members: readonly Promise<void>[]): Promise<void> {
    // The list grows meanwhile. Each member reports its own failure.
    for (const made of members) await made.catch(() => {})
    if (this.#open?.members === members) this.#open = null
    // A single log syncs its segment sooner than the journal is created.
    await Promise.all([this.#syncParent(), members.length > 1 ? this.#storage.journal?.prepare() : null])
  }
}
