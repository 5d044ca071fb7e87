// A cluster of real broker processes for one test. It has its own ports and directory, and is removed when the test
// ends.

import { Kafka, logLevel } from 'kafkajs'
import type { Test } from 'tap'
import { LocalCluster } from '../../clients/launch/processes/cluster.ts'
import { layOutAnywhere, type NodeLayout } from '../../clients/launch/processes/layout.ts'
import { keepLog } from '../harness/logs.ts'
import { CLI, UNHOOKED } from '../harness/processes.ts'

export interface LocalOptions {
  readonly directory: string
  readonly brokers?: number
  readonly set?: readonly string[]
}

export interface Local {
  readonly cluster: LocalCluster
  /** The JSON log lines of each node. */
  readonly lines: Map<number, string[]>
}

/** Writes the settings files of the nodes, without starting the nodes. */
export async function local(t: Test, { directory, brokers = 3, set = [] }: LocalOptions): Promise<Local> {
  return over(t, await layOutAnywhere({ directory, brokers, set }))
}

/** A cluster of nodes whose settings files already exist. */
export function over(t: Test, nodes: readonly NodeLayout[]): Local {
  const lines = new Map<number, string[]>(nodes.map(({ nodeId }) => [nodeId, []]))
  const cluster = new LocalCluster({
    nodes,
    command: [...UNHOOKED, CLI],
    onLine: (nodeId, line) => {
      keepLog(`node ${nodeId}`, line)
      lines.get(nodeId)?.push(line)
    }
  })
  t.teardown(() => cluster.kill())
  return { cluster, lines }
}

export function kafkaOf(cluster: LocalCluster, clientId = 'test', nodeIds?: readonly number[]): Kafka {
  const brokers = cluster.bootstrap.split(',').filter((_, index) => nodeIds?.includes(index + 1) ?? true)
  return new Kafka({
    clientId,
    brokers,
    logLevel: logLevel.NOTHING,
    connectionTimeout: 1000,
    // If a process is paused, kafkajs sends its request to another broker after this time.
    requestTimeout: 5_000,
    retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 60 }
  })
}

/** Returns the leader of a partition according to the first node that answers. */
export async function leaderOf(cluster: LocalCluster, topic: string, partition: number): Promise<number> {
  const view = await cluster.view()
  return view?.partitions.find(each => each.topic === topic && each.partition === partition)?.leaderId ?? -1
}
