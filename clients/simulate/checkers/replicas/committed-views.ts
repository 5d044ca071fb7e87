// Checks that a consumer with read_committed would get the same from every in-sync replica, also from those that never lead
// in this run. For a compacted log, that is the last value of each key. The segments are read from the simulated disks
// between two events, so no log changes meanwhile.
import type { Partition } from '../../../../broker/partitions/partition/partition.ts'
import { baseOffset, batchesOf, isControl, isTransactional, soundBytes } from '../../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../../protocol/records/records.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { SimNode } from '../../world/node.ts'
import { demand } from '../../world/violation.ts'

interface Replica {
  readonly node: SimNode
  readonly partition: Partition
}

/** Compares each leader with its in-sync followers that have the same high watermark. Returns the number of comparisons. */
export function checkCommittedViews(nodes: readonly SimNode[]): number {
  const replicas = nodes.flatMap(node =>
    Array.from(node.services?.partitions.all() ?? [], partition => ({ node, partition }))
  )
  let count = 0
  for (const leader of replicas.filter(({ partition }) => partition.isLeader)) {
    const { topicId, topicPartition, leadership, leaderEpoch, highWatermark } = leader.partition
    for (const node of nodes.filter(({ id }) => leadership?.isr.has(id))) {
      const partition = node.services?.partitions.get(topicId, topicPartition.partition)
      const isLevel = partition?.following?.leaderEpoch === leaderEpoch && partition.highWatermark === highWatermark
      if (isLevel && compare(leader, { node, partition })) count++
    }
  }
  return count
}

function compare(leader: Replica, follower: Replica): boolean {
  const from = Math.max(leader.partition.log.localStartOffset, follower.partition.log.localStartOffset)
  const expected = viewOf(leader, from)
  const found = viewOf(follower, from)
  if (expected === null || found === null) return false
  for (const name of new Set([...expected.keys(), ...found.keys()])) {
    demand(
      expected.get(name) === found.get(name),
      'committed-views',
      () =>
        `${leader.partition.log.name}: ${name} is ${expected.get(name) ?? 'absent'} on node ${leader.node.id}, ` +
        `and ${found.get(name) ?? 'absent'} on node ${follower.node.id}`
    )
  }
  return true
}

/** Null if a segment or its index has damage that is not repaired yet. */
function viewOf({ node, partition: { log, lastStableOffset } }: Replica, from: Offset): Map<string, string> | null {
  if ([...log.state.segments].some(segment => segment.abortedIndex?.isDamaged)) return null
  const view = new Map([['the last stable offset', String(Math.max(from, lastStableOffset))]])
  const aborts = log.abortFinder(from, lastStableOffset)
  for (const segment of log.state.segments) {
    const bytes = node.disk.read(segment.file.path) ?? Buffer.alloc(0)
    if (soundBytes(bytes) < segment.sizeInBytes || node.disk.damagedFiles.includes(segment.file.path)) return null
    for (const at of batchesOf(bytes.subarray(0, segment.sizeInBytes))) {
      if (baseOffset(bytes, at) >= lastStableOffset) return view
      if (isControl(bytes, at) || (isTransactional(bytes, at) && aborts.of(bytes, at) !== null)) continue
      for (const { offset, key, value } of decodeRecords(bytes, at, { fromOffset: from })) {
        const name = log.config.compacts ? `key ${JSON.stringify(key?.toString('latin1'))}` : `record ${offset}`
        if (log.config.compacts && (key === null || value === null)) view.delete(name)
        else view.set(name, `visible at offset ${offset}`)
      }
    }
  }
  return view
}
