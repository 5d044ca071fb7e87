// What happens to a cluster while the producers run. Each event ends when all nodes run and all replicas are in sync.
import { setTimeout as pause } from 'node:timers/promises'
import { reassign, requestElections } from '../../../clients/operations/requests/reassignments.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { allPartitions, topicsOf } from '../../../clients/operations/requests/topics.ts'
import { addPartitions } from '../../../clients/operations/topics.ts'
import { eventually } from '../../harness/waiting.ts'
import { withRemote } from '../frame/health.ts'
import { expectInSync, type Started } from './cluster.ts'
import { PARTITIONS } from './group.ts'
import { type StockProducers, TOPICS } from './producers.ts'

export interface ClusterEvent {
  /** In the plural. */
  readonly name: string
  /** `nodeId` is the node whose turn it is, for an event that affects one node. */
  run(started: Started, nodeId: number, producers: StockProducers): Promise<void>
}

export const KILL = restart('kills', ({ cluster }, nodeId) => cluster.process(nodeId).kill())
export const GRACEFUL_RESTART = restart('graceful restarts', ({ cluster }, nodeId) => cluster.process(nodeId).stop())
export const UPGRADE = restart('upgrades of a node', ({ first }, nodeId) => first.process(nodeId).stop())
/** Longer than a broker's session of 6 s, so the node loses its leaderships. */
export const HANG = hang(8)
/** Longer than the request timeout of kafkajs, 30 s, so sends are repeated while their first copies wait in the node. */
export const LONG_HANG = hang(35)
export const LEADER_MOVE = operation('leader moves', moveAllLeaders)
export const ADDED_PARTITIONS = operation('added partitions', remote =>
  addPartitions(remote, TOPICS[0], PARTITIONS + 3)
)

/** The node stays down until the producers have recovered, so that its return cannot hide a failover that fails. */
function restart(name: string, end: (started: Started, nodeId: number) => Promise<void>): ClusterEvent {
  return {
    name,
    async run(started, nodeId, producers) {
      await producers.withSendsInFlight(() => end(started, nodeId))
      await producers.expectProgress('a node is down')
      await started.cluster.process(nodeId).start()
      await expectInSync(started.cluster)
    }
  }
}

/** kafkajs waits at a frozen node until its request times out, so no progress is expected during a hang. */
function hang(seconds: number): ClusterEvent {
  return {
    name: `hangs of ${seconds} s`,
    async run({ cluster }, nodeId) {
      cluster.process(nodeId).pause()
      await pause(seconds * 1000)
      cluster.process(nodeId).resume()
      await expectInSync(cluster)
    }
  }
}

function operation(name: string, perform: (remote: Remote) => Promise<void>): ClusterEvent {
  return {
    name,
    async run({ cluster, operator }, _nodeId, producers) {
      await producers.withSendsInFlight(() => withRemote(operator, perform))
      await expectInSync(cluster)
    }
  }
}

async function moveAllLeaders(remote: Remote): Promise<void> {
  const partitions = async () => allPartitions(await topicsOf(remote, TOPICS))
  const moves = (await partitions()).map(({ topic, partition, leader, replicas }) => {
    return { topic, partition, to: [...replicas.filter(each => each !== leader), leader] }
  })
  await reassign(remote, moves)
  // An election moves nothing until the new order of the replicas is in effect.
  const elect = async (): Promise<boolean> => {
    await requestElections(remote, 'preferred', moves)
    return (await partitions()).every(({ leader }, index) => leader === moves[index]!.to[0])
  }
  await eventually(elect, Boolean, { what: 'the new leaders', pauseMs: 50 })
}
