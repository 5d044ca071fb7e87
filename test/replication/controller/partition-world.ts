// The simulated cluster of partitions.test.ts. It knows the records of every replica, and checks the state after each
// decision of the controller.

import assert from 'node:assert/strict'
import { isActive } from '../../../replication/controller/decision.ts'
import type { LogEnd } from '../../../replication/controller/elections/best-log.ts'
import { decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { isDirectoryOnline, type Partition } from '../../../replication/metadata/partition.ts'
import { type SeededRandom, seededRandom } from '../../harness/random.ts'
import { type ControllerState, cluster, run } from './cluster.ts'

export interface Topic {
  readonly name: string
  readonly isUnclean: boolean
  minIsr: number
  /** For each broker, the records of its replica. */
  readonly logs: Map<number, number[]>
  /** The acknowledged records. */
  committed: readonly number[]
}

export interface RandomCluster {
  readonly on: ControllerState
  readonly brokers: readonly number[]
  readonly topics: readonly Topic[]
  /** Brokers that are running. */
  readonly up: Set<number>
  /** Brokers that are down and may have lost records. */
  readonly unclean: Set<number>
  /** For each broker that has lost its first log directory, the new directory. */
  readonly disks: Map<number, string>
  /** The leader epoch of each record. */
  readonly epochs: Map<number, number>
  readonly pick: SeededRandom
  next: number
}

export const BROKERS = [1, 2, 3, 4, 5]

export function world(seed: number): RandomCluster {
  const on = cluster(BROKERS)
  const pick = seededRandom(seed + 1)
  const specs = [
    ...[[1], [2], [1]].map(([minIsr], index) => ({ minIsr: minIsr as number, factor: index + 1, isUnclean: false })),
    { minIsr: 2, factor: 3, isUnclean: false },
    { minIsr: 3, factor: 3, isUnclean: false },
    { minIsr: 2, factor: 3, isUnclean: true },
    { minIsr: 1, factor: 2, isUnclean: true }
  ]
  const topics = specs.map(({ minIsr, factor, isUnclean }, index): Topic => {
    const name = `t${index}`
    const configs = [
      { name: 'min.insync.replicas', value: String(minIsr) },
      ...(isUnclean ? [{ name: 'unclean.leader.election.enable', value: 'true' }] : [])
    ]
    const topic = { name, numPartitions: 1, replicationFactor: factor, assignments: [], configs }
    const [made] = run(on, decideCreateTopics(on.image, { topics: [topic], validateOnly: false }, on.rules))
    assert.equal(made?.errorCode, 0)
    return { name, isUnclean, minIsr, logs: new Map(), committed: [] }
  })
  return {
    on,
    brokers: BROKERS,
    topics,
    up: new Set(BROKERS),
    unclean: new Set(),
    disks: new Map(),
    epochs: new Map(),
    pick,
    next: 1
  }
}

export const partitionOf = (w: RandomCluster, topic: Topic): Partition =>
  w.on.image.topicsByName.get(topic.name)?.partitions[0] ?? assert.fail('no partition')

export function checkChange(topic: Topic, before: Partition, now: Partition, joining: readonly number[]): void {
  assert.equal(now.partitionEpoch, before.partitionEpoch + 1, 'each change raises the partition epoch by one')
  const isNewLeader = now.leader !== before.leader
  const dropsReplicas = before.replicas.some(id => !now.replicas.includes(id))
  const bump = isNewLeader || dropsReplicas ? 1 : 0
  assert.equal(now.leaderEpoch, before.leaderEpoch + bump, 'leader epoch: raised for a new leader or a removed replica')
  if (now.leader < 0 || !isNewLeader || now.leaderRecoveryState === 1) return
  const wasComplete = [...before.isr, ...before.elr, ...joining].includes(now.leader)
  assert.ok(wasComplete, `${topic.name}: leader ${now.leader} was neither in sync nor eligible`)
}

export function checkState(w: RandomCluster, topic: Topic, before: Partition): void {
  const now = partitionOf(w, topic)
  const { leader, isr, elr, replicas, directories, addingReplicas, removingReplicas, lastKnownElr } = now
  const { brokers } = w.on.image
  assert.equal(new Set(isr).size, isr.length)
  assert.equal(new Set(replicas).size, replicas.length)
  assert.equal(directories.length, replicas.length)
  for (const list of [isr, elr, removingReplicas, addingReplicas]) {
    assert.ok(
      list.every(id => replicas.includes(id)),
      `${topic.name}: a broker is listed that is not a replica: ${JSON.stringify(now)}`
    )
  }
  assert.ok(
    replicas.some(id => !removingReplicas.includes(id)),
    'a reassignment leaves at least one replica'
  )
  assert.ok(
    isr.every(id => !elr.includes(id)),
    'a replica is either in sync or eligible, not both'
  )
  assert.ok(
    isr.every(id => isActive(brokers.get(id))),
    `${topic.name}: an inactive broker is in sync: ${isr}`
  )
  assert.ok(isr.length > 0 || leader === -1)
  if (isr.length >= Math.min(topic.minIsr, replicas.length))
    assert.equal(elr.length, 0, 'no eligible replicas beside a sufficient in-sync set')
  if (replicas.length === 1) checkElected(w, topic)
  if (leader !== -1) {
    assert.ok(
      isr.includes(leader) && canLead(w, now, leader),
      `${topic.name}: ${leader} may not lead: ${JSON.stringify(now)}`
    )
    assert.equal(lastKnownElr.length, 0)
    if (now.leaderRecoveryState === 1) assert.equal(isr.length, 1, 'a recovering leader is the only replica in sync')
    if (now.leaderRecoveryState === 1 && before.leaderRecoveryState === 0 && !topic.isUnclean) {
      const isLastLeaderBack = before.lastKnownElr.some(id => canLead(w, now, id))
      assert.ok(isLastLeaderBack, `${topic.name}: an unclean election, which the topic does not allow`)
    }
  }
  // Every running replica in the in-sync set or among the eligible leader replicas must have all committed records.
  for (const id of [...isr, ...elr]) {
    if (now.leaderRecoveryState === 0 && w.up.has(id))
      assert.ok(hasAll(topic, id), `${topic.name}: ${id} lacks committed records`)
  }
}

export function checkElected(w: RandomCluster, topic: Topic): void {
  const now = partitionOf(w, topic)
  const candidates = now.isr.length > 0 ? now.isr : now.elr
  const isMissed = now.leader === -1 && candidates.some(id => canLead(w, now, id))
  assert.ok(!isMissed, `${topic.name}: no leader, although a replica could lead: ${JSON.stringify(now)}`)
}

function canLead(w: RandomCluster, partition: Partition, id: number): boolean {
  const broker = w.on.image.brokers.get(id)
  return isActive(broker) && isDirectoryOnline(partition, id, broker?.logDirs ?? [])
}

/** What a restarted broker answers in an election, if it runs. */
export function reportedLog(w: RandomCluster, name: string, id: number): LogEnd | undefined {
  if (!w.up.has(id)) return undefined
  const records = logOf(w.topics.find(topic => topic.name === name)!, id)
  const epochs = records
    .map((record, startOffset) => ({ epoch: w.epochs.get(record)!, startOffset }))
    .filter(({ epoch }, index, all) => epoch !== all[index - 1]?.epoch)
  const details = { startOffset: 0, highWatermark: 0, epochs, wasInSync: false, isDamaged: false }
  return { lastEpoch: epochs.at(-1)?.epoch ?? -1, endOffset: records.length, details }
}

export const logOf = (topic: Topic, id: number): number[] => topic.logs.get(id) ?? []
export const hasAll = (topic: Topic, id: number): boolean =>
  topic.committed.every((entry, at) => logOf(topic, id)[at] === entry)
