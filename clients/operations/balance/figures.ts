// The figures of a plan that the commands and the console show before it is carried out.

import { groupedBy } from '../../../protocol/grouped.ts'
import { addedBy } from '../../../protocol/move-schedule.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { type Layout, type Move, nameOf, type PartitionFacts } from './layout.ts'

export interface Share {
  readonly leaders: number
  readonly replicas: number
  readonly bytes: number
  readonly load: number
}

export function partitionsAfter({ partitions }: Layout, moves: readonly Move[]): readonly PartitionFacts[] {
  const targets = new Map(moves.map(move => [nameOf(move), move.to]))
  return partitions.map(each => {
    const replicas = targets.get(nameOf(each))
    return replicas === undefined ? each : { ...each, replicas, leader: replicas[0]! }
  })
}

export function shareOf(id: BrokerId, partitions: readonly PartitionFacts[]): Share {
  const held = partitions.filter(each => each.replicas.includes(id))
  return {
    leaders: held.filter(each => each.leader === id).length,
    replicas: held.length,
    bytes: held.reduce((sum, each) => sum + each.bytes, 0),
    load: held.reduce((sum, each) => sum + (each.leader === id ? each.load : each.bytesIn), 0)
  }
}

/** Returns the bytes that the busiest broker sends or receives. */
export function busiestBytes(moves: readonly Move[]): number {
  const copies = moves.flatMap(move => addedBy(move).map(receiver => ({ ...move, receiver })))
  const lists = [
    ...groupedBy(copies, each => each.leader).values(),
    ...groupedBy(copies, each => each.receiver).values()
  ]
  return Math.max(0, ...lists.map(list => list.reduce((sum, each) => sum + each.bytes, 0)))
}

/** Returns the moves whose partitions grow faster than the throttle lets them be copied. */
export function endlessMoves(moves: readonly Move[], rate: number): readonly Move[] {
  return moves.filter(move => move.bytesIn * addedBy(move).length >= rate)
}
