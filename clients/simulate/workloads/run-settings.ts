// The kinds of clients in a simulated run, and the settings of its brokers.

import { DISK_RESERVE_BYTES } from '../faults/world-arena.ts'
import { LIBRARIES } from '../models/kafkajs/application.ts'
import { QUEUE_SETTINGS } from '../models/queue/jobs.ts'
import { type FaultKind, kindsWith, LEAST_FOR_LOSS, LOSES_A_COPY, NEEDS_COPIES } from '../world/fault-kinds.ts'
import type { Layout } from '../world/layout.ts'
import { GROUP_SETTINGS } from './group-workload.ts'

/** 'basic' stands for producers, consumers, a classic group and an administrator. The 'transactions' clients read the
 *  records of these producers. The next three kinds are groups with the protocol of that name, and
 *  'schemas' are clients of the schema registry. */
export const USUAL_CLIENTS = ['basic', 'transactions', 'consumer', 'streams', 'share', 'schemas'] as const
/** kafkajs runs only where it is named, because it brings restarts of its own into a run without faults. */
export const CLIENT_KINDS = [...USUAL_CLIENTS, ...LIBRARIES] as const
export type ClientKind = (typeof CLIENT_KINDS)[number]

/** The largest difference between the wall clock of a broker and the simulated time, except during a clock-jump
 *  fault. */
export const SKEW_MS = 50

/** Returns min.insync.replicas. It is 1, Apache Kafka's default, for every seventh seed. Other settings depend on the
 *  seed modulo 2 or 4. Seven has no common factor with these numbers, so all combinations occur. */
export function copiesFor(seed: number, { replicationFactor, usesDefaults }: Layout): number {
  if (usesDefaults) return replicationFactor >= LEAST_FOR_LOSS ? 2 : 1
  return seed % 7 === 5 ? 1 : Math.min(2, replicationFactor)
}

/** Returns the kinds of faults that apply to this cluster and that the cluster must survive without losing data. */
export function kindsFor(kinds: readonly FaultKind[], layout: Layout, copies: number): FaultKind[] {
  const { features, replicationFactor, nodes } = layout
  return kinds.filter(kind => {
    if (!kindsWith(features).includes(kind)) return false
    if (NEEDS_COPIES.has(kind) && replicationFactor < LEAST_FOR_LOSS) return false
    return copies > 1 || nodes.length === 1 || !LOSES_A_COPY.has(kind)
  })
}

/** Returns offsets.topic.num.partitions. With three partitions, the classic group and the transactional programs' group
 *  are in different partitions. In a shared partition, the classic group's unreplicated offset commits would keep a
 *  stale coordinator from responding. The checkers would then never see a stale response. */
export function offsetsPartitionsFor(clients: readonly ClientKind[]): number {
  return clients.includes('transactions') ? 3 : 1
}

/** Longer intervals and timeouts, with which idle hours are cheaper to simulate. The first two are Kafka's
 *  defaults. */
const CALM = {
  'broker.heartbeat.interval.ms': 2000,
  'broker.session.timeout.ms': 9000,
  'replica.fetch.wait.max.ms': 2000
}

/** Both limits are in bytes. They are so small that the metadata records of a few elections reach these limits. */
const SHORT_METADATA_LOG = {
  'metadata.log.max.record.bytes.between.snapshots': 4000,
  'internal.metadata.log.segment.bytes': 4000
}

/** The brokers get a simulated store in place of the named one. */
export const STORE_URL = 'file:///simulated'
const TIERING = {
  'moldau.remote.store': STORE_URL,
  'moldau.remote.sweep.interval.ms': 25_000,
  'remote.log.manager.task.interval.ms': 1000,
  'log.retention.check.interval.ms': 1500,
  'log.initial.task.delay.ms': 0,
  'log.segment.delete.delay.ms': 1000
}

/** Without back-ups the leaders delete objects, and otherwise the history does. No other setting depends on the seed
 *  modulo 11. */
function backupFor(seed: number): Record<string, number> {
  const choice = (seed % 11) % 3
  return {
    'moldau.remote.backup.interval.ms': choice === 1 ? -1 : 5000,
    'moldau.remote.backup.history.ms': choice === 2 ? 0 : 15_000
  }
}

/** Records are damaged only below the recovery point, and only the scrub finds that on a follower. */
const SOON_OLD = { 'log.flush.offset.checkpoint.interval.ms': 20_000, 'moldau.log.scrub.interval.ms': 15_000 }

const RACK_AWARE = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

function replicationFor(seed: number, layout: Layout): Record<string, number> {
  const { replicationFactor } = layout
  const copies = copiesFor(seed, layout)
  return {
    'offsets.topic.replication.factor': replicationFactor,
    'share.coordinator.state.topic.replication.factor': replicationFactor,
    'share.coordinator.state.topic.min.isr': copies,
    'transaction.state.log.replication.factor': replicationFactor,
    'transaction.state.log.min.isr': copies,
    'default.replication.factor': replicationFactor,
    'min.insync.replicas': copies
  }
}

/** The broker settings for a run. Sizes are small and delays are short, so that a short run tests more. */
export function settingsFor(
  seed: number,
  layout: Layout,
  rest: number,
  clients: readonly ClientKind[]
): Record<string, string | number> {
  const { features } = layout
  return {
    ...(layout.usesDefaults ? {} : replicationFor(seed, layout)),
    'offsets.topic.num.partitions': offsetsPartitionsFor(clients),
    // The checkers compare the internal topics batch by batch. A wrong clock would roll them, and have them compacted.
    'log.roll.ms': Number.MAX_SAFE_INTEGER,
    ...GROUP_SETTINGS,
    ...QUEUE_SETTINGS,
    'transaction.state.log.num.partitions': 2,
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': 1000,
    'group.initial.rebalance.delay.ms': 300,
    'auto.create.topics.enable': 'false',
    'log.retention.check.interval.ms': 30_000,
    'moldau.log.level': 'info',
    'moldau.disk.reserve.bytes': DISK_RESERVE_BYTES,
    ...(rest > 1 ? {} : SOON_OLD),
    // In every second run the cache is small, so that a reader that is only slightly behind has to read from files.
    ...(seed % 2 === 0 ? { 'moldau.tail.cache.bytes': 32 * 1024 } : {}),
    // The journal is small, so that its files are reused often. Every fifth run has none.
    'moldau.log.journal.bytes': seed % 5 === 0 ? 0 : 24 * 1024,
    // In half of the runs, records are deleted from the metadata log soon after a snapshot covers them. Lagging
    // followers then have to fetch the snapshot.
    ...(seed % 4 > 1 ? SHORT_METADATA_LOG : {}),
    // With a small fetch size, a new replica needs many fetches, so the throttle takes effect between them.
    ...(features.includes('throttles') ? { 'replica.fetch.max.bytes': 2000 } : {}),
    ...(features.includes('racks') ? { 'replica.selector.class': RACK_AWARE } : {}),
    ...(features.includes('tiering')
      ? { ...TIERING, ...backupFor(seed), 'follower.fetch.last.tiered.offset.enable': String(seed % 3 === 0) }
      : {}),
    ...(rest > 1 ? CALM : {})
  }
}
