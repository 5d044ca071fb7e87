// This broker's part in a snapshot (steps.ts): the partitions that it leads, and the groups and transactions that it coordinates.
// It takes part in one snapshot at a time.
import {
  CONSUMER_OFFSETS,
  INTERNAL_TOPICS,
  SHARE_GROUP_STATE,
  TRANSACTION_STATE
} from '../../../../protocol/constants.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import type { Topic } from '../../../../replication/metadata/partition.ts'
import { resourceOf, storeEntry } from '../../../../replication/metadata/store-state.ts'
import { newObjectId } from '../../../../storage/remote/keys.ts'
import { type PackExtent, PackWriter } from '../../../../storage/remote/packs.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { inSlices } from '../../../runtime/slices.ts'
import type { CommitHold } from '../../../transactions/commit-hold.ts'
import { partitionIdOf } from '../../tiering/segment-writer.ts'
import { type Coverage, coverageOf, TAIL_BYTES } from '../coverage.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'
import { giveUpDamagedCopies } from '../rounds/copy-check.ts'
import { GroupOffsetsReader } from '../rounds/group-offsets.ts'
import type { SavedGroup } from '../stored/groups.ts'
import { HAS_TAIL, packName, packsFolder, type SavedPartition } from '../stored/snapshots.ts'
import { PartitionEnd, type Tail } from './partition-end.ts'
import { Rests } from './rests.ts'
import { Sections } from './sections.ts'
import {
  type Leaderships,
  notNow,
  type Prepared,
  type Released,
  type SavedSections,
  type SnapshotStep,
  WAITS_FOR
} from './steps.ts'
import { whileProgressing } from './waits.ts'

/** After this time without its `save`, a snapshot keeps no log from being compacted. */
const ABANDONED_MS = 60_000
/** Lets a request to the store or the controller time out first, because its failure says more. */
const TIMEOUT_MARGIN_MS = 15_000

type StepResult = Prepared | Released | SavedSections | null

interface Taking {
  readonly id: string
  leaderships: Leaderships
  readonly coverages: Map<string, Coverage>
  readonly ends: PartitionEnd[]
  groupPartitions: Partition[]
  groups: SavedGroup[]
  isUploading?: boolean
  hold?: CommitHold
  limit?: Timer
  written?: Omit<Written, 'number'>
}

/** What this broker has written for a snapshot. */
interface Written {
  readonly claim: string
  readonly number: number
  readonly tails: WeakMap<Partition, Tail>
  readonly sections: ReadonlyMap<string, PackExtent>
}

export class Participant {
  /** Of the newest whole snapshot in which this broker took part; -1 if there was none. */
  takenMs: TimestampMs = -1
  readonly #o: BackupParts
  readonly #copyLargeTails: (onProgress: () => void) => Promise<void>
  readonly #offsets: GroupOffsetsReader
  #taking: Taking | null = null
  #written: Written | null = null

  constructor(o: BackupParts, copyLargeTails: (onProgress: () => void) => Promise<void>) {
    this.#o = o
    this.#copyLargeTails = copyLargeTails
    this.#offsets = new GroupOffsetsReader(o)
  }

