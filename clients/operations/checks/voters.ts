// Findings from the controller's own account of the quorum: voters that run but do not follow. Pure.
import { isOut, LOST_CONTACT_MS, type Nodes } from './conditions.ts'
import type { Finding } from './finding.ts'
import type { Status, Survey } from './observations.ts'

/** A voter that has not fetched for this long is reported. A running voter fetches at least twice a second. */
const SILENT_MS = 5000

export function foundingFindings(statuses: readonly Status[]): readonly Finding[] {
  const controllers = statuses.flatMap(each => each.controllers)
  const addresses = [...new Map(controllers.map(each => [each.nodeId, each.address])).values()]
  const servers = addresses.length > 1 ? addresses.join() : 'the controller listeners of all nodes'
  return [...new Set(controllers.filter(each => each.mayFoundCluster).map(each => each.nodeId))].map(id => ({
    level: 'warning',
    text: `the settings of node ${id} name no other controller, so after a loss of its disk it could start a second cluster`,
    advice: `set controller.quorum.bootstrap.servers to ${servers} in its settings, in place of any controller.quorum.voters, and restart it`
  }))
}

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
  const newestOffset = Math.max(...currentVoters.map(each => each.logEndOffset))
  const stuck = running.filter(
    each => !silent.includes(each) && each.logEndOffset < newestOffset && each.lastCaughtUpTimestamp < nowMs - SILENT_MS
  )
  if (silent.length + stuck.length === 0 && running.length === currentVoters.length)
    return [{ level: 'ok', text: `all ${currentVoters.length} voters follow the controller` }]
  const ofSilent = silent.map(
    ({ replicaId: id }): Finding =>
      observers.some(each => each.replicaId === id && each.lastFetchTimestamp >= nowMs - LOST_CONTACT_MS)
        ? {
            level: 'warning',
            text: `voter ${id} runs with a new directory or without the controller role, and does not vote`,
            advice: `moldau quorum add ${id}`
          }
        : {
            level: 'warning',
            text: `voter ${id} runs, but does not fetch the metadata`,
            advice: `check the log and the disk of node ${id}, and the network from it to the controller, node ${quorum.leaderId}`
          }
  )
  // A voter without a broker sends no status, so nothing else shows that its disk holds up the quorum.
  const left = currentVoters.length - nodes.filter(each => each.isVoter && isOut(each)).length - silent.length
  const isBlocked = left - stuck.length <= currentVoters.length / 2
  const effect = isBlocked ? '; no majority is left to store changes, so no leader can be elected' : ''
  const ofStuck = stuck.map(
    ({ replicaId: id }): Finding => ({
      level: isBlocked ? 'problem' : 'warning',
      text: `voter ${id} fetches the metadata, but does not keep up: its disk may hang, or it is still catching up${effect}`,
      advice: `check the disk of node ${id}; stop no other voter meanwhile`
    })
  )
  return [...ofSilent, ...ofStuck]
}
