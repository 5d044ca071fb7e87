// Checks where replicas and leaders are after the first topic was created, and after the cluster was balanced.
import type { BrokerId } from '../../../protocol/types.ts'
import { demand } from '../world/violation.ts'

export interface Placed {
  readonly name: string
  readonly replicas: readonly BrokerId[]
  readonly leader: BrokerId
}

/** `machines` has the machine of each broker. The leader counts of two brokers may differ by at most `spread`. */
export function checkPlacement(
  partitions: readonly Placed[],
  machines: ReadonlyMap<BrokerId, number>,
  spread: number
): void {
  const available = new Set(machines.values()).size
  for (const { name, replicas } of partitions) {
    const used = new Set(replicas.map(id => machines.get(id))).size
    demand(
      used === Math.min(available, replicas.length),
      'placement',
      () => `${name} has its replicas [${replicas}] on ${used} of ${available} machines`
    )
  }
  const led = [...machines.keys()].map(id => partitions.filter(({ leader }) => leader === id).length)
  demand(Math.max(...led) - Math.min(...led) <= spread, 'placement', () => `the brokers lead [${led}] partitions`)
}
