// Turns a survey into the causes of an outage, each before its consequences. Pure. `moldau doctor`, `moldau cluster` and
// the console begin with these findings.

import { RECOVERY_GUIDE } from '../../../broker/quorum/facts.ts'
import { listed } from '../../../protocol/listing.ts'
import { oldReleaseRefusal } from '../../../protocol/previous-release.ts'
import { bytesText } from '../quantities.ts'
import { addressText } from '../requests/addresses.ts'
import { listenerProblem } from '../requests/what-answers.ts'
import { addressCauses } from './addresses.ts'
import { type Condition, hasLostData, isOut, type NodeState, type Nodes } from './conditions.ts'
import { refusedLogFindings } from './damage.ts'
import { degradedCauses } from './degraded.ts'
import { ROOM_ADVICE } from './disks.ts'
import { certificatesOf, expiryFindings, isReportedAsExpired, RENEWAL_ADVICE } from './expiry.ts'
import { type Finding, type NamedFinding, named } from './finding.ts'
import { hostNameCauses, lacksNodeAddress } from './host-names.ts'
import { oldVoterOf, type Survey, statusesOf } from './observations.ts'
import { overloadCauses } from './overload.ts'

const WITHOUT_CONTROLLER = 'no leader can be elected, and no topic or setting can be changed'
const KEEP_THE_DATA = 'do not format a node or delete its data, and leave the running nodes running'
const RECOVER = `run 'moldau quorum recover' on a stopped survivor (${RECOVERY_GUIDE})`

export function causesOf(survey: Survey, state: Nodes): readonly NamedFinding[] {
  const lostData = lostDataCauses(survey, state)
  if (lostData.length > 0) return lostData
  const expired = certificatesOf(survey).filter(each => each.notAfterMs < survey.atMs)
  const rejected = addressCauses(survey, state, 'rejected')
  const out = outCauses(survey, state)
  const contact = [...rejected, ...named('voters', contactCauses(survey, state))]
  const certificates = named('certificates', [
    ...expiryFindings(expired, survey.atMs),
    ...rejectedByBrokers(survey, state)
  ])
  const degraded = degradedCauses(survey, state)
  const disks = named('disks', [...degraded.disks, ...fullDisks(survey), ...refusedLogFindings(statusesOf(survey))])
  const names = named('addresses', hostNameCauses(survey, state))
  const ofNodes = [...contact, ...named('addresses', [...degraded.links, ...waitingCauses(state)])]
  // A node that loses its network loses its name servers too, and its own name may go with it. So look-ups explain the
  // trouble of a node only if they leave a broker without an address.
  const areNamesFirst = ofNodes.length + out.length === 0 || lacksNodeAddress(survey, state)
  const [early, late] = areNamesFirst ? [names, []] : [[], names]
  const rest = [...early, ...ofNodes, ...addressCauses(survey, state, 'other')]
  // A certificate or a disk cannot explain why a port is closed, but it can explain a lack of contact.
  const isWorst = out[0]?.level === 'problem'
  const others = [...certificates, ...disks, ...rest]
  const last = [...late, ...named('load', overloadCauses(survey))]
  return [...oldVoterCauses(survey), ...(isWorst ? [...out, ...others] : [...others, ...out]), ...last]
}

function oldVoterCauses(survey: Survey): readonly NamedFinding[] {
  const id = oldVoterOf(statusesOf(survey))
  return id === undefined ? [] : named('voters', [{ level: 'problem', text: oldReleaseRefusal(`voter ${id}`) }])
}

const idsOf = (nodes: readonly NodeState[]): string =>
  listed(
    nodes.map(each => String(each.id)),
    8
  )

/** "broker 2", "nodes 2, 3". */
function namesOf(nodes: readonly NodeState[]): string {
  const kind = nodes.every(each => each.isBroker) ? 'broker' : nodes.some(each => each.isBroker) ? 'node' : 'controller'
  return `${kind}${nodes.length === 1 ? '' : 's'} ${idsOf(nodes)}`
}

