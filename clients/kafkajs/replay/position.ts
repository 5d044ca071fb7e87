// Converts between the position that an application stores and the coverage of each partition.

import type { TopicPartition } from '../../../protocol/types.ts'
import { type ByKey, keyOf } from '../../cluster/by-topic.ts'
import { invalidOption } from '../option-checks.ts'
import type { ReplayPosition } from '../replay-types.ts'
import type { Coverage } from './coverage.ts'

export interface Position {
  readonly partitions: ByKey<TopicPartition & Coverage & { readonly leaderEpoch: number }>
  readonly since: number
  readonly topicIds: ReadonlyMap<string, string>
  readonly partitionCounts: ReadonlyMap<string, number>
}

export function parseOffset(option: string, value: unknown): number {
  const isNumeric = ['number', 'string', 'bigint'].includes(typeof value) && /^\d+$/.test(String(value))
  if (isNumeric) return Number(value)
  throw invalidOption(option, 'a valid Date or an offset, which is an integer of at least 0', value)
}

export function parsePosition(given: ReplayPosition): Position {
  const check = (holds: boolean): void => {
    if (!holds) throw invalidOption('from', 'an unchanged position of a replay', given)
  }
  check(Array.isArray(given.partitions) && Number.isFinite(given.since ?? 0))
  const partitions = given.partitions.map(each => {
    check(typeof each?.topic === 'string' && Number.isInteger(each.partition) && Array.isArray(each.scanned ?? []))
    const scans = (each.scanned ?? []).map(scan => {
      check(Number.isFinite(scan?.before))
      return { offset: parseOffset('from', scan.offset), before: scan.before }
    })
    const { topic, partition, leaderEpoch = -1 } = each
    check(Number.isInteger(leaderEpoch))
    return { topic, partition, offset: parseOffset('from', each.offset), scans, leaderEpoch }
  })
  return {
    partitions: new Map(partitions.map(each => [keyOf(each), each])),
    since: given.since ?? Number.NEGATIVE_INFINITY,
    topicIds: new Map(Object.entries(given.topicIds ?? {})),
    partitionCounts: new Map(Object.entries(given.partitionCounts ?? {}))
  }
}

export function formatPosition({ partitions, since, topicIds, partitionCounts }: Position): ReplayPosition {
  return {
    partitions: Array.from(partitions.values(), ({ topic, partition, offset, scans, leaderEpoch }) => {
      const scanned = scans.map(each => ({ offset: String(each.offset), before: each.before }))
      return {
        topic,
        partition,
        offset: String(offset),
        ...(leaderEpoch >= 0 && { leaderEpoch }),
        ...(scanned.length > 0 && { scanned })
      }
    }),
    ...(Number.isFinite(since) && { since }),
    topicIds: Object.fromEntries(topicIds),
    partitionCounts: Object.fromEntries(partitionCounts)
  }
}
