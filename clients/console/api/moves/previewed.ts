// Keeps a run to the moves that its preview has shown. Planning again would give other moves, because sizes and loads
// change all the time.

import { addedBy } from '../../../../protocol/move-schedule.ts'
import { type Goal, type Layout, leavingOf, type Move, moveOf, nameOf } from '../../../operations/balance/layout.ts'
import { changedSincePreview } from '../../../operations/claims.ts'

/** Returns the previewed moves that are not finished and whose topics still exist. Throws if one of them no
 *  longer fits the cluster, or if they no longer empty the drained brokers. */
export function remainingMoves({ brokers, partitions }: Layout, goal: Goal, previewed: readonly Move[]): Move[] {
  const current = new Map(partitions.map(each => [nameOf(each), each]))
  const remaining = previewed.flatMap(move => {
    const found = current.get(nameOf(move))
    if (found === undefined) return []
    // A finished move is not repeated for its leader alone, because that election may fail again and again.
    const changesOnlyLeader = `${move.from}` === `${move.to}` && found.leader !== move.to[0]
    if (`${found.replicas}` === `${move.to}`) return changesOnlyLeader ? [moveOf(found, move.to)] : []
    if (`${found.replicas}` !== `${move.from}`) throw changedSincePreview(`${nameOf(move)} has other replicas`)
    if (found.leader < 0) throw changedSincePreview(`${nameOf(move)} has no leader`)
    const unusable = addedBy(move).find(
      id => !brokers.some(each => each.id === id && each.isLive && each.freeBytes > 0)
    )
    if (unusable !== undefined) throw changedSincePreview(`broker ${unusable} is stopped, cordoned or full`)
    return [moveOf(found, move.to)]
  })
  const names = new Set(previewed.map(nameOf))
  const leaving = leavingOf(goal)
  const added = partitions.find(each => !names.has(nameOf(each)) && each.replicas.some(id => leaving.includes(id)))
  if (added !== undefined) throw changedSincePreview(`${nameOf(added)} has got a replica on a broker to drain`)
  return remaining
}