function having({ nodes }: Pick<Nodes, 'nodes'>, condition: Condition): readonly NodeState[] {
  return nodes.filter(each => each.condition === condition)
}

/** "are down", "does not respond". */
function stateText(nodes: readonly NodeState[]): string {
  const isOne = nodes.length === 1
  const down = having({ nodes }, 'down').length
  if (down === nodes.length) return isOne ? 'is down' : 'are down'
  return down > 0 ? 'are down or do not respond' : isOne ? 'does not respond' : 'do not respond'
}

function returnAdvice(nodes: readonly NodeState[]): string {
  const down = having({ nodes }, 'down')
  const silent = having({ nodes }, 'not responding')
  return [
    ...(down.length > 0 ? [`start ${namesOf(down)}`] : []),
    ...(silent.length > 0
      ? [
          `check whether ${namesOf(silent)} ${silent.length === 1 ? 'is' : 'are'} paused, overloaded, switched off or isolated from the network`
        ]
      : [])
  ].join('; ')
}

function outCauses(survey: Survey, state: Nodes): readonly NamedFinding[] {
  const out = state.nodes.filter(isOut)
  const voters = state.nodes.filter(each => each.isVoter)
  const outVoters = out.filter(each => each.isVoter)
  if (outVoters.length > 0 && outVoters.length >= voters.length / 2) {
    const others = out.filter(each => !each.isVoter)
    return [...named('voters', [lostMajority(survey, outVoters, voters.length)]), ...eachOut(survey, others, state)]
  }
  if (state.hasController) return eachOut(survey, out, state)
  if (out.length === 0) return []
  // The voters are unknown, or enough of them run for an election.
  const all = state.nodes.filter(each => out.some(({ isBroker }) => isBroker === each.isBroker))
  const noun = out.every(each => each.isBroker) ? 'brokers' : out.some(each => each.isBroker) ? 'nodes' : 'controllers'
  const text = `${out.length} of ${all.length} ${noun} ${stateText(out)}: ${idsOf(out)}; the cluster has no controller`
  const election = voters.length > 0 ? 'the other voters should elect one within seconds' : KEEP_THE_DATA
  return named('voters', [{ level: 'problem', text, advice: `${returnAdvice(out)}; ${election}` }])
}

/** Voters that run on empty disks, if no majority is possible without them. */
function lostDataCauses(survey: Survey, state: Nodes): readonly NamedFinding[] {
  const voters = state.nodes.filter(each => each.isVoter)
  const empty = voters.filter(each => hasLostData(survey, each.id))
  const out = voters.filter(isOut)
  if (empty.length === 0 || empty.length + out.length < voters.length / 2) return []
  const text = [
    `${empty.length} of ${voters.length} voters ${empty.length === 1 ? 'has lost its' : 'have lost their'} data: ${idsOf(empty)}`,
    ...(out.length > 0 ? [`${namesOf(out)} ${stateText(out)}`] : []),
    'an empty voter cannot vote, so the cluster has no controller'
  ].join('; ')
  const first = empty.length < voters.length / 2 ? returnAdvice(out) : `start ${namesOf(empty)} with the old data`
  const advice = `${first}; if that is impossible, ${RECOVER}; do not format a node`
  const others = state.nodes.filter(each => isOut(each) && !each.isVoter)
  return [...named('voters', [{ level: 'problem', text, advice }]), ...eachOut(survey, others, state)]
}

