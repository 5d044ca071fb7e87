// Findings about clocks: what each broker has found by comparing its own with the others', and the controller's against
// the clock of this machine. Pure.
import { listed } from '../../../protocol/listing.ts'
import { ageText } from '../quantities.ts'
import type { Finding } from './finding.ts'
import { type Survey, statusesOf } from './observations.ts'

const TOLERATED_MS = 2000

const directionOf = (aheadMs: number): string => `${ageText(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'}`

export function clockFindings(survey: Survey): readonly Finding[] {
  const clocks = statusesOf(survey).flatMap(({ nodeId, clock }) => clock.map(each => ({ nodeId, ...each })))
  const wrong = clocks.filter(each => Math.abs(each.offsetMs) > TOLERATED_MS)
  const found: Finding[] = wrong.map(({ nodeId, offsetMs }) => ({
    level: 'warning',
    text: `the clock of node ${nodeId} is ${directionOf(offsetMs)} the other brokers' clocks`,
    advice: `synchronize the clock of node ${nodeId} with NTP; meanwhile it uses the time of the other brokers`
  }))
  const doubting = clocks.filter(each => each.doubtMs > TOLERATED_MS)
  if (wrong.length === 0 && doubting.length > 0) {
    const apart = ageText(Math.max(...doubting.map(each => each.doubtMs)))
    const each = doubting.map(({ nodeId, clockMs }) => `node ${nodeId} has ${new Date(clockMs).toISOString()}`)
    found.push({
      level: 'warning',
      text: `the clocks of the brokers are ${apart} apart, and no majority agrees: ${listed(each)}`,
      advice: 'synchronize the clocks with NTP; meanwhile records and offsets expire by the earlier time'
    })
  }
  const named = [...wrong, ...doubting].map(each => each.nodeId)
  return [...found, ...ofController(survey, named).filter(each => found.length === 0 || each.level !== 'ok')]
}

/** In a DescribeQuorum response, the leader's own last caught-up timestamp is the time of the controller's own clock. */
function ofController({ quorum }: Survey, named: readonly number[]): readonly Finding[] {
  if (quorum === null || quorum === 'denied' || named.includes(quorum.leaderId)) return []
  const { beforeMs, afterMs, leaderId, currentVoters } = quorum
  const timeMs = currentVoters.find(each => each.replicaId === leaderId)?.lastCaughtUpTimestamp ?? -1
  if (timeMs < 0) return []
  const aheadMs = timeMs > afterMs ? timeMs - afterMs : Math.min(0, timeMs - beforeMs)
  if (Math.abs(aheadMs) <= TOLERATED_MS)
    return [{ level: 'ok', text: 'the clocks of the controller and of this machine agree' }]
  return [
    {
      level: 'warning',
      text: `the clock of the controller, node ${leaderId}, is ${directionOf(aheadMs)} this machine's clock`,
      advice: 'synchronize both clocks with NTP: retention and lookups by time depend on the clocks'
    }
  ]
}
