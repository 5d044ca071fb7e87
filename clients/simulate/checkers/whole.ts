// Decides whether a cluster is whole: every broker is in service, every partition has a leader and all replicas in
// sync, and every replica has all committed batches as they were written.

import type { SimNode } from '../world/node.ts'
import type { Ledger } from './replicas/ledger.ts'

/** Returns null if the cluster is whole. Otherwise returns the reason why it is not. */
export function lackOf(nodes: readonly SimNode[], ledgers: Iterable<Ledger>): string | null {
  for (const node of nodes) {
    if (node.status !== 'up' || node.broker === null) return `node ${node.id} is ${node.status}`
    // The node's own state is checked too, because the other nodes may not have noticed the failure yet.
    if (node.failure !== null) return `node ${node.id} has failed: ${node.failure.message}`
    if (node.offlineDirectories.length > 0) return `node ${node.id} has an offline directory`
    const [damaged] = node.disk.damagedFiles
    if (damaged !== undefined) return `${damaged} is damaged on node ${node.id}`
  }
  const brokers = nodes.filter(({ plan }) => plan.isBroker).length
  for (const node of nodes) {
    const lack = lackIn(node, brokers)
    if (lack !== null) return lack
  }
  for (const ledger of ledgers) {
    // Nothing is committed in this partition, so there is nothing to compare. The topic may even be deleted.
    if (ledger.end === 0) continue
    const partitions = nodes[0]?.services?.metadata.image.topicsByName.get(ledger.topic)?.partitions
    const replicas = partitions?.[Number(ledger.name.slice(ledger.topic.length + 1))]?.replicas
    for (const [id, mirror] of ledger.mirrors) {
      // Skips nodes that have no replica of the partition. For the metadata log `replicas` is undefined, so every node
      // is checked.
      if (replicas?.includes(id) === false) continue
      if (mirror.isOld) return `${ledger.name} is not open on node ${id}`
      if (mirror.syncedEnd < ledger.end) {
        return `${ledger.name} is synced up to ${mirror.syncedEnd} on node ${id}, committed up to ${ledger.end}`
      }
    }
  }
  return null
}

function lackIn(node: SimNode, count: number): string | null {
  const image = node.broker?.services.metadata.image
  if (image === undefined) return `node ${node.id} has no metadata`
  if (image.brokers.size < count) return `node ${node.id} knows ${image.brokers.size} brokers`
  for (const broker of image.brokers.values()) {
    if (broker.fenced) return `node ${broker.brokerId} is fenced according to node ${node.id}`
  }
  for (const topic of image.topicsById.values()) {
    for (const [index, { isr, replicas, leader }] of topic.partitions.entries()) {
      if (leader < 0) return `${topic.name}-${index} has no leader according to node ${node.id}`
      if (isr.length < replicas.length) {
        return `${topic.name}-${index} has [${isr}] of [${replicas}] in sync according to node ${node.id}`
      }
    }
  }
  return null
}

/** Whether the node runs, has its cluster's newest metadata, and knows no replica that is out of sync. */
export function isWhole({ status, services, id }: SimNode): boolean {
  if (status !== 'up' || services === null || services.metadata.image.brokers.get(id)?.fenced !== false) return false
  const partitions = [...services.metadata.image.topicsById.values()].flatMap(each => each.partitions)
  return partitions.every(({ isr, replicas }) => isr.length === replicas.length)
}
