// Findings about brokers whose look-ups of host names are slow or fail. Pure.
import { listed } from '../../../protocol/listing.ts'
import { isOut, type Nodes } from './conditions.ts'
import type { Finding } from './finding.ts'
import { type Survey, statusesOf } from './observations.ts'

function troublesOf(survey: Survey, { nodes }: Nodes) {
  // Docker and Kubernetes remove the name of a container that has stopped, so there the failure is only a consequence.
  const isExplained = (id: number): boolean => nodes.some(each => each.id === id && isOut(each))
  return statusesOf(survey).flatMap(({ nodeId: from, nameTroubles }) =>
    nameTroubles.filter(each => !isExplained(each.nodeId)).map(each => ({ ...each, from }))
  )
}

/** Whether a broker has no address at all for another node. With the last known one, it still connects. */
export function lacksNodeAddress(survey: Survey, state: Nodes): boolean {
  return troublesOf(survey, state).some(each => !each.hasAddress && each.nodeId >= 0)
}

export function hostNameCauses(survey: Survey, state: Nodes): readonly Finding[] {
  const troubles = troublesOf(survey, state)
  const worst = troubles.find(each => !each.hasAddress) ?? troubles[0]
  if (worst === undefined) return []
  const ids = [...new Set(troubles.map(each => String(each.from)))]
  const who = ids.length === 1 ? `broker ${ids[0]} has` : `brokers ${listed(ids, 8)} have`
  const example = ids.length === 1 ? worst.text : `on broker ${worst.from}, ${worst.text}`
  const effect = worst.hasAddress
    ? 'the last known addresses are used meanwhile, so restart or move no node'
    : `broker ${worst.from} cannot connect to ${worst.host} until a lookup succeeds`
  return [
    {
      level: worst.hasAddress ? 'warning' : 'problem',
      text: `${who} trouble with host names: ${example}`,
      advice: `check the name servers in /etc/resolv.conf there, and that they know ${worst.host}; ${effect}`
    }
  ]
}
