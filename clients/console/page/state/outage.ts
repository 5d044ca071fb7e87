// How far the views can trust what they show.
import { createContext } from 'preact'
import type { NodeList } from '../../contract/nodes.ts'

/** `partial`: the cluster has a problem, but a controller. `total`: no state that the page has is known to be current. */
export type OutageExtent = 'none' | 'partial' | 'total'

export const OutageContext = createContext<OutageExtent>('none')

export function extentOf(nodes: NodeList | null, isBrokerLost: boolean): OutageExtent {
  if (isBrokerLost || nodes?.hasController === false) return 'total'
  return nodes?.causes.some(each => each.level === 'problem') ? 'partial' : 'none'
}
