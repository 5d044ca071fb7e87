// Decides whether restored or copied records fit on the brokers' disks, before the first one is written. The leaders also
// stop by themselves before the reserve (broker/features/backup/restore/filling.ts), because the placement is only estimated here.

import { isLoopback } from '../../../broker/net/network.ts'
import type { TopicCoverage } from '../../../protocol/calls/store.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { type Directory, directoriesOf } from '../partitions/directories.ts'
import { bytesText, sum } from '../quantities.ts'
import type { Remote } from '../requests/remote.ts'

export interface Demand {
  /** The size of one partition. */
  readonly bytes: number
  readonly replicas: number
}

export interface Disk extends Pick<Directory, 'broker' | 'deletedBytes'> {
  /** Equal for directories that share their free space. */
  readonly volume: string
  readonly spareBytes: number
}

export interface SpaceVerdict {
  readonly refusals: readonly string[]
  readonly notes: readonly string[]
}

export interface SpaceSurvey {
  readonly disks: readonly Disk[]
  /** The size of the largest replica of each partition. */
  sizesOf(topic: string): ReadonlyMap<number, number>
}

/** Leaves out the brokers that do not answer, or that the user may not ask. */
export async function surveySpace(remote: Remote): Promise<SpaceSurvey> {
  const { brokers } = await remote.metadata([])
  const asked = brokers.map(({ nodeId }) => directoriesOf(remote, nodeId).catch(ignoreFailure))
  const directories = (await Promise.all(asked)).flatMap(each => each ?? [])
  // Different machines can have the same device numbers.
  const local = new Set(brokers.filter(each => isLoopback(each.host)).map(each => each.nodeId))
  const disks = directories.flatMap(({ broker, path, state, device, spareBytes, deletedBytes }) => {
    if (state !== 'online' || spareBytes === null) return []
    return { broker, volume: `${local.has(broker) ? 'local' : broker} ${device || path}`, spareBytes, deletedBytes }
  })
  const byTopic = groupedBy(
    directories.flatMap(each => each.replicas),
    each => each.topic
  )
  const sizesOf = (topic: string) =>
    new Map(
      byTopic
        .get(topic)
        ?.toSorted((a, b) => a.bytes - b.bytes)
        .map(each => [each.partition, each.bytes])
    )
  return { disks, sizesOf }
}

/** A tiered topic is read from the store. An interrupted restore has written a part already. */
export function demandsOf(
  { name, source, replicationFactor, partitions }: TopicCoverage,
  survey: SpaceSurvey
): Demand[] {
  const written = survey.sizesOf(name)
  return partitions.map(({ partition, sizeInBytes }) => ({
    bytes: source === 'tiered' ? 0 : Math.max(0, sizeInBytes - (written.get(partition) ?? 0)),
    replicas: replicationFactor
  }))
}

export function judgeSpace(disks: readonly Disk[], demands: readonly Demand[]): SpaceVerdict {
  const byBroker = groupedBy(disks, each => each.broker)
  const byVolume = groupedBy(disks, each => each.volume)
  const sizes = demands
    .flatMap(({ bytes, replicas }) => new Array<number>(Math.min(replicas, byBroker.size)).fill(bytes))
    .sort((a, b) => b - a)
  // What the first broker gets if the replicas are dealt out in the order of their sizes.
  const needed = sum(sizes.filter((_, at) => at % byBroker.size === 0))
  const spaceOf = (broker: BrokerId, countsDeleted: boolean): number[] =>
    Array.from(new Set(byBroker.get(broker)!.map(each => each.volume)), volume => {
      const sharing = byVolume.get(volume)!
      const deleted = countsDeleted ? sum(sharing.map(each => each.deletedBytes)) : 0
      const users = Math.min(sizes.length, new Set(sharing.map(each => each.broker)).size)
      return Math.floor((sharing[0].spareBytes + deleted) / users)
    })
  const fits = (space: readonly number[]): boolean =>
    needed === 0 || (sum(space) >= needed && Math.max(...space) >= sizes[0]!)
  const tight = [...byBroker.keys()].filter(broker => !fits(spaceOf(broker, false))).sort((a, b) => a - b)
  const refusals = tight
    .filter(broker => !fits(spaceOf(broker, true)))
    .map(broker => {
      const space = spaceOf(broker, true)
        .map(bytes => bytesText(bytes))
        .join(' + ')
      const advice = 'free or add disk space, or add --ignore-space'
      return `broker ${broker} needs about ${bytesText(needed)} for the records, and has ${space} to spare; ${advice}`
    })
  const dropsDeleted = tight.length > 0 && refusals.length === 0
  return {
    refusals,
    notes: dropsDeleted ? ['the brokers remove soft-deleted topics to make room for the records'] : []
  }
}

/** `ignoresSpace` is for an estimate that is too high. */
export function withVerdict<Report extends SpaceVerdict>(
  report: Report,
  verdict: SpaceVerdict,
  ignoresSpace = false
): Report {
  if (ignoresSpace) return report
  return { ...report, refusals: [...report.refusals, ...verdict.refusals], notes: [...report.notes, ...verdict.notes] }
}

export async function judgeRestore(remote: Remote, topics: readonly TopicCoverage[]): Promise<SpaceVerdict> {
  const survey = await surveySpace(remote)
  return judgeSpace(
    survey.disks,
    topics.flatMap(each => demandsOf(each, survey))
  )
}
