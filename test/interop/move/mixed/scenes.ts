// What happens to a cluster that begins with Apache Kafka on all nodes.
import assert from 'node:assert/strict'
import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { incrementalAlterConfigs } from '../../../../protocol/messages/incremental-alter-configs.ts'
import { expectReusedSequencesReplicated } from '../../frame/reused-sequences.ts'
import type { Program } from '../move-nodes.ts'
import type { MixedCluster } from './cluster.ts'
import { COPY, PARTITIONS, SOURCE } from './load.ts'

export type Scene = (cluster: MixedCluster) => Promise<void>

/** The active controller is the second of the nodes. So the old program leads a node of the new one, and voters of both
 *  programs elect the next controller. Resolves with the nodes in the order of their replacement. */
async function replaceAll(cluster: MixedCluster, program: Program, ids = cluster.nodes.ids): Promise<number[]> {
  const left = [...ids]
  const done: number[] = []
  while (left.length > 0) {
    const active = await cluster.activeController()
    const wantsActive = left.length === ids.length - 1
    const index = left.findIndex(nodeId => (nodeId === active) === wantsActive)
    done.push(...left.splice(Math.max(index, 0), 1))
    await cluster.replace(done.at(-1) as number, program)
  }
  return done
}

/** The way back does not begin with the last node, so each program runs each node's coordinators beside the other. */
export async function inAndBack(cluster: MixedCluster): Promise<void> {
  const order = await replaceAll(cluster, 'moldau')
  await cluster.load.verify()
  await replaceAll(cluster, 'kafka', order)
}

/** For nodes with one role each. The way back has the same order. */
export function byRoles(...roles: ('broker' | 'controller')[]): Scene {
  return async cluster => {
    for (const program of ['moldau', 'kafka'] as const) {
      for (const role of roles) await replaceAll(cluster, program, cluster.nodes.withRole(role))
      await cluster.load.verify()
    }
  }
}

/** Kafka answers the entries of a request in any order. A broker of moldau sends such requests to Kafka's coordinators,
 *  leaders and controller. */
export async function combinedRequests(cluster: MixedCluster): Promise<void> {
  const active = await cluster.activeController()
  const nodeId = cluster.nodes.ids.find(each => each !== active) as number
  await cluster.replace(nodeId, 'moldau')
  const output = await cluster.runJava('BusyTransactions', 'plain', String(PARTITIONS), '15')
  assert.match(output, /^[1-9]\d* committed records$/m)
  for (const names of [
    [SOURCE, COPY],
    [COPY, SOURCE],
    [SOURCE, COPY, SOURCE]
  ]) {
    const resources = names.map(resourceName => ({
      resourceType: ResourceType.TOPIC,
      resourceName,
      configs: [{ name: 'retention.ms', value: resourceName === COPY ? '-1' : 'wrong' }]
    }))
    const { responses } = await cluster.ask(nodeId, incrementalAlterConfigs, { resources })
    const changed = responses.filter(each => each.errorCode === ErrorCode.NONE).map(each => each.resourceName)
    assert.deepEqual(changed, [COPY])
  }
  const { ids, bootstrap } = cluster.nodes
  const followers = ids.filter(each => each !== nodeId)
  await expectReusedSequencesReplicated(bootstrap.split(',')[ids.indexOf(nodeId)]!, [nodeId, ...followers])
  await cluster.replace(nodeId, 'kafka')
}

/** The fault hits Kafka's active controller beside one node of moldau, and then moldau's beside one node of Kafka. */
function underFault(name: string, fault: (cluster: MixedCluster, nodeId: number) => Promise<void>): Scene {
  return async cluster => {
    const { nodes } = cluster
    for (const [program, other] of [
      ['kafka', 'moldau'],
      ['moldau', 'kafka']
    ] as const) {
      for (const nodeId of nodes.ids) if (nodes.programOf(nodeId) !== program) await cluster.replace(nodeId, program)
      const active = await cluster.activeController()
      const follower = nodes.ids.find(nodeId => nodeId !== active) as number
      await cluster.replace(follower, other)
      await cluster.step(`${name} of ${program} on node ${active}`, () => fault(cluster, active))
      await cluster.load.verify()
    }
  }
}

/** The two other nodes must serve the load alone before the node returns. */
async function restartAfter(cluster: MixedCluster, nodeId: number, end: () => Promise<void>): Promise<void> {
  const program = cluster.nodes.programOf(nodeId) as Program
  await end()
  await cluster.load.continues()
  cluster.nodes.startNode(nodeId, program)
}

export const kills = underFault('kill -9', (cluster, nodeId) =>
  restartAfter(cluster, nodeId, () => cluster.nodes.endNode(nodeId, 'SIGKILL'))
)

export const powerLosses = underFault('power loss', (cluster, nodeId) => {
  const { disks, nodes } = cluster
  return restartAfter(cluster, nodeId, () =>
    disks.cutPower(nodes.folderOf(nodeId), () => nodes.endNode(nodeId, 'SIGKILL'))
  )
})

/** Clients still reach the node, which takes itself for a leader and a coordinator while the others replace it. */
export const cutLinks = underFault('cut links', async (cluster, nodeId) => {
  cluster.links.cutOff(nodeId)
  await cluster.fenced(nodeId)
  cluster.links.cutOff(null)
})

/** A broker of moldau with an empty directory takes the replicas of one of Kafka's. When all nodes run moldau, a new
 *  broker of Kafka takes them again. */
export async function newBrokers(cluster: MixedCluster): Promise<void> {
  await moveReplicas(cluster, 3, 4, 'moldau')
  await replaceAll(cluster, 'moldau', [1, 2])
  await cluster.nodes.format([5])
  await moveReplicas(cluster, 4, 5, 'kafka')
}

async function moveReplicas(cluster: MixedCluster, from: number, to: number, program: Program): Promise<void> {
  await cluster.step(`a new broker ${to} of ${program}`, async () => cluster.nodes.startNode(to, program))
  await cluster.step(`broker ${from} is drained and removed`, () => cluster.drain(from, to))
  await cluster.load.verify()
}
