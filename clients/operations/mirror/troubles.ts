// The partitions of a mirror that do not copy, in few lines. Runs in the browser too.
import { someOf } from '../../../protocol/calls/mirror.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { type MirrorStatus, type PartitionStatus, partitionsOf } from './status.ts'

/** Partitions with the same state, reason and remedy. */
export interface Trouble {
  readonly state: PartitionStatus['state']
  /** Such as orders-0. */
  readonly partitions: readonly string[]
  readonly reason: string
  readonly remedy: string | null
}

const TROUBLED = ['stopped', 'unknown', 'waiting', 'deleted'] as const

/** The stopped ones come first. */
export function troublesOf(status: MirrorStatus): Trouble[] {
  const partitions = partitionsOf(status)
  return TROUBLED.flatMap(state => {
    const alike = groupedBy(
      partitions.filter(each => each.state === state),
      each => `${each.reason}\n${each.remedy}`
    )
    return Array.from(alike.values(), some => ({
      state,
      partitions: some.map(each => `${each.topic}-${each.partition}`),
      reason: some[0].reason ?? (state === 'deleted' ? 'the source has no such topic; the copy stays' : state),
      remedy: some[0].remedy
    }))
  })
}

export function troubleText({ partitions, reason }: Trouble): string {
  return `${someOf(partitions)}: ${reason}`
}
