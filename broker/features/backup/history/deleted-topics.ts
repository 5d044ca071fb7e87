// Deletes the objects of topics whose deletion is recorded, once no snapshot has them and they cannot be undeleted. The live broker
// with the lowest id does that. The record is removed last, after moldau.remote.sweep.interval.ms, so it shows that work is
// left if the broker dies (KAFKA-15313), or if the store makes a write late.

import { isFailure } from '../../../../protocol/failure.ts'
import type { Uuid } from '../../../../protocol/types.ts'
import { STORE_STATE } from '../../../../replication/metadata/feature-state.ts'
import { isSoftDeleted } from '../../../../replication/metadata/soft-deleted-topics.ts'
import {
  DELETION,
  deletionResource,
  type StoreDeletion,
  storeDeletionOf,
  storeDeletions
} from '../../../../replication/metadata/store-deletions.ts'
import {
  isRestoring,
  lastSnapshotNumber,
  partitionsAmong,
  resourceOf,
  sequenceOf
} from '../../../../replication/metadata/store-state.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { expiryMs, latestMs } from '../../../../storage/files/storage-clock.ts'
import { isIndexKey } from '../../../../storage/remote/keys.ts'
import { mayHaveRecordsOf, packWithout } from '../../../../storage/remote/packs.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { deleteFromStore } from '../../tiering/deletion.ts'
import type { BackupParts } from '../parts.ts'
import { entriesIn, ROOTS } from '../stored/folders.ts'
import { listSeries, PURGED_FOLDER, packsFolder, snapshotOfPack } from '../stored/snapshots.ts'
import type { History } from './history.ts'

/** Each deletion asks the store for its owner, so small partitions share one. */
const KEYS_AT_ONCE = 1000
const PACKS_AT_ONCE = 4
/** The second sweep finds what the leaders were uploading at the time of the deletion. */
const FIRST_SWEEPS = 2
const PURGED_TEXT = Buffer.from('This topic was purged. No cut brings it back.\n')

/** Returns false if the record is not `from` any more. */
export function changeDeletion(
  { tiering }: Pick<BackupParts, 'tiering'>,
  topicId: Uuid,
  from: StoreDeletion | null,
  change: Partial<StoreDeletion> | null
): Promise<boolean> {
  const expectedSequence = from?.sequence ?? 0
  const value =
    change && JSON.stringify({ name: '', isPurged: false, ...from, ...change, sequence: expectedSequence + 1 })
  return tiering.state.commit({
    resource: deletionResource(topicId),
    name: DELETION,
    value,
    expectedSequence,
    leaderEpoch: -1
  })
}

export class DeletedTopics {
  readonly #o: BackupParts
  readonly #history: History
  /** How often this broker has swept for each state of a record. */
  #sweeps = new Map<string, number>()
  #sweptLate = new Set<string>()
  /** The packs that an unfinished sweep has done. One damaged pack must not cause all to be fetched in every round. */
  #progress = { topics: '', packs: new Set<string>() }

  constructor(o: BackupParts, history: History) {
    this.#o = o
    this.#history = history
  }

