// What many replication tests have in common: three brokers with one topic, and a check that the replicas are equal.
import type { Test } from 'tap'
import type { Partition } from '../../../broker/partitions/partition/partition.ts'
import { wholeBatches } from '../../../broker/partitions/whole-batches.ts'
import { type Node, ReplicatingBrokers } from './replication-fixture.ts'

export async function clusterOf(
  t: Test,
  o: { set?: string[]; partitions?: number; min?: number } = {}
): Promise<ReplicatingBrokers> {
  const cluster = await ReplicatingBrokers.start([1, 2, 3], o.set ?? [])
  t.teardown(() => cluster.stop())
  const replicas = Array.from({ length: o.partitions ?? 1 }, () => [1, 2, 3])
  await cluster.create('a', replicas, { 'min.insync.replicas': String(o.min ?? 1) })
  return cluster
}

export async function bytesOf(partition: Partition): Promise<string> {
  const all: Buffer[] = []
  for await (const batch of wholeBatches(partition.log, partition.logStartOffset, partition.logEndOffset))
    all.push(batch)
  return Buffer.concat(all).toString('hex')
}

export async function isOne(t: Test, nodes: readonly Node[], what: string): Promise<void> {
  const [first, ...others] = await Promise.all(nodes.map(node => bytesOf(node.partition())))
  for (const other of others) t.equal(other, first, what)
}
