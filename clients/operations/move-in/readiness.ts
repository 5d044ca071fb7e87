// Decides in which order the nodes change their program, and whether the next one may stop now.

import { listed } from '../../../protocol/listing.ts'
import type { PartitionInfo } from '../requests/topics.ts'
import { type Cluster, type Node, nodesText, type Remark, type Topic } from './cluster.ts'

export type Target = 'moldau' | 'kafka'

/** The nodes that are not known to run `target`. The active controller comes late, so that it changes only once. Nodes
 *  that are only controllers change while a broker runs moldau, because no broker of Kafka tells their program. */
export function remainingOrder({ nodes }: Cluster, target: Target): Node[] {
  const ofRoles = ({ isBroker, isVoter }: Node): number => {
    if (!isBroker) return target === 'moldau' ? 2 : -1
    return isVoter ? 1 : 0
  }
  const rankOf = (node: Node): number => 2 * ofRoles(node) + Number(node.isActiveController)
  // Without any broker of moldau, a controller that cannot be asked is taken for Kafka.
  const hasMoldau = nodes.some(each => each.program === 'moldau')
  const isDone = ({ program }: Node): boolean => (program === 'unknown' && !hasMoldau ? 'kafka' : program) === target
  return nodes.filter(each => !isDone(each)).sort((a, b) => rankOf(a) - rankOf(b) || a.nodeId - b.nodeId)
}

/** What must pass before any node is stopped. */
export function troubles({ nodes, topics, reassignments }: Cluster): Remark[] {
  const found: Remark[] = []
  const add = (these: readonly unknown[], text: string, advice: string): void => {
    if (these.length > 0) found.push({ text, advice })
  }
  const stopped = nodes.filter(each => !each.isRunning)
  const gone = 'start it; if it is permanently gone, reassign its replicas and unregister it'
  add(stopped, `not running: ${nodesText(stopped)}`, gone)
  const behind = nodes.filter(each => each.isRunning && each.isBehind)
  add(behind, `behind with the metadata: ${nodesText(behind, 'voter')}`, 'wait')
  const short = partitionsWhere(topics, ({ isr, replicas, leader }) => leader < 0 || isr.length < replicas.length)
  add(short, `not all replicas are in sync: ${listed(short)}`, "wait; 'moldau doctor' looks for the cause")
  const moved = reassignments.map(each => `${each.topic}-${each.partition}`)
  add(moved, `replicas are being reassigned: ${listed(moved)}`, 'wait, or cancel the reassignments')
  const moving = nodes.filter(each => each.directories?.isMoving)
  add(moving, `replicas are being moved between the directories of ${nodesText(moving, 'broker')}`, 'wait')
  for (const { nodeId, directories } of nodes) {
    const offline = directories?.offline ?? []
    add(offline, `broker ${nodeId} has offline log directories: ${offline.join(', ')}`, 'repair or remove them')
  }
  return found
}

/** What is unavailable while one of `stopping` is down, however healthy the cluster is. */
export function outages({ nodes, topics }: Cluster, stopping: readonly Node[]): Remark[] {
  const isHit = ({ replicas }: PartitionInfo): boolean => stopping.some(each => replicas.includes(each.nodeId))
  const namesWhere = (holds: (replicas: number, minInSync: number) => boolean): string[] =>
    topics
      .filter(topic => topic.partitions.some(each => isHit(each) && holds(each.replicas.length, topic.minInSync)))
      .map(each => each.name)
  const found: Remark[] = []
  const single = namesWhere(replicas => replicas === 1)
  if (single.length > 0) {
    const text = `topics with one replica are offline while their broker is stopped: ${listed(single)}`
    found.push({ text, advice: "add replicas with Kafka's 'kafka-reassign-partitions'" })
  }
  const tight = namesWhere((replicas, minInSync) => replicas > 1 && replicas <= minInSync)
  if (tight.length > 0) {
    const text = `topics that need all their replicas take no writes with acks=all while one is stopped: ${listed(tight)}`
    found.push({ text, advice: 'add replicas, or lower min.insync.replicas' })
  }
  const voters = nodes.filter(each => each.isVoter)
  if (voters.length < 3 && stopping.some(each => each.isVoter)) {
    const count = voters.length === 1 ? 'one voter' : 'two voters'
    const text = `with ${count}, the cluster has no controller while a voter is stopped`
    found.push({ text, advice: 'add voters until there are three' })
  }
  return found
}

function partitionsWhere(topics: readonly Topic[], holds: (partition: PartitionInfo) => boolean): string[] {
  return topics.flatMap(({ name, partitions }) => partitions.filter(holds).map(each => `${name}-${each.partition}`))
}
