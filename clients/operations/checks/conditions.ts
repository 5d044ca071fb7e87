// Concludes from a survey in which condition each node is, and whether the cluster has a controller. Pure.
import type { Address } from '../../../broker/net/network.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { addressText } from '../requests/addresses.ts'
import {
  degradationsOf,
  FETCH_GAP_MS,
  isHeard,
  type Survey,
  statusesOf,
  unheardMs,
  type View,
  type Visit,
  viewsOf
} from './observations.ts'

/**
 * - `down`: its ports refuse connections.
 * - `not responding`: nothing comes back, so it is paused or overloaded, or its machine or network has failed.
 * - `cut off`: it answers here, but has no contact with the controller that the others have.
 * - `degraded`: it answers, but the controller keeps it from leading, because of its disk or its links.
 * - `starting`: its controller port is open, and its port for clients not yet.
 * - `fenced`: it answers and has a controller, but gets no partitions.
 * - `not reachable from here`: it runs, or nothing shows that it does not, but its advertised address fails.
 */
export type Condition =
  | 'running'
  | 'down'
  | 'not responding'
  | 'cut off'
  | 'degraded'
  | 'starting'
  | 'fenced'
  | 'not reachable from here'
  | 'unknown'

export interface NodeState {
  readonly id: BrokerId
  /** For clients. A node that is only a controller has its controller address, if that is known. */
  readonly address: string | null
  readonly isBroker: boolean
  readonly isVoter: boolean
  readonly isController: boolean
  /** Whether the broker has answered at its advertised address. */
  readonly isReachable: boolean
  readonly isFenced: boolean
  readonly condition: Condition
  readonly consoleUrl: string | null
}

export interface Nodes {
  readonly clusterId: string
  /** Ordered by id. */
  readonly nodes: readonly NodeState[]
  /** Without a controller, the leaders and in-sync replicas in the metadata are those from before the outage. */
  readonly hasController: boolean
  /** The address of a broker whose metadata are current, if any are. */
  readonly informed: Address
}

/** A node that the controller has not heard for this long has lost contact. Shorter gaps occur in elections. */
export const LOST_CONTACT_MS = 2000

/** The same for a broker that shows no other sign of it, and that may only be busy. */
const SURELY_LOST_MS = 5000

export const isOut = ({ condition }: NodeState): boolean => condition === 'down' || condition === 'not responding'

export function nodesOf(survey: Survey): Nodes {
  const newest = newestView(survey)
  const voters = votersOf(survey)
  const probes = statusesOf(survey).flatMap(each => each.controllers)
  const leaderId = leaderOf(survey, newest)
  const ids = new Set([...survey.visits.map(each => each.id), ...voters, ...probes.map(each => each.nodeId)])
  const statesIf = (hasController: boolean): NodeState[] =>
    [...ids]
      .sort((a, b) => a - b)
      .map(id => {
        const visit = survey.visits.find(each => each.id === id)
        const isFenced = visit !== undefined && (newest.brokers.find(each => each.brokerId === id)?.isFenced ?? true)
        return {
          id,
          address: visit ? addressText(visit.address) : (probes.find(each => each.nodeId === id)?.address ?? null),
          isBroker: visit !== undefined,
          isVoter: voters.includes(id),
          isController: hasController && id === leaderId,
          isReachable: visit?.reach === 'answered',
          isFenced,
          condition: visit ? ofBroker(survey, visit, isFenced, hasController) : ofController(survey, id),
          consoleUrl: visit ? consoleOf(survey, visit) : null
        }
      })
  // Brokers go on naming a controller for some seconds after it has stopped or has lost its majority.
  const out = statesIf(true).filter(isOut)
  const absent = voters.filter(id => out.some(each => each.id === id) || hasLostData(survey, id))
  const hasMajority = voters.length === 0 || absent.length < voters.length / 2
  const hasController = leaderId >= 0 && hasMajority && !out.some(each => each.id === leaderId)
  const nodes = statesIf(hasController)
  const isInformed = survey.bootstrapView.controllerId >= 0 && !isCutOff(survey.bootstrapView, survey, nodes)
  const informed = isInformed ? undefined : survey.visits.find(each => each.view === newest)?.address
  return { clusterId: newest.clusterId, nodes, hasController, informed: informed ?? survey.bootstrap }
}

function isCutOff(view: View, { visits }: Survey, nodes: readonly NodeState[]): boolean {
  const id = view.status[0]?.nodeId ?? visits.find(each => each.view === view)?.id
  return nodes.some(each => each.id === id && each.condition === 'cut off')
}

function newestView(survey: Survey): View {
  const offsetOf = (view: View): number => view.status[0]?.metadataOffset ?? -1
  const [newest = survey.bootstrapView] = viewsOf(survey).toSorted(
    (a, b) => Number(b.controllerId >= 0) - Number(a.controllerId >= 0) || offsetOf(b) - offsetOf(a)
  )
  return newest
}

