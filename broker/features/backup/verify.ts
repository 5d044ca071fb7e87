// Compares the store with what the cluster's metadata says about it. Nothing is written. The cluster goes on meanwhile, so
// a fault counts only if the entry still names the object afterwards.

import { lateAfterMs, type Problem, type VerifyReport } from '../../../protocol/calls/store.ts'
import { isList, type RemoteLog, type RemoteSegment } from '../../../protocol/cluster/remote-log.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset, Uuid } from '../../../protocol/types.ts'
import {
  isRestoring,
  type PartitionId,
  partitionsAmong,
  resourceOf
} from '../../../replication/metadata/store-state.ts'
import { Limiter, severalAtOnce } from '../../../storage/files/limiter.ts'
import { isGarbageOf } from '../../../storage/remote/garbage.ts'
import { dataKey } from '../../../storage/remote/keys.ts'
import {
  type Comparison,
  compareWithListing,
  isInUnreadable,
  type ListedObject,
  objectsIn
} from '../../../storage/remote/listings.ts'
import { readPacked } from '../../../storage/remote/packs.ts'
import { readIndex, sizeOfObject } from '../../../storage/remote/segment-index.ts'
import { isNamedBy, type ListPart } from '../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import { uncoveredTopics } from './coverage.ts'
import type { Job } from './jobs.ts'
import type { BackupParts } from './parts.ts'
import {
  type ChosenSnapshot,
  hasExtent,
  isInHistory,
  lastOwnSnapshot,
  leadsUpTo,
  openSnapshot,
  snapshotsUpTo
} from './restore/chosen-snapshot.ts'
import { CLUSTER } from './stored/cluster.ts'
import { entryOf, folderOf, KINDS, type Kind, partitionsIn, topicIdsIn } from './stored/folders.ts'
import { readObject } from './stored/objects.ts'
import { ALIVE } from './stored/sign-of-life.ts'
import { listSnapshots, packsFolder, snapshotKey } from './stored/snapshots.ts'
import { listVersions, readNewest, versionKey } from './stored/versions.ts'
import { type Fault, faultOf, HistoryCheck } from './verify-history.ts'

const AT_ONCE = 8
const INDEXES_AT_ONCE = 64
const PROBLEMS_MAX = 1000
const REMEDY = '; moldau store backup --full replaces it'

type Place = PartitionId & { readonly kind: Kind }

type OffsetRange = Pick<ListPart, 'baseOffset' | 'endOffset'>

interface Leftovers {
  objects: number
  sizeInBytes: number
}

interface CheckedRange {
  segments: number
  sizeInBytes: number
  readonly leftovers: Leftovers
  /** The lists, and at most PROBLEMS_MAX segments. */
  readonly faulty: { readonly part: ListPart; readonly faults: readonly Fault[] }[]
  moreFaults: number
}

export async function verifyStore(o: BackupParts, readsAll: boolean, job: Job): Promise<VerifyReport> {
  const { access, state } = o.tiering
  if (!access.isNamed) throw new MoldauError('ERR_CONFIG', 'this cluster has no object store; see moldau.remote.store')
  await state.catchUp()
  return await new Verification(o, await access.open(), readsAll, job).run()
}

class Verification {
  readonly #o: BackupParts
  readonly #store: ObjectStore
  readonly #readsAll: boolean
  readonly #job: Job
  /** Limits the data objects in memory. */
  readonly #reads = new Limiter(AT_ONCE)
  readonly #indexReads = new Limiter(INDEXES_AT_ONCE)
  /** At most PROBLEMS_MAX for the present objects of partitions, and the first one of each partition. */
  readonly #problems: Problem[] = []
  #moreProblems = 0
  /** Those with records in the store. */
  readonly #partitions = new Set<string>()
  readonly #totals = { segments: 0, sizeInBytes: 0 }
  readonly #leftovers = { objects: 0, sizeInBytes: 0 }

  constructor(o: BackupParts, store: ObjectStore, readsAll: boolean, job: Job) {
    this.#o = o
    this.#store = store
    this.#readsAll = readsAll
    this.#job = job
  }

