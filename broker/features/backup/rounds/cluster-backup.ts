// Backs up the metadata, and leaves the cluster's sign of life. The live broker with the lowest id does this. If two
// brokers believe that they are this one, both write current metadata, because they catch up first.
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import type { Offset } from '../../../../protocol/types.ts'
import { isRestoring, restoredOf } from '../../../../replication/metadata/store-state.ts'
import { expiryMs } from '../../../../storage/files/storage-clock.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { isFirstBroker } from '../../../controller/first-broker.ts'
import { deleteFromStore } from '../../tiering/deletion.ts'
import type { BackupParts } from '../parts.ts'
import { CLUSTER, isWrittenBy, type SavedCluster, savedCluster } from '../stored/cluster.ts'
import { offsetsTopicIdOf } from '../stored/groups.ts'
import { ALIVE, type CurrentSnapshot, type SignOfLife } from '../stored/sign-of-life.ts'
import {
  type Draft,
  draftOf,
  listVersions,
  readNewest,
  VERSIONS_KEPT,
  type Versions,
  versionKey,
  writeVersion
} from '../stored/versions.ts'
import { SweepTimes } from './rounds.ts'

/** After a restore, the offsets of the old cluster stay for this many intervals, in which the coordinators write theirs. */
const OLD_OFFSETS_INTERVALS = 10

export class ClusterBackup {
  readonly #o: BackupParts
  readonly #checks: SweepTimes
  readonly #currentSnapshot: () => CurrentSnapshot | null
  /** The digests of the listed documents that are known not to be another cluster's. */
  #own = new Set<string>()
  #last: { readonly metadataEnd: Offset; readonly draft: Draft } | null = null

  constructor(o: BackupParts, currentSnapshot: () => CurrentSnapshot | null) {
    this.#currentSnapshot = currentSnapshot
    this.#o = o
    this.#checks = new SweepTimes(o)
  }

  async round(): Promise<void> {
    const { tiering, clock, config, metadata } = this.#o
    if (!isFirstBroker(this.#o)) return
    const store = await tiering.access.openForWriting()
    const takenMs = clock.nowMs()
    const versions = await listVersions(store)
    await this.#checkWriters(store, versions)
    const checks = this.#checks.isDue
    const isDamaged = checks && (await this.#isDamaged(store, versions))
    const isNew = ({ digest }: Draft): boolean => isDamaged || digest !== versions.get(CLUSTER)?.[0]?.digest
    const oldOffsets = this.#oldOffsets(versions)
    const last = this.#last
    const isSame = last?.metadataEnd === metadata.endOffset && !isNew(last.draft) && oldOffsets.length === 0
    const draft = isSame ? last.draft : await this.#currentDraft()
    await tiering.access.confirmOwner()
    if (isRestoring(metadata.image)) return
    const epochs = [CLUSTER, ALIVE].map(series => versions.get(series)?.[0]?.epoch ?? 0)
    const stamp = { epoch: Math.max(restoredOf(metadata.image)?.generation ?? 0, ...epochs), takenMs }
    const obsolete = [...versions.values()].flatMap(each => each.slice(VERSIONS_KEPT).map(versionKey))
    if (isNew(draft)) obsolete.push(...(await writeVersion(store, draft, stamp, versions)))
    this.#own.add(draft.digest)
    const snapshot = this.#currentSnapshot()
    const sign: SignOfLife = {
      intervalMs: config.get('moldau.remote.backup.interval.ms'),
      ...(snapshot && { cut: snapshot })
    }
    obsolete.push(...(await writeVersion(store, draftOf(ALIVE, sign), stamp, versions)))
    if (oldOffsets.length > 0) obsolete.push(...this.#oldOffsets(versions))
    await deleteFromStore(store, [...new Set(obsolete)], { kind: 'obsolete', access: tiering.access })
    if (checks) this.#checks.done()
  }

  async #currentDraft(): Promise<Draft> {
    const { metadata, tiering } = this.#o
    await tiering.state.catchUp()
    const metadataEnd = metadata.endOffset
    const draft = draftOf(CLUSTER, await savedCluster(this.#o))
    this.#last = { metadataEnd, draft }
    return draft
  }

  /** While another cluster's objects are copied here, its documents may arrive before its claim. Later generations replace
   *  the documents of earlier ones. */
  async #checkWriters(store: ObjectStore, versions: Versions): Promise<void> {
    const { tiering, metadata } = this.#o
    const listed =
      tiering.access.claim?.generation === 1 && restoredOf(metadata.image) === null ? (versions.get(CLUSTER) ?? []) : []
    for (const version of listed.filter(each => !this.#own.has(each.digest))) {
      const content = (await readNewest<SavedCluster>(store, [version])).found?.content
      if (content === undefined || isWrittenBy(content, metadata.image)) continue
      const choice = 'restore that cluster with moldau restore, or use another prefix'
      throw new MoldauError(
        'ERR_REMOTE_STORE',
        `${store.url} has ${versionKey(version)} of cluster ${content.clusterId}; ${choice}`
      )
    }
    this.#own = new Set(listed.map(each => each.digest))
  }

  /** Without this check, a cluster that never changes would never replace a damaged document. */
  async #isDamaged(store: ObjectStore, versions: Versions): Promise<boolean> {
    return (await readNewest(store, versions.get(CLUSTER)?.slice(0, 1))).damages.length > 0
  }

  /** The documents from the __consumer_offsets of an earlier cluster. */
  #oldOffsets(versions: Versions): string[] {
    const { metadata, clock, config } = this.#o
    const restoredMs = restoredOf(metadata.image)?.finishedMs ?? Number.POSITIVE_INFINITY
    if (expiryMs(clock) - restoredMs < OLD_OFFSETS_INTERVALS * config.get('moldau.remote.backup.interval.ms')) return []
    const current = metadata.image.topicsByName.get(CONSUMER_OFFSETS)?.topicId
    return [...versions].flatMap(([series, all]) => {
      const topicId = offsetsTopicIdOf(series)
      return topicId === null || topicId === current ? [] : all.map(versionKey)
    })
  }
}
