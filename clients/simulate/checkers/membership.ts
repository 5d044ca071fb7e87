// Checks the in-sync replica sets in committed metadata. An ISR with several members must contain no fenced broker.
// Otherwise records that the fenced broker lacks would count as replicated.

export interface PartitionRegistration {
  readonly isr: readonly number[]
  readonly leader: number
}

export interface ClusterImage {
  readonly brokers: ReadonlyMap<number, { readonly fenced: boolean }>
  readonly topicsById: ReadonlyMap<
    string,
    { readonly name: string; readonly partitions: readonly PartitionRegistration[] }
  >
}

import { demand } from '../world/violation.ts'

export function checkMembership(image: ClusterImage): void {
  for (const topic of image.topicsById.values()) {
    for (const [index, { isr, leader }] of topic.partitions.entries()) {
      if (isr.length > 1) {
        for (const id of isr) {
          const broker = image.brokers.get(id)
          demand(
            broker !== undefined && !broker.fenced,
            'isr-alive',
            () => `${topic.name}-${index}: node ${id} is fenced, but is still in the ISR [${isr}]`
          )
        }
      }
      demand(
        leader < 0 || image.brokers.get(leader)?.fenced === false,
        'isr-alive',
        () => `${topic.name}-${index}: led by node ${leader}, which is fenced`
      )
    }
  }
}