  async take(cutId: string, step: SnapshotStep, job: Job): Promise<StepResult> {
    if (step.kind === 'end') {
      if (this.#taking?.id !== cutId) return null
      if (step.whole !== null && this.#taking.written) {
        this.takenMs = step.whole.currentMs
        this.#written = { ...this.#taking.written, number: step.whole.name.number }
      }
      this.end()
      return null
    }
    const { clock, config, tiering } = this.#o
    const requestMs = Math.max(config.get('moldau.remote.store.request.timeout.ms'), config.get('request.timeout.ms'))
    const limit = {
      clock,
      limitMs: requestMs + TIMEOUT_MARGIN_MS,
      waitsFor: WAITS_FOR[step.kind],
      // All uploads of segments share one queue, so the progress of any brings those of the snapshot nearer.
      activity: () => (this.#taking?.id === cutId && this.#taking.isUploading ? tiering.copyLimit.activity : 0)
    }
    return await whileProgressing(limit, job, limited => this.#takeStep(cutId, step, limited))
  }

  async #takeStep(cutId: string, step: SnapshotStep, job: Job): Promise<StepResult> {
    if (step.kind === 'check-copies') {
      await giveUpDamagedCopies(this.#o, job)
      return null
    }
    if (step.kind === 'prepare') {
      this.end()
      this.#taking = { id: cutId, leaderships: {}, coverages: new Map(), ends: [], groupPartitions: [], groups: [] }
    }
    const snapshot = this.#current(cutId)
    if (step.kind === 'save') return await this.#save(snapshot, step, job).finally(() => releaseLogs(snapshot))
    if (step.kind === 'release') {
      const hasHeld = snapshot.hold?.isHolding === true
      snapshot.hold?.release()
      return { hasHeld, leaderships: snapshot.leaderships }
    }
    if (step.kind === 'prepare') return await this.#prepare(snapshot, job)
    if (step.kind === 'hold') await this.#hold(snapshot, step.limitMs)
    else if (step.kind === 'offsets')
      snapshot.groups = snapshot.groups.concat(await this.#readGroups(snapshot, 'consumer', job))
    else await this.#noteEnds(snapshot)
    return null
  }

  end(): void {
    const snapshot = this.#taking
    if (snapshot === null) return
    this.#taking = null
    snapshot.hold?.release()
    snapshot.limit?.cancel()
    releaseLogs(snapshot)
  }

  #current(cutId: string): Taking {
    if (this.#taking?.id !== cutId) throw notNow('the snapshot was abandoned')
    return this.#taking
  }

  /** Also does the work of later steps that does not depend on the hold, so that the hold is short. */
  async #prepare(snapshot: Taking, job: Job): Promise<Prepared> {
    const { tiering, clock } = this.#o
    await tiering.access.openForWriting()
    const tiered: Partition[] = []
    await inSlices(clock, this.#ledOfUsers(snapshot), ([partition, { kind, gap }]) => {
      if (kind === 'tiered' && gap === null) tiered.push(partition)
    })
    const beganMs = clock.monotonicMs()
    snapshot.isUploading = true
    await Promise.all([
      this.#copyLargeTails(() => job.reached(WAITS_FOR.prepare)),
      tiering.uploads.uploadTails(tiered, TAIL_BYTES)
    ])
    snapshot.isUploading = false
    const uploadMs = clock.monotonicMs() - beganMs
    job.reached(WAITS_FOR.hold)
    // The uploads may have taken long, and nothing that was noted before them counts.
    snapshot.leaderships = {}
    await this.#whenMarkersWritten(snapshot)
    snapshot.groupPartitions = this.#ledOfInternal(snapshot, CONSUMER_OFFSETS)
    await this.#readGroups(snapshot, 'consumer', job)
    // No transaction moves a share group, so any moment before the ends will do.
    snapshot.groups = await this.#readGroups(snapshot, 'share', job)
    return { uploadMs }
  }

  async #hold(snapshot: Taking, limitMs: number): Promise<void> {
    snapshot.hold ??= this.#o.transactions.holdCommits(limitMs)
    snapshot.limit ??= this.#o.clock.after(ABANDONED_MS, () => this.end())
    await this.#whenMarkersWritten(snapshot)
  }

  async #whenMarkersWritten(snapshot: Taking): Promise<void> {
    const indexes = this.#ledOfInternal(snapshot, TRANSACTION_STATE).map(each => each.topicPartition.partition)
    if (!(await this.#o.transactions.whenCommitsEnded(indexes)))
      throw notNow('a committed transaction lacks markers, or its coordinator is loading')
  }

  async #readGroups(snapshot: Taking, kind: 'consumer' | 'share', job: Job): Promise<SavedGroup[]> {
    const all: (readonly SavedGroup[])[] = []
    for (const partition of snapshot.groupPartitions) {
      job.reached(`the groups of ${partition}`)
      const groups = await this.#offsets.read(partition, kind)
      if (groups === null) throw notNow(`the groups of ${partition} are being loaded`)
      all.push(groups)
    }
    return all.flat()
  }

  async #noteEnds(snapshot: Taking): Promise<void> {
    await inSlices(this.#o.clock, this.#ledOfUsers(snapshot), ([partition, coverage]) => {
      this.#current(snapshot.id).ends.push(new PartitionEnd(this.#o, partition, coverage))
    })
  }

  async #save(
    snapshot: Taking,
    { number, claim, isFull }: SnapshotStep & { kind: 'save' },
    job: Job
  ): Promise<SavedSections> {
    const { tiering, random, clock } = this.#o
    const reached = (waitsFor: string): void => {
      job.reached(waitsFor)
      this.#current(snapshot.id)
    }
    snapshot.limit?.cancel()
    const store = await tiering.access.openForWriting()
    const series = tiering.access.claim
    if (series?.name !== claim) throw notNow('the object store has changed')
    // A pack that one snapshot does not name may be deleted, so no later snapshot can name it.
    const last = this.#written
    const previous = !isFull && last?.claim === claim && last.number === number - 1 ? last : undefined
    const packs = new PackWriter(store, packsFolder(series), () => packName(number, newObjectId(random)))
    const tails = new WeakMap<Partition, Tail>()
    const partitions: SavedPartition[] = []
    const rests = new Rests(clock)
    for (const end of snapshot.ends) {
      const check = (): void => reached(`the latest records of ${end.partition}`)
      check()
      const [saved, tail] = await end.save(packs, previous?.tails.get(end.partition), check)
      end.release()
      tails.set(end.partition, tail)
      partitions.push(saved)
      await rests.takeIfDue()
    }
    reached(WAITS_FOR.save)
    // Later snapshots reuse a section for as long as it is unchanged. In a pack with records, it would keep them too.
    await packs.flush()
    const sections = new Sections(packs, previous?.sections)
    const saved = {
      partitions: await sections.addAll(partitions, rests),
      groups: await sections.addAll(snapshot.groups, rests)
    }
    await packs.flush()
    reached('the controller')
    const withGroups = [...snapshot.groupPartitions, ...this.#ledShareStates()]
      .filter(each => each.highWatermark > 0)
      .map(each => ({ ...partitionIdOf(each), leaderEpoch: each.leaderEpoch }))
    await Promise.all(
      [...partitions.filter(each => each.tail.length > 0), ...withGroups].map(async each => {
        await this.#recordTail(each)
        reached('the controller')
      })
    )
    snapshot.written = { claim, tails, sections: sections.extents }
    return saved
  }

  /** Tells a leader with an empty log that the store has records for it. */
  async #recordTail(saved: Pick<SavedPartition, 'topicId' | 'partition' | 'leaderEpoch'>): Promise<void> {
    const { metadata, tiering } = this.#o
    const resource = resourceOf(saved)
    if (storeEntry(metadata.image, resource, HAS_TAIL) !== null) return
    const entry = { resource, name: HAS_TAIL, value: JSON.stringify({ sequence: 1 }) }
    await tiering.state.commit({ ...entry, expectedSequence: 0, leaderEpoch: saved.leaderEpoch })
  }

  /** The groups' coordinators have read them, so the snapshot does not depend on these leaderships. */
  #ledShareStates(): Partition[] {
    const { metadata, partitions } = this.#o
    const topic = metadata.image.topicsByName.get(SHARE_GROUP_STATE)
    const here = topic?.partitions.flatMap((_, index) => partitions.get(topic.topicId, index) ?? []) ?? []
    return here.filter(each => each.isLeader)
  }

  #ledOfInternal(snapshot: Taking, name: string): Partition[] {
    const topic = this.#o.metadata.image.topicsByName.get(name)
    return topic === undefined ? [] : [...this.#led(snapshot, topic, null)]
  }

  *#ledOfUsers(snapshot: Taking): Generator<[Partition, Coverage]> {
    for (const topic of [...this.#o.metadata.image.topicsById.values()]) {
      if (INTERNAL_TOPICS.has(topic.name)) continue
      const coverage = snapshot.coverages.get(topic.topicId) ?? coverageOf(this.#o, topic.name)
      snapshot.coverages.set(topic.topicId, coverage)
      for (const partition of this.#led(snapshot, topic, coverage.kind)) yield [partition, coverage]
    }
  }

  /** Notes each leadership, and throws if this broker cannot speak for a partition that the snapshot needs. */
  *#led(snapshot: Taking, topic: Topic, kind: Coverage['kind']): Generator<Partition> {
    const { nodeId, partitions } = this.#o
    const { topicId, name } = topic
    for (const [index, { leader, leaderEpoch }] of topic.partitions.entries()) {
      if (leader !== nodeId) continue
      snapshot.leaderships[resourceOf({ topicId, partition: index })] ??= [leaderEpoch, kind]
      const partition = partitions.get(topicId, index)
      const isNeeded = kind !== null || INTERNAL_TOPICS.has(name)
      if (partition?.isLeader && partition.leaderEpoch === leaderEpoch && !partition.log.isOffline) yield partition
      else if (isNeeded && !partitions.isUnused(topic, index))
        throw notNow(`the leader of ${name}-${index} is not ready`)
    }
  }
}

function releaseLogs({ ends }: Taking): void {
  for (const end of ends) end.release()
}
