// Checks that a node with a wiped or restored disk does not become a cluster of its own, except while it cannot know better.
import type { BrokerId } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'

/** A node that has just acknowledged a write as its own only voter, after its disk was damaged. */
export interface LoneNode {
  readonly id: BrokerId
  readonly hasOtherClusterId: boolean
  /** True if its settings have controller.quorum.bootstrap.servers. */
  readonly namesPeers: boolean
  /** For how long it has run together with an intact majority of the real voters. 0 if it does not. */
  readonly besideMajorityMs: number
}

/** The majority has to start, elect a leader, and call the node. */
export const CONTACT_MS = 15_000

export function checkLoneNode({ id, hasOtherClusterId, namesPeers, besideMajorityMs }: LoneNode): void {
  demand(
    !(hasOtherClusterId && namesPeers),
    'one-cluster',
    () => `node ${id} has founded a second cluster, although its settings name the other nodes`
  )
  demand(
    besideMajorityMs <= CONTACT_MS,
    'one-cluster',
    () => `node ${id} still serves alone after ${Math.round(besideMajorityMs)} ms beside a majority of the voters`
  )
}
