// What the cluster lacks once a plan has been carried out, for the commands and the console. Pure.
import { listed } from '../../../protocol/listing.ts'
import { intolerance, type Minimums } from '../write-tolerance.ts'
import { partitionsAfter } from './figures.ts'
import { type Goal, leavingOf } from './layout.ts'
import type { Plan } from './run.ts'

export function planWarnings({ layout, moves }: Plan, goal: Goal, minimums: Minimums): string[] {
  const staying = layout.brokers.filter(each => each.isLive && !leavingOf(goal).includes(each.id))
  const cordoned = goal.kind === 'move' ? [] : staying.filter(each => each.isCordoned)
  const warnings = cordoned.map(({ id }) => `broker ${id} gets no replicas, because it is cordoned`)
  const intolerant = intolerance(partitionsAfter(layout, moves), minimums, staying.length - cordoned.length)
  if (intolerant !== null) warnings.push(`this leaves ${intolerant.text}; to repair that, ${intolerant.advice}`)
  const single = new Set(moves.filter(each => each.to.length === 1 && each.from.length > 1).map(each => each.topic))
  if (single.size > 0)
    warnings.push(`this leaves a single replica, so one failed disk loses data: ${listed([...single])}`)
  const lowered = moves.filter(each => each.to.length > 1 && each.to.length < each.from.length)
  if (lowered.length > 0 && goal.kind !== 'move')
    warnings.push(`this leaves fewer replicas: ${listed([...new Set(lowered.map(each => each.topic))])}`)
  return warnings
}