function lostMajority(survey: Survey, out: readonly NodeState[], voters: number): Finding {
  const needed = Math.floor(voters / 2) + 1
  const witnesses = survey.visits.filter(each => each.view !== null)
  // One broker alone cannot tell whether the others have gone or whether it has lost its own network.
  const isDoubtful = witnesses.length === 1 && out.every(each => each.condition === 'not responding')
  const count = voters === 1 ? 'the only voter' : `${out.length} of ${voters} voters`
  const effect = isDoubtful ? `broker ${witnesses[0]?.id} has no controller` : 'the cluster has no controller'
  return {
    level: 'problem',
    text: `${count} ${stateText(out)}: ${idsOf(out)}; without a majority ${effect}`,
    advice: [
      returnAdvice(out) + (isDoubtful ? `, or whether broker ${witnesses[0]?.id} itself is cut off` : ''),
      `until ${needed === 1 ? 'it is back' : `${needed} voters are in contact`}, ${WITHOUT_CONTROLLER}`,
      KEEP_THE_DATA,
      `only if the data is permanently lost, ${RECOVER}`
    ].join('; ')
  }
}

/** One finding for the nodes that are down, and one for those that do not respond. */
function eachOut(survey: Survey, out: readonly NodeState[], state: Nodes): readonly NamedFinding[] {
  const voters = state.nodes.filter(each => each.isVoter)
  const left = voters.filter(each => !isOut(each) && each.condition !== 'cut off').length
  const groups = [having({ nodes: out }, 'down'), having({ nodes: out }, 'not responding')]
  const findings = groups.flatMap((nodes): NamedFinding[] => {
    const [first] = nodes
    if (first === undefined) return []
    const isStillListed = nodes.some(each => each.isBroker && !each.isFenced)
    const isLastMajority = state.hasController && nodes.some(each => each.isVoter) && left - 1 <= voters.length / 2
    const detail = nodes.length === 1 ? ` (${evidenceOf(survey, first)})` : ''
    const effects = [
      ...(isStillListed ? [`clients are still sent to ${nodes.length === 1 ? 'it' : 'them'}`] : []),
      ...(isLastMajority ? [`${left} of ${voters.length} voters are left`] : [])
    ]
    return [
      {
        check: nodes.some(each => each.isBroker) ? 'addresses' : 'voters',
        about: { brokers: nodes.filter(each => each.isBroker).map(each => each.id) },
        level: isStillListed ? 'problem' : 'warning',
        text: [`${namesOf(nodes)} ${stateText(nodes)}${detail}`, ...effects].join('; '),
        advice: returnAdvice(nodes) + (isLastMajority ? '; stop no other voter meanwhile' : '')
      }
    ]
  })
  return findings.sort((a, b) => Number(b.level === 'problem') - Number(a.level === 'problem'))
}

function evidenceOf(survey: Survey, { id, condition }: NodeState): string {
  const visit = survey.visits.find(each => each.id === id)
  const reach = visit?.reach
  if (visit && reach === 'refused') return `no process listens at ${addressText(visit.address)}`
  if (visit && reach === 'silent') return `${addressText(visit.address)} accepts connections, but does not respond`
  if (visit && (reach === 'unreachable' || reach === 'unresolved' || reach === 'slow look-up'))
    return `${addressText(visit.address)}: ${listenerProblem(reach)}`
  const probes = statusesOf(survey).flatMap(each => each.controllers.filter(({ nodeId }) => nodeId === id))
  const probe = probes.find(each => (each.outcome === 'refused') === (condition === 'down'))
  return probe ? `${probe.address}: ${probe.reason}` : 'it does not fetch the metadata'
}

