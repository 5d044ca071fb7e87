// Deletes the snapshots that have left the history, and the objects that only they needed. What the oldest kept snapshot does not name
// although it was written before that snapshot, no later snapshot names either. The live broker with the lowest id does this.
import { rangesOf } from '../../../../protocol/cluster/remote-log.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import { HISTORY, lastSnapshotNumber, OF_CLUSTER } from '../../../../replication/metadata/store-state.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { expiryMs, latestMs } from '../../../../storage/files/storage-clock.ts'
import { isGarbageOf, unnamedObjects } from '../../../../storage/remote/garbage.ts'
import { namesIn } from '../../../../storage/remote/listings.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { BrokerConfig } from '../../../config/config.ts'
import { deleteFromStore } from '../../tiering/deletion.ts'
import type { BackupParts } from '../parts.ts'
import { folderOf, KINDS } from '../stored/folders.ts'
import {
  type BackupSnapshot,
  extentsOfSnapshot,
  listSeries,
  listSnapshots,
  packsFolder,
  readSnapshot,
  type Series,
  type SnapshotName,
  savedEntry,
  snapshotKey,
  snapshotOfPack
} from '../stored/snapshots.ts'

const HISTORY_MS = 'moldau.remote.backup.history.ms'
const STEPS = 24
const STEP_MS_MAX = 3_600_000
const FOLDERS_AT_ONCE = 8
/** Each deletion asks the store for its owner, so folders share one. */
const KEYS_AT_ONCE = 1000

/** The history is shortened once in this time. */
export function historyStepMs(config: BrokerConfig): number {
  return Math.min(STEP_MS_MAX, config.get(HISTORY_MS) / STEPS)
}

/** The last of the snapshots, oldest first, that shows the state at `limitMs`; undefined if the history is still shorter. It is
 *  never the newest, so one is left if that is damaged. */
export function oldestToKeep(snapshots: readonly SnapshotName[], limitMs: TimestampMs): SnapshotName | undefined {
  const firstYoung = snapshots.findIndex((each, at) => each.takenMs > limitMs || at === snapshots.length - 1)
  return snapshots[firstYoung - 1]
}

async function seriesBefore(store: ObjectStore, { generation }: Series): Promise<Series[]> {
  return (await listSeries(store)).filter(each => each.generation < generation)
}

export class History {
  readonly #o: BackupParts
  /** No snapshot with a lower number is left, and none of an earlier generation. */
  #oldest: { readonly claim: string; readonly number: number } | null = null
  /** For each folder: the beginning of the entry by which it was last swept. */
  #swept = new Map<string, string>()
  #sweptAllMs = Number.NEGATIVE_INFINITY
  #shortenedMs = Number.NEGATIVE_INFINITY

  constructor(o: BackupParts) {
    this.#o = o
  }

  /** Whether the store may have this snapshot or an earlier one. */
  reachesBackTo(number: number): boolean {
    const { metadata, tiering } = this.#o
    const last = lastSnapshotNumber(metadata.image)
    if (last === 0) return false
    const oldest = this.#oldest
    return (
      oldest === null || oldest.claim !== tiering.access.claim?.name || oldest.number > last || oldest.number <= number
    )
  }