  async round(): Promise<void> {
    const { metadata, tiering } = this.#o
    if (isRestoring(metadata.image)) return
    await this.#recordDeletionsOfOlderControllers()
    await Promise.all(this.#deletions().map(([topicId, deletion]) => this.#advance(topicId, deletion)))
    const erased = this.#deletions().filter(([, each]) => each.erasedMs !== undefined)
    const keyOf = ([topicId, { sequence }]: [Uuid, StoreDeletion]): string => `${topicId} ${sequence}`
    const sweepsOf = (each: [Uuid, StoreDeletion]): number => this.#sweeps.get(keyOf(each)) ?? 0
    const settled = erased.filter(each => sweepsOf(each) > 0 && this.#isSettled(each[1]))
    const finished = settled.filter(([, { lastCut = 0 }]) => !this.#history.reachesBackTo(lastCut))
    // What a late write has brought back of a purged topic must not stay for the length of the history.
    const late = settled.filter(each => !this.#sweptLate.has(keyOf(each)))
    const due = new Map([...finished, ...late, ...erased.filter(each => sweepsOf(each) < FIRST_SWEEPS)])
    if (due.size === 0) return
    const store = await tiering.access.openForWriting()
    const purged = [...due]
      .filter(([, each]) => each.isPurged && lastSnapshotNumber(metadata.image) > 0)
      .map(([id]) => id)
    if (purged.length > 0) await tiering.access.confirmOwner()
    for (const topicId of purged) await store.put(PURGED_FOLDER + topicId, [PURGED_TEXT])
    for (const topicId of due.keys()) await this.#emptyFolders(store, topicId)
    await this.#removeEntries(due)
    if (purged.length > 0) await this.#eraseInPacks(store, new Set(purged))
    this.#sweeps = new Map(erased.map(each => [keyOf(each), sweepsOf(each) + 1]))
    this.#sweptLate = new Set(settled.map(keyOf))
    const marks = finished.filter(([, each]) => each.isPurged).map(([topicId]) => PURGED_FOLDER + topicId)
    await deleteFromStore(store, marks, { kind: 'obsolete', access: tiering.access })
    await Promise.all(finished.map(([topicId, deletion]) => changeDeletion(this.#o, topicId, deletion, null)))
  }

  #deletions(): [Uuid, StoreDeletion][] {
    const { image } = this.#o.metadata
    return [...storeDeletions(image)].filter(([topicId]) => !image.topicsById.has(topicId))
  }

  /** A controller of 0.3.0 leaves only the entries of the partitions. */
  async #recordDeletionsOfOlderControllers(): Promise<void> {
    const { image } = this.#o.metadata
    const topicIds = new Set(Array.from(partitionsAmong(image.configResources()), each => each.topicId))
    const unrecorded = [...topicIds].filter(id => !image.topicsById.has(id) && storeDeletionOf(image, id) === null)
    await Promise.all(unrecorded.map(topicId => changeDeletion(this.#o, topicId, null, {})))
  }

  async #advance(topicId: Uuid, deletion: StoreDeletion): Promise<void> {
    const { metadata, clock } = this.#o
    if (deletion.erasedMs !== undefined) return
    // The snapshot that is being taken may have the topic too.
    const { lastCut = lastSnapshotNumber(metadata.image) + 1, notBeforeMs = 0, isPurged } = deletion
    const isNeeded =
      isSoftDeleted(metadata.image, topicId) || expiryMs(clock) < notBeforeMs || this.#history.reachesBackTo(lastCut)
    if (isPurged || !isNeeded)
      await changeDeletion(this.#o, topicId, deletion, { lastCut, erasedMs: Math.floor(latestMs(clock)) })
    else if (deletion.lastCut === undefined) await changeDeletion(this.#o, topicId, deletion, { lastCut })
  }

  /** No write from before the deletion can still arrive. */
  #isSettled({ erasedMs = 0 }: StoreDeletion): boolean {
    const { clock, config } = this.#o
    return expiryMs(clock) - erasedMs >= config.get('moldau.remote.sweep.interval.ms')
  }

  async #emptyFolders(store: ObjectStore, topicId: Uuid): Promise<void> {
    const { metadata, tiering } = this.#o
    const reason = { kind: 'deleted-topic', topicId, metadata, access: tiering.access } as const
    let keys: string[] = []
    for (const root of Object.values(ROOTS)) {
      for await (const inFolder of keysBelow(store, `${root}${topicId}/`)) {
        keys = keys.concat(inFolder)
        if (keys.length >= KEYS_AT_ONCE) await deleteFromStore(store, keys.splice(0), reason)
      }
    }
    await deleteFromStore(store, keys, reason)
  }

  async #removeEntries(topics: ReadonlyMap<Uuid, unknown>): Promise<void> {
    const { image } = this.#o.metadata
    const resources = [...partitionsAmong(image.configResources())]
      .filter(each => topics.has(each.topicId))
      .map(resourceOf)
    const removals = resources.flatMap(resource =>
      Array.from(STORE_STATE.texts(image, resource), ([name, entry]) =>
        this.#o.tiering.state.commit({
          resource,
          name,
          expectedSequence: sequenceOf(entry),
          value: null,
          leaderEpoch: -1
        })
      )
    )
    await Promise.all(removals)
  }

  /** A damaged pack does not keep the others from their turn. */
  async #eraseInPacks(store: ObjectStore, topicIds: ReadonlySet<Uuid>): Promise<void> {
    const damages: unknown[] = []
    const topics = [...topicIds].join()
    if (this.#progress.topics !== topics) this.#progress = { topics, packs: new Set() }
    const { packs } = this.#progress
    for (const folder of (await listSeries(store)).map(packsFolder)) {
      const left = (await entriesIn(store, folder)).filter(
        ({ name }) => snapshotOfPack(name) !== null && !packs.has(folder + name)
      )
      await severalAtOnce(PACKS_AT_ONCE, left, async ({ name, sizeInBytes }) => {
        try {
          const isAffected = await mayHaveRecordsOf(store, folder + name, sizeInBytes ?? 0, topicIds)
          const erased = isAffected ? await packWithout(store, folder + name, topicIds) : null
          if (erased !== null) await store.put(folder + name, [erased])
          packs.add(folder + name)
        } catch (error) {
          if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
          damages.push(error)
        }
      })
    }
    if (damages.length > 0) throw damages[0]
    this.#progress = { topics: '', packs: new Set() }
  }
}

/** A page at a time. An index comes in the page of its data objects or an earlier one, although its name follows theirs. */
async function* keysBelow(store: ObjectStore, folder: string): AsyncGenerator<string[]> {
  let waiting: string[] = []
  for await (const page of store.list(folder)) {
    const keys: string[] = []
    for (const { name, sizeInBytes } of page) {
      if (sizeInBytes === null) yield* keysBelow(store, `${folder}${name}/`)
      else keys.push(folder + name)
    }
    yield [...waiting, ...keys.filter(isIndexKey)]
    waiting = keys.filter(key => !isIndexKey(key))
  }
  yield waiting
}
