// Findings from the controller's own account of the quorum: voters that run but do not follow. Pure.
import { LOST_CONTACT_MS, type Nodes } from './conditions.ts'
import type { Finding } from './finding.ts'
import type { Survey } from './observations.ts'

/** A voter that has not fetched for this long is reported. A running voter fetches at least twice a second. */
const SILENT_MS = 5000

export function voterFindings({ quorum }: Survey, { nodes, hasController }: Nodes): readonly Finding[] {
  if (quorum === 'denied' || !hasController) return []
  if (quorum === null) {
    const text = 'voters and clocks were not checked: the controller has not responded in time'
    return [{ level: 'warning', text, isUnchecked: true }]
  }
  const { currentVoters, observers } = quorum
  if (currentVoters.length <= 1) return []
  const nowMs = Math.max(...currentVoters.map(each => each.lastFetchTimestamp))
  // A voter in another condition is among the causes.
  const running = currentVoters.filter(({ replicaId }) =>
    nodes.some(
      each => each.id === replicaId && ['running', 'degraded', 'not reachable from here'].includes(each.condition)
    )
  )
  const silent = running.filter(each => each.lastFetchTimestamp < nowMs - SILENT_MS)
  if (silent.length === 0 && running.length === currentVoters.length)
    return [{ level: 'ok', text: `all ${currentVoters.length} voters follow the controller` }]
  return silent.map(({ replicaId: id }) =>
    observers.some(each => each.replicaId === id && each.lastFetchTimestamp >= nowMs - LOST_CONTACT_MS)
      ? {
          level: 'warning',
          text: `voter ${id} runs with a new directory or without the controller role, and does not vote`,
          advice: `moldau quorum add ${id}`
        }
      : {
          level: 'warning',
          text: `voter ${id} runs, but does not fetch the metadata`,
          advice: `check the log of node ${id}, and the network from it to the controller, node ${quorum.leaderId}`
        }
  )
}