/** A view's `controllerId` comes last, because it names any broker if the controller is not one. */
function leaderOf(survey: Survey, newest: View): BrokerId {
  const { quorum } = survey
  if (quorum !== null && quorum !== 'denied') return quorum.leaderId
  const leaderId = newest.status[0]?.leaderId ?? newest.controllerId
  // A node whose disk hangs cannot enter a new epoch, and goes on naming a leader that has resigned.
  return statusesOf(survey).some(each => each.nodeId === leaderId && each.leaderId < 0) ? -1 : leaderId
}

/** Empty if the voters cannot be known. */
function votersOf(survey: Survey): readonly BrokerId[] {
  const { quorum } = survey
  if (quorum !== null && quorum !== 'denied') return quorum.currentVoters.map(each => each.replicaId)
  const [status] = statusesOf(survey)
    .filter(each => each.knowsVoters)
    .toSorted((a, b) => b.metadataOffset - a.metadataOffset)
  if (status !== undefined) return status.controllers.map(each => each.nodeId)
  return viewsOf(survey).find(each => each.staticVoters.length > 0)?.staticVoters ?? []
}

export function hasLostData(survey: Survey, id: BrokerId): boolean {
  return statusesOf(survey).some(({ controllers }) => controllers.some(each => each.nodeId === id && each.hasLostData))
}

function outcomesOf(survey: Survey, id: BrokerId): readonly string[] {
  const probes = statusesOf(survey).flatMap(each => each.controllers)
  return probes.filter(each => each.nodeId === id).map(each => each.outcome)
}

/** Whether anything proves that the node's process runs, apart from its advertised address. */
export function hasSignOfLife(survey: Survey, id: BrokerId): boolean {
  return (
    isHeard(survey.quorum, id) ||
    statusesOf(survey).some(each => each.nodeId === id) ||
    outcomesOf(survey, id).some(each => each === 'answered' || each === 'rejected')
  )
}

function ofBroker(survey: Survey, { id, reach, view }: Visit, isFenced: boolean, hasController: boolean): Condition {
  const silentMs = unheardMs(survey.quorum, id)
  if (view !== null) {
    if (!hasController) return 'running'
    if (hasLostContact(view, silentMs, isFenced)) return 'cut off'
    if (isFenced) return 'fenced'
    return degradationsOf(survey).some(each => each.brokerId === id) ? 'degraded' : 'running'
  }
  if (reach === 'rejected') return 'not reachable from here'
  const isServing = hasController && !isFenced
  if (hasSignOfLife(survey, id)) {
    const isAnswering = statusesOf(survey).some(each => each.nodeId === id)
    // A node that the others cannot connect to is fenced only when the session of its earlier process ends.
    const isShutOut = outcomesOf(survey, id).includes('rejected') && !isHeard(survey.quorum, id)
    return reach === 'refused' && (!isServing || isShutOut) && !isAnswering ? 'starting' : 'not reachable from here'
  }
  const outcomes = outcomesOf(survey, id)
  const hasWitness = silentMs !== null || outcomes.length > 0
  if (isServing && !hasWitness && reach !== 'silent') return 'not reachable from here'
  return reach === 'refused' || outcomes.includes('refused') ? 'down' : 'not responding'
}

function hasLostContact({ controllerId, status: [status] }: View, silentMs: number | null, isFenced: boolean): boolean {
  if (silentMs === null) return controllerId < 0
  if (status?.controllers.some(each => each.nodeId === status.leaderId && each.outcome !== 'answered'))
    return silentMs >= FETCH_GAP_MS
  if (controllerId < 0 || isFenced) return silentMs > LOST_CONTACT_MS
  // A new controller has not heard from anyone yet.
  return silentMs > SURELY_LOST_MS && Number.isFinite(silentMs)
}

function ofController(survey: Survey, id: BrokerId): Condition {
  if (hasSignOfLife(survey, id)) return 'running'
  const outcomes = outcomesOf(survey, id)
  if (outcomes.length > 0) return outcomes.includes('refused') ? 'down' : 'not responding'
  const silentMs = unheardMs(survey.quorum, id)
  return silentMs === null ? 'unknown' : silentMs > LOST_CONTACT_MS ? 'not responding' : 'running'
}

/** A console that listens on all addresses is named by the host that its broker advertises. */
function consoleOf(survey: Survey, { id, address }: Visit): string | null {
  const url = statusesOf(survey).find(each => each.nodeId === id)?.consoleUrl ?? ''
  const [, scheme, host, port] = /^(https?):\/\/([\w.:[\]-]+):(\d+)\/$/.exec(url) ?? []
  if (host === undefined) return null
  const isEverywhere = host === '0.0.0.0' || host === '[::]'
  return isEverywhere ? `${scheme}://${addressText({ host: address.host, port: Number(port) })}/` : url
}
