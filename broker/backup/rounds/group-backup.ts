// Backs up the committed offsets of the groups that this broker coordinates, and the start offsets of its share groups.
// Members are not saved: they join again.

import assert from 'node:assert/strict'
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { Refusal } from '../../groups/assigned/context.ts'
import { ShareGroup } from '../../groups/share/group.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import { deleteFromStore } from '../../tiering/deletion.ts'
import type { BackupParts } from '../parts.ts'
import { groupsSeries, type SavedGroup } from '../stored/groups.ts'
import { type Draft, draftOf, listVersions, readNewest, writeVersion } from '../stored/versions.ts'
import { SweepTimes } from './rounds.ts'

const AT_ONCE = 4
const GROUPS_PER_TURN = 64

interface Taken {
  readonly partition: Partition
  readonly leaderEpoch: number
  /** Null if offsets can change without a record in this partition, as those of share groups do. */
  readonly highWatermark: number | null
  readonly digest: string
}

interface Changed extends Taken {
  readonly draft: Draft
  readonly isEmpty: boolean
}

export class GroupBackup {
  readonly #o: BackupParts
  readonly #checks: SweepTimes
  /** What the store is known to have. */
  #saved = new WeakMap<Partition, Taken>()
  /** Changes when the cluster moves to another store. */
  #claim: string | undefined

  constructor(o: BackupParts) {
    this.#o = o
    this.#checks = new SweepTimes(o)
  }

  async round(): Promise<void> {
    const { metadata, partitions, clock } = this.#o
    const topic = metadata.image.topicsByName.get(CONSUMER_OFFSETS)
    if (topic === undefined) return
    const takenMs = clock.nowMs()
    const checks = this.#checks.isDue
    const claim = this.#o.tiering.access.claim?.name
    if (checks || claim !== this.#claim) this.#saved = new WeakMap()
    this.#claim = claim
    const changed: Changed[] = []
    const failures: unknown[] = []
    for (const index of [...topic.partitions.keys()]) {
      const partition = partitions.get(topic.topicId, index)
      if (!partition?.isLeader) continue
      try {
        const found = await this.#changeOf(partition)
        if (found !== null) changed.push(found)
      } catch (error) {
        failures.push(error)
      }
    }
    if (changed.length > 0) await this.#write(changed, takenMs, checks)
    if (checks) this.#checks.done()
    if (failures.length > 0) throw failures[0]
  }

  /** Null if nothing has changed, or the coordinator is still loading. */
  async #changeOf(partition: Partition): Promise<Changed | null> {
    const { leaderEpoch, highWatermark, topicId } = partition
    const index = partition.topicPartition.partition
    const known = this.#saved.get(partition)
    const saved = known?.leaderEpoch === leaderEpoch ? known : undefined
    if (saved?.highWatermark === highWatermark) return null
    const listed = this.#o.groups.groupsIn(index)
    if (listed === null || highWatermark < (partition.epochStartOffset ?? 0)) return null
    const groups: SavedGroup[] = []
    for (const [at, { groupId, groupType }] of listed.entries()) {
      const isShare = groupType.toLowerCase() === 'share'
      const topics = await (isShare ? this.#startOffsets(groupId) : this.#committedOffsets(groupId))
      if (!partition.isLeader || partition.leaderEpoch !== leaderEpoch) return null
      if (topics.length > 0) groups.push({ groupId, isShare, topics })
      if ((at + 1) % GROUPS_PER_TURN === 0) await new Promise<void>(resolve => this.#o.clock.endOfTurn(resolve))
    }
    const draft = draftOf(groupsSeries(topicId, index), groups)
    const hasShares = listed.some(each => each.groupType.toLowerCase() === 'share')
    const taken = { partition, leaderEpoch, highWatermark: hasShares ? null : highWatermark, digest: draft.digest }
    if (saved?.digest !== draft.digest) return { ...taken, draft, isEmpty: groups.length === 0 }
    this.#saved.set(partition, taken)
    return null
  }

  async #committedOffsets(groupId: string): Promise<SavedGroup['topics']> {
    const { groups, metadata } = this.#o
    const { errorCode, response } = await groups.fetchOffsets({ groupId, topics: null, requireStable: false })
    this.#check(groupId, errorCode)
    return (response ?? []).flatMap(({ name, partitions }) => {
      const topicId = metadata.image.topicsByName.get(name)?.topicId
      const known = partitions.filter(each => each.committedOffset >= 0)
      const offsets = known.map(each => [each.partitionIndex, each.committedOffset, each.metadata] as const)
      return topicId === undefined || offsets.length === 0 ? [] : { topicId, offsets }
    })
  }

  async #startOffsets(groupId: string): Promise<SavedGroup['topics']> {
    const { groups, persister, metadata } = this.#o
    const used = await groups.ask(ShareGroup, groupId, false, group => group.usedTopics)
    if (used instanceof Refusal) this.#check(groupId, used.errorCode)
    const topics = await severalAtOnce(
      AT_ONCE,
      used instanceof Refusal ? [] : used,
      async ({ topicId, partitions }) => {
        const summaries = partitions.map(async partition => {
          const { errorCode, startOffset } = await persister.summary({ groupId, topicId, partition })
          if (metadata.image.topicsById.has(topicId)) this.#check(groupId, errorCode)
          return [partition, errorCode === ErrorCode.NONE ? startOffset : -1, ''] as const
        })
        return { topicId, offsets: (await Promise.all(summaries)).filter(([, offset]) => offset >= 0) }
      }
    )
    return topics.filter(each => each.offsets.length > 0)
  }

  #check(groupId: string, errorCode: number): void {
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return
    throw new MoldauError(
      'ERR_REQUEST_FAILED',
      `the offsets of group ${groupId} cannot be read: ${errorName(errorCode)}`
    )
  }

  /** With `checks`, a document that seems current is read, so that a damaged one is replaced. */
  async #write(changed: readonly Changed[], takenMs: number, checks: boolean): Promise<void> {
    const { access } = this.#o.tiering
    const series = new Set(changed.map(each => each.draft.series))
    assert.equal(series.size, changed.length, 'two versions of a series from one listing would get the same sequence')
    const store = await access.openForWriting()
    const versions = await listVersions(store)
    await access.confirmOwner()
    const obsolete = await severalAtOnce(AT_ONCE, changed, async ({ draft, isEmpty, ...taken }) => {
      const newest = versions.get(draft.series)?.[0]
      let isCurrent = newest === undefined ? isEmpty : newest.digest === draft.digest
      if (isCurrent && checks && newest) isCurrent = (await readNewest(store, [newest])).found !== null
      const keys = isCurrent ? [] : await writeVersion(store, draft, { epoch: taken.leaderEpoch, takenMs }, versions)
      this.#saved.set(taken.partition, taken)
      return keys
    })
    await deleteFromStore(store, obsolete.flat(), { kind: 'obsolete', access })
  }
}
