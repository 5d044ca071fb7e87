// Backs up the offsets of this broker's groups while no snapshots are taken. Members are not saved: they join again.

import assert from 'node:assert/strict'
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import { deleteFromStore } from '../../tiering/deletion.ts'
import type { BackupParts } from '../parts.ts'
import { groupsSeries } from '../stored/groups.ts'
import { type Draft, draftOf, listVersions, readNewest, writeVersion } from '../stored/versions.ts'
import { GroupOffsetsReader } from './group-offsets.ts'
import { SweepTimes } from './rounds.ts'

const AT_ONCE = 4

interface Taken {
  readonly partition: Partition
  readonly leaderEpoch: number
  readonly digest: string
}

interface Changed extends Taken {
  readonly draft: Draft
  readonly isEmpty: boolean
}

export class GroupBackup {
  readonly #o: BackupParts
  readonly #offsets: GroupOffsetsReader
  readonly #checks: SweepTimes
  /** What the store is known to have. */
  #saved = new WeakMap<Partition, Taken>()
  /** Changes when the cluster moves to another store. */
  #claim: string | undefined

  constructor(o: BackupParts) {
    this.#o = o
    this.#offsets = new GroupOffsetsReader(o)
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
    const { leaderEpoch, topicId, topicPartition } = partition
    const consumers = await this.#offsets.read(partition, 'consumer')
    const shares = await this.#offsets.read(partition, 'share')
    if (consumers === null || shares === null || partition.leaderEpoch !== leaderEpoch) return null
    const groups = [...consumers, ...shares]
    const draft = draftOf(groupsSeries(topicId, topicPartition.partition), groups)
    const saved = this.#saved.get(partition)
    if (saved?.leaderEpoch === leaderEpoch && saved.digest === draft.digest) return null
    return { partition, leaderEpoch, digest: draft.digest, draft, isEmpty: groups.length === 0 }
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