  async run(): Promise<VerifyReport> {
    // A store that does not answer ends the verification here, and is not taken for that of another owner.
    const backedUpMs = await this.#checkDocuments()
    const isOwned = await this.#checkOwner()
    const snapshots = isOwned ? await this.#checkSnapshots() : null
    const places = await this.#places(isOwned)
    let count = 0
    await severalAtOnce(AT_ONCE, places, place => {
      this.#job.reached(`checking partition ${++count} of ${places.length}`)
      return this.#checkPartition(place)
    })
    if (isOwned) await this.#checkHistory()
    const problems = this.#problems.sort(
      (a, b) => (a.partition ?? '').localeCompare(b.partition ?? '') || a.message.localeCompare(b.message)
    )
    return {
      store: this.#store.url,
      partitions: this.#partitions.size,
      ...this.#totals,
      backedUpMs,
      cuts: snapshots,
      uncovered: uncoveredTopics(this.#o),
      problems: problems.slice(0, PROBLEMS_MAX),
      moreProblems: this.#moreProblems + Math.max(0, problems.length - PROBLEMS_MAX),
      leftovers: this.#leftovers
    }
  }

  #note(kind: Problem['kind'], message: string): void {
    this.#problems.push({ kind, partition: null, message })
  }

  async #checkOwner(): Promise<boolean> {
    const { access } = this.#o.tiering
    try {
      await access.openForWriting()
      await access.confirmOwner()
      return true
    } catch (error) {
      if (!isFailure(error)) throw error
      this.#note('owner', error.message)
      return false
    }
  }

  /** Returns the time of the back-up. */
  async #checkDocuments(): Promise<number | null> {
    const { config, clock, metadata } = this.#o
    const store = this.#store
    const versions = await listVersions(store)
    const newest = [...versions].filter(([series]) => series !== ALIVE).map(([, all]) => all[0]!)
    const damages = await severalAtOnce(AT_ONCE, newest, async version => {
      const [message] = (await readNewest(store, [version])).damages
      return message === undefined ? [] : [{ version, message }]
    })
    const now = damages.flat().length > 0 ? await listVersions(store) : versions
    for (const { version, message } of damages.flat())
      if (now.get(version.series)?.slice(0, 1).map(versionKey)[0] === versionKey(version))
        this.#note('damaged', message)
    const cluster = versions.get(CLUSTER)?.[0]
    const sign = versions.get(ALIVE)?.[0]
    const backedUpMs = cluster ? Math.max(cluster.takenMs, sign?.takenMs ?? 0) : null
    const intervalMs = config.get('moldau.remote.backup.interval.ms')
    const ageMs = clock.nowMs() - (backedUpMs ?? 0)
    if (isRestoring(metadata.image))
      this.#note('backup', 'a restore is unfinished, and nothing is backed up until it is repeated')
    else if (intervalMs > 0 && backedUpMs === null)
      this.#note('backup', 'the object store has no backup of the metadata')
    else if (intervalMs > 0 && ageMs > lateAfterMs(intervalMs))
      this.#note('backup', `the backup of the metadata is ${Math.round(ageMs / 1000)} s old`)
    return backedUpMs
  }

  /** Checks the newest snapshot. Its segments are checked with the partitions. */
  async #checkSnapshots(): Promise<NonNullable<VerifyReport['cuts']> | null> {
    const store = this.#store
    const claim = this.#o.tiering.access.claim!
    const last = lastOwnSnapshot(this.#o.metadata.image)
    const history = await snapshotsUpTo(store, undefined, each => isInHistory(each, claim))
    const newest = last && history.find(each => leadsUpTo(each, last))
    const oldest = history.at(-1)
    // The metadata names a snapshot before its document is written, so only a second snapshot shows that there was a document.
    if (
      newest === undefined &&
      last?.writer === claim.writer &&
      last.generation === claim.generation &&
      last.number > 1
    )
      this.#note('missing', `the snapshot ${snapshotKey(last)} in ${store.url} is missing${REMEDY}`)
    if (oldest === undefined || newest === undefined) return null
    const snapshot = await this.#read(() => openSnapshot(store, newest))
    const faults =
      'fault' in snapshot ? [{ ...snapshot.fault, partition: null }] : await this.#faultsOfTails(snapshot.value)
    const isKept = faults.length > 0 && (await listSnapshots(store, newest)).some(each => each.number === newest.number)
    for (const fault of isKept ? faults : []) this.#problems.push({ ...fault, message: `${fault.message}${REMEDY}` })
    return { oldestMs: oldest.takenMs, newestMs: newest.takenMs }
  }

  /** A partition whose present objects have a fault is not reported a second time. */
  async #checkHistory(): Promise<void> {
    const claim = this.#o.tiering.access.claim!
    const history = await snapshotsUpTo(this.#store, undefined, each => isInHistory(each, claim))
    const reported = new Set(this.#problems.filter(each => each.kind !== 'backup').map(each => each.partition))
    for (const problem of await new HistoryCheck(
      this.#store,
      this.#job,
      this.#o.tiering.copyLimit.comparisons
    ).problemsOf(history.reverse()))
      if (!reported.has(problem.partition)) this.#problems.push(problem)
  }

  async #faultsOfTails(snapshot: ChosenSnapshot): Promise<Problem[]> {
    const faults = await severalAtOnce(
      AT_ONCE,
      [...snapshot.partitions.values()],
      async ({ topicId, partition, tail }) => {
        for (const piece of tail) {
          this.#totals.sizeInBytes += piece.length
          if (!this.#readsAll && hasExtent(snapshot, piece)) continue
          const read = await this.#read(() => readPacked(this.#store, packsFolder(snapshot.name), piece))
          const name = this.#o.metadata.image.topicsById.get(topicId)?.name
          if ('fault' in read && name !== undefined) return [{ ...read.fault, partition: `${name}-${partition}` }]
        }
        if (tail.length > 0) this.#partitions.add(resourceOf({ topicId, partition }))
        return []
      }
    )
    return faults.flat()
  }

  /** The partitions that have an entry or a folder. The folders of another owner are no leftovers. */
  async #places(isOwned: boolean): Promise<Place[]> {
    const { metadata, tiering } = this.#o
    const places = new Map<string, Place>()
    const add = (place: Place) => places.set(folderOf(place.kind, place), place)
    for (const kind of isOwned ? KINDS : []) {
      const listOne = async (topicId: Uuid): Promise<void> => {
        for (const partition of await partitionsIn(this.#store, kind, topicId)) add({ kind, topicId, partition })
      }
      await severalAtOnce(AT_ONCE, await topicIdsIn(this.#store, kind), listOne)
    }
    await tiering.state.catchUp()
    for (const id of partitionsAmong(metadata.image.configResources()))
      for (const kind of KINDS) if (entryOf(metadata.image, kind, id).sequence > 0) add({ kind, ...id })
    return [...places.values()]
  }

  async #checkPartition(place: Place): Promise<void> {
    const { metadata, tiering } = this.#o
    const folder = folderOf(place.kind, place)
    const name = metadata.image.topicsById.get(place.topicId)?.name
    if (name === undefined) {
      for await (const objects of isRestoring(metadata.image) ? [] : objectsIn({ store: this.#store, folder })) {
        this.#job.check()
        addLeftovers(this.#leftovers, objects)
      }
      return
    }
    const faults: Fault[] = []
    let moreFaults = 0
    const ranges: OffsetRange[] = [{ baseOffset: 0, endOffset: Infinity }]
    for (const range of ranges) {
      const checked = await tiering.copyLimit.comparisons.run(() => {
        const log = entryOf(metadata.image, place.kind, place)
        return compareWithListing({ store: this.#store, folder }, log, range.baseOffset, comparisons =>
          this.#checkRange(place, log, range.endOffset, comparisons)
        )
      })
      if (checked.faulty.length > 0) await tiering.state.catchUp()
      if (!metadata.image.topicsById.has(place.topicId)) return
      const current = entryOf(metadata.image, place.kind, place)
      for (const { part, faults: ofPart } of checked.faulty) {
        if (await isNamedBy(this.#store, folder, current, part)) faults.push(...ofPart)
        // The list was replaced during the check, and its segments are still to be checked.
        else if (isList(part) && part.endOffset > current.startOffset)
          ranges.push({ baseOffset: part.baseOffset, endOffset: Math.min(part.endOffset, range.endOffset) })
      }
      if (checked.segments > 0) this.#partitions.add(resourceOf(place))
      this.#totals.segments += checked.segments
      this.#totals.sizeInBytes += checked.sizeInBytes
      this.#leftovers.objects += checked.leftovers.objects
      this.#leftovers.sizeInBytes += checked.leftovers.sizeInBytes
      if (faults.length > 0) moreFaults += checked.moreFaults
    }
    const remedy = place.kind === 'compacted' ? REMEDY : ''
    const shown = faults.slice(0, Math.max(1, PROBLEMS_MAX - this.#problems.length))
    for (const fault of shown)
      this.#problems.push({ ...fault, message: fault.message + remedy, partition: `${name}-${place.partition}` })
    this.#moreProblems += faults.length - shown.length + moreFaults
  }

  async #checkRange(
    place: Place,
    log: RemoteLog,
    endOffset: Offset,
    comparisons: AsyncIterable<Comparison>
  ): Promise<CheckedRange> {
    const folder = folderOf(place.kind, place)
    const isInRange = ({ baseOffset }: Pick<OffsetRange, 'baseOffset'>): boolean =>
      baseOffset < endOffset || endOffset === Infinity
    const leftovers = { objects: 0, sizeInBytes: 0 }
    const checked: CheckedRange = { segments: 0, sizeInBytes: 0, leftovers, faulty: [], moreFaults: 0 }
    let lists: Comparison['unreadable'] = []
    for await (const { segments, objects, unreadable } of comparisons) {
      this.#job.check()
      lists = unreadable.filter(each => isInRange(each.list))
      const sizes = new Map(objects.map(each => [each.key, each.sizeInBytes]))
      await severalAtOnce(AT_ONCE, segments.filter(isInRange), async segment => {
        const faults = await this.#faultsOf(folder, segment, sizes)
        checked.segments++
        checked.sizeInBytes += segment.sizeInBytes
        // Records that expire during the check must not crowd out the faults of the others.
        if (faults.length === 0 || segment.endOffset <= entryOf(this.#o.metadata.image, place.kind, place).startOffset)
          return
        if (checked.faulty.length < PROBLEMS_MAX) checked.faulty.push({ part: segment, faults })
        else checked.moreFaults += faults.length
      })
      const named = new Set([...log.lists, ...segments].map(each => each.id))
      const unnamed = objects.filter(each => !named.has(each.id) && !isInUnreadable(unreadable, each))
      addLeftovers(
        leftovers,
        unnamed.filter(each => isInRange(each) && isGarbageOf(log, each))
      )
    }
    for (const { list, error } of lists) checked.faulty.push({ part: list, faults: [faultOf(error)] })
    return checked
  }

  async #faultsOf(folder: string, segment: RemoteSegment, sizes: ReadonlyMap<string, number>): Promise<Fault[]> {
    const store = this.#store
    const index = await this.#read(() => readIndex(store, folder, segment), this.#indexReads)
    const faults: Fault[] = 'fault' in index ? [index.fault] : []
    for (let object = 0; object < segment.objects; object++) {
      const key = dataKey(folder, segment, object)
      const size = sizes.get(key)
      if (size === undefined) faults.push({ kind: 'missing', message: `${key} in ${store.url} is missing` })
      if (size === undefined || 'fault' in index) continue
      const expected = sizeOfObject(index.value, object)
      if (size !== expected)
        faults.push({ kind: 'size', message: `${key} in ${store.url} has ${size} bytes instead of ${expected}` })
      else if (this.#readsAll) {
        const read = await this.#read(async () => {
          await readObject(store, folder, index.value, object)
        })
        if ('fault' in read) faults.push(read.fault)
      }
    }
    return faults
  }

  /** Reads a second time before it blames the object, because bytes may also be damaged on their way. */
  async #read<T>(read: () => Promise<T>, limiter = this.#reads): Promise<{ value: T } | { fault: Fault }> {
    for (let attempt = 1; ; attempt++) {
      this.#job.check()
      try {
        return { value: await limiter.run(read) }
      } catch (error) {
        if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
        if (attempt === 2) return { fault: faultOf(error) }
      }
    }
  }
}

function addLeftovers(leftovers: Leftovers, objects: readonly ListedObject[]): void {
  leftovers.objects += objects.length
  for (const each of objects) leftovers.sizeInBytes += each.sizeInBytes
}
