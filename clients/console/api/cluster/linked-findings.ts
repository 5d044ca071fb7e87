// Gives each finding the pages that it refers to, and the finding that explains it. Pure.
import type { NodeState } from '../../../operations/checks/conditions.ts'
import { type NamedFinding, ordered } from '../../../operations/checks/finding.ts'
import type { Finding } from '../../contract/contract.ts'
import type { GroupLag } from './lags.ts'

const TOPICS_LINKED = 5

type Links = NonNullable<Finding['links']>

/** The page for a finding that names no broker, topic or group. */
const PAGE_OF_CHECK: Readonly<Record<string, Links[number]>> = {
  voters: { text: 'Quorum', path: ['cluster', 'quorum'] },
  addresses: { text: 'Brokers', path: ['cluster'] },
  disks: { text: 'Brokers', path: ['cluster'] },
  load: { text: 'Brokers', path: ['cluster'] },
  partitions: { text: 'Topics', path: ['topics'] },
  moves: { text: 'Moves', path: ['cluster', 'moves'] },
  groups: { text: 'Groups', path: ['groups'] },
  mirrors: { text: 'Mirrors', path: ['mirrors'] },
  certificates: { text: 'Certificates', path: ['security', 'certificates'] }
}

interface Situation {
  readonly causes: readonly NamedFinding[]
  readonly nodes: readonly Pick<NodeState, 'id' | 'condition'>[]
  readonly groups: readonly Pick<GroupLag, 'group' | 'withoutLeader'>[]
}

/** The causes come first, so the index of a cause is also its index in the result. */
export function linkedFindings(others: readonly NamedFinding[], situation: Situation): Finding[] {
  const { causes } = situation
  return ordered(causes, others).map(each => {
    const causedBy = causes.length === 0 || causes.includes(each) ? null : causeOf(each, situation)
    return { ...findingView(each), links: linksOf(each), ...(causedBy !== null && { causedBy }) }
  })
}

export function findingView({ level, text, advice, isUnchecked }: NamedFinding): Finding {
  return { level, text, ...(advice !== undefined && { advice }), ...(isUnchecked && { isUnchecked }) }
}

/** A finding that the causes explain only in part has none, so that the page does not hide a second fault. */
function causeOf({ check, about, isUnchecked }: NamedFinding, { causes, nodes, groups }: Situation): number | null {
  const faulty = nodes.filter(each => each.condition !== 'running').map(each => each.id)
  const lacksLeader = check === 'groups' && groups.some(each => each.group === about?.group && each.withoutLeader > 0)
  const missing = isUnchecked || lacksLeader ? faulty : (about?.missingBrokers ?? [])
  const found = missing.map(id => {
    const index = causes.findIndex(each => each.about?.brokers?.includes(id))
    // A cause that concerns the whole cluster, such as a lost majority, names no broker.
    return index < 0 && faulty.includes(id) ? causes.findIndex(each => each.about === undefined) : index
  })
  return found.length === 0 || found.includes(-1) ? null : Math.min(...found)
}

function linksOf({ check, level, isUnchecked, about = {} }: NamedFinding): Links {
  if (level === 'ok' || isUnchecked) return []
  const { brokers = [], topics = [], group } = about
  const links = [
    ...brokers.map(id => ({ text: `Broker ${id}`, path: ['cluster', 'brokers', String(id)] })),
    ...topics.slice(0, TOPICS_LINKED).map(topic => ({ text: `Topic ${topic}`, path: ['topics', topic, 'partitions'] })),
    ...(group === undefined ? [] : [{ text: `Group ${group}`, path: ['groups', group] }])
  ]
  const page = PAGE_OF_CHECK[check]
  return page && (links.length === 0 || topics.length > TOPICS_LINKED) ? [...links, page] : links
}