  async shorten(): Promise<void> {
    const { metadata, tiering, clock, config } = this.#o
    const last = lastSnapshotNumber(metadata.image)
    if (last === 0) this.#oldest = null
    if (last === 0 || clock.monotonicMs() - this.#shortenedMs < historyStepMs(config)) return
    const store = await tiering.access.openForWriting()
    const claim = tiering.access.claim!
    const limitMs = expiryMs(clock) - config.get(HISTORY_MS)
    const snapshots = await listSnapshots(store, claim)
    const isOff = config.get('moldau.remote.backup.interval.ms') < 0
    // A snapshot with a time in the future was taken by a wrong clock. It expires with the snapshots after it.
    const oldest = oldestToKeep(
      snapshots.filter(each => each.takenMs <= latestMs(clock)),
      limitMs
    )
    if (isOff && (await this.#haveAllExpired(store, claim, limitMs - historyStepMs(config)))) {
      for (const series of [...(await seriesBefore(store, claim)), claim]) await this.#deleteSeries(store, series)
      await tiering.state.commit({
        resource: OF_CLUSTER,
        name: HISTORY,
        value: null,
        expectedSequence: last,
        leaderEpoch: -1
      })
    } else if (oldest !== undefined) {
      const snapshot = await readSnapshot(store, oldest)
      for (const series of await seriesBefore(store, claim)) await this.#deleteSeries(store, series)
      await this.#delete(store, snapshots.filter(each => each.number < oldest.number).map(snapshotKey))
      this.#oldest = { claim: claim.name, number: oldest.number }
      const named = new Set(Array.from(extentsOfSnapshot(snapshot), each => each.pack))
      await this.#deletePacks(store, claim, (name, number) => number <= oldest.number && !named.has(name))
      await this.#sweepFolders(store, snapshot)
    }
    this.#shortenedMs = clock.monotonicMs()
  }

  async #haveAllExpired(store: ObjectStore, own: Series, limitMs: TimestampMs): Promise<boolean> {
    const all = await Promise.all([...(await seriesBefore(store, own)), own].map(each => listSnapshots(store, each)))
    return all.flat().every(each => each.takenMs <= limitMs)
  }

  async #deleteSeries(store: ObjectStore, series: Series): Promise<void> {
    await this.#delete(store, (await listSnapshots(store, series)).map(snapshotKey))
    await this.#deletePacks(store, series, () => true)
  }

  async #deletePacks(
    store: ObjectStore,
    series: Series,
    isGarbage: (name: string, snapshot: number) => boolean
  ): Promise<void> {
    const folder = packsFolder(series)
    const names = (await namesIn(store, folder)).objects.filter(name => {
      const snapshot = snapshotOfPack(name)
      return snapshot !== null && isGarbage(name, snapshot)
    })
    await this.#delete(
      store,
      names.map(name => folder + name)
    )
  }

  /** Sweeps a folder if its entry has dropped objects, and otherwise once in the history's length, for failed uploads. */
  async #sweepFolders(store: ObjectStore, snapshot: BackupSnapshot): Promise<void> {
    const { clock, config, metadata } = this.#o
    if (
      clock.monotonicMs() - this.#sweptAllMs >=
      Math.max(config.get(HISTORY_MS), config.get('moldau.remote.sweep.interval.ms'))
    ) {
      this.#swept.clear()
      this.#sweptAllMs = clock.monotonicMs()
    }
    const swept = new Map<string, string>()
    const keys: string[] = []
    const partitions = [...snapshot.partitions.values()].filter(each => metadata.image.topicsById.has(each.topicId))
    await severalAtOnce(FOLDERS_AT_ONCE, partitions, async saved => {
      for (const kind of KINDS.filter(each => saved.entries[each] !== null)) {
        const folder = folderOf(kind, saved)
        const entry = savedEntry(saved, kind)
        const [first] = rangesOf(entry)
        const beginning = [first?.id ?? entry.sequence, first?.baseOffset, ...entry.lists.map(each => each.id)].join()
        try {
          const isSwept = this.#swept.get(folder) === beginning
          for await (const objects of isSwept ? [] : unnamedObjects({ store, folder }, entry)) {
            for (const each of objects) if (isGarbageOf(entry, each)) keys.push(each.key)
            if (keys.length >= KEYS_AT_ONCE) await this.#delete(store, keys.splice(0))
          }
          swept.set(folder, beginning)
        } catch (error) {
          // Without its list, nothing in the folder is known to be garbage. `moldau store verify` names the list.
          if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
        }
      }
    })
    await this.#delete(store, keys)
    this.#swept = swept
  }

  #delete(store: ObjectStore, keys: readonly string[]): Promise<void> {
    return deleteFromStore(store, keys, { kind: 'obsolete', access: this.#o.tiering.access })
  }
}