/** Running nodes that do not get through to each other. */
function contactCauses(survey: Survey, state: Nodes): readonly Finding[] {
  const running = new Set(state.nodes.filter(each => !isOut(each)).map(each => each.id))
  const failed = statusesOf(survey).flatMap(({ nodeId: from, controllers }) =>
    controllers.filter(each => each.outcome !== 'answered' && running.has(each.nodeId)).map(each => ({ ...each, from }))
  )
  const explain = (links: typeof failed): Pick<Finding, 'text' | 'advice'> => {
    const link = links.find(each => each.outcome === 'rejected') ?? links[0]
    if (link === undefined) return { text: '', advice: 'check the network between the nodes, and their logs' }
    const nameTrouble = statusesOf(survey)
      .find(each => each.nodeId === link.from)
      ?.nameTroubles.find(each => each.nodeId === link.nodeId)
    const nameServers = `the name servers of broker ${link.from}`
    return {
      text: `; broker ${link.from} cannot reach node ${link.nodeId} at ${link.address}: ${link.reason}`,
      advice:
        link.outcome === 'rejected'
          ? 'check the certificates and credentials of the controller listener on both nodes'
          : nameTrouble?.hasAddress === false
            ? `check ${nameServers}`
            : `check the network and the firewalls between the nodes${nameTrouble ? `, then ${nameServers}` : ''}`
    }
  }
  if (state.hasController) {
    return having(state, 'cut off').map(({ id, isFenced, isVoter }): Finding => {
      const { text, advice } = explain(failed.filter(each => each.from === id))
      return {
        about: { brokers: [id] },
        level: isFenced ? 'warning' : 'problem',
        text: `broker ${id} is cut off: it responds here, but has no contact with the controller${text}`,
        advice: `${advice}; broker ${id} rejoins by itself${isVoter ? '; stop no other voter meanwhile' : ''}`
      }
    })
  }
  if (state.nodes.some(isOut) && failed.length === 0) return []
  const { text, advice } = explain(failed)
  const next =
    failed.length > 0
      ? advice
      : 'an election takes some seconds; if it takes longer, check that a majority of the voters run and reach each other'
  return [{ level: 'problem', text: `the cluster has no controller${text}`, advice: `${next}; ${KEEP_THE_DATA}` }]
}

/** Controllers that no broker can connect to because of TLS or the login, and that cannot say so themselves. */
function rejectedByBrokers(survey: Survey, { nodes }: Nodes): readonly Finding[] {
  const probes = statusesOf(survey).flatMap(each => each.controllers)
  const isExplained = (id: number): boolean =>
    survey.visits.some(each => each.id === id && (each.view !== null || each.reach === 'rejected'))
  return nodes.flatMap(({ id }): Finding[] => {
    const own = probes.filter(each => each.nodeId === id)
    const rejection = own.find(each => each.outcome === 'rejected')
    if (rejection === undefined || isExplained(id) || own.some(each => each.outcome === 'answered')) return []
    if (isReportedAsExpired(rejection.reason)) {
      const text = `the certificate of node ${id} has expired, so the other nodes cannot connect to ${rejection.address}`
      return [{ level: 'problem', text, advice: RENEWAL_ADVICE }]
    }
    const advice = `check the certificates and credentials of the controller listener on node ${id} and on the brokers`
    return [{ level: 'problem', text: `the brokers cannot connect to node ${id}: ${rejection.reason}`, advice }]
  })
}

function waitingCauses(state: Nodes): readonly Finding[] {
  return state.nodes.flatMap(({ id, condition }): Finding[] => {
    const advice = `wait; if this lasts, /readyz and the log of broker ${id} say what it waits for`
    const about = { brokers: [id] }
    if (condition === 'starting')
      return [
        {
          level: 'warning',
          text: `broker ${id} is starting or stopping: its port for clients is closed`,
          advice,
          about
        }
      ]
    if (condition !== 'fenced') return []
    return [
      {
        level: 'warning',
        text: `broker ${id} runs, but is fenced: it is starting, stopping or catching up`,
        advice,
        about
      }
    ]
  })
}

function fullDisks(survey: Survey): readonly Finding[] {
  return statusesOf(survey).flatMap(({ nodeId, fullDirectories }) =>
    fullDirectories.map(({ directory, freeBytes, reserveBytes }): Finding => {
      const space = `${bytesText(freeBytes)} free, and the reserve is ${bytesText(reserveBytes)}`
      return {
        level: 'problem',
        text: `the disk of broker ${nodeId} is full, so it accepts no records: ${directory} has ${space}`,
        advice: `${ROOM_ADVICE}; the broker resumes by itself`,
        about: { brokers: [nodeId] }
      }
    })
  )
}
