// Checks the state and the free space of each log directory. Also estimates when each disk will be full if its logs
// continue to grow at their average rate.

import { ErrorCode } from '../../../protocol/errors.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { listed } from '../../../protocol/listing.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { flattenNamed } from '../../cluster/by-topic.ts'
import { ledPartitions } from '../group-positions.ts'
import { bytesText, plural } from '../quantities.ts'
import { ofTopic, settingsOf } from '../requests/configs.ts'
import { isDenied } from '../requests/denied.ts'
import { mayPass, type Remote } from '../requests/remote.ts'
import { keyOf, offsetsAt, queriesAt } from '../requests/topics.ts'
import type { Nodes } from './conditions.ts'
import type { Finding } from './finding.ts'
import { type Survey, statusesOf } from './observations.ts'

export interface LogGrowth {
  readonly bytes: number
  /** The age of the oldest record in the log, from its timestamp. */
  readonly ageMs: number
  /** For both `retentionMs` and `retentionBytes`, -1 means no limit. */
  readonly retentionMs: number
  readonly retentionBytes: number
}

const DAY_MS = 86_400_000
const HORIZON_DAYS = 90
const WARNED_DAYS = 30
/** The growth rate of a log is its size divided by its age. A log younger than this is treated as having this age,
 *  because the rate of a very young log would be unreliable. */
const SHORTEST_AGE_MS = 3_600_000
const NEARLY_FULL = 0.05
/** The forecast considers only the largest partitions, up to this number. */
const GROWING_MAX = 500
const SETTINGS = ['cleanup.policy', 'retention.bytes', 'retention.ms']

export const ROOM_ADVICE =
  'enlarge the disk, delete a topic, or reduce retention.ms or retention.bytes of large topics; never delete files in a log directory'

export interface DiskForecast {
  readonly broker: BrokerId
  /** Only present if the broker has several log directories. */
  readonly directory?: string
  readonly isOffline?: boolean
  readonly isCordoned?: boolean
  readonly freeBytes: number
  readonly totalBytes: number
  /** Null if the disk will not be full within HORIZON_DAYS. */
  readonly daysUntilFull: number | null
  /** True if there is no forecast, because the user may not read the retention of the topics. */
  readonly lacksPermissions?: boolean
  /** True if there is no forecast, because the leader of a partition does not respond. */
  readonly lacksLeader?: boolean
}

type Surveyed = Nodes & { readonly survey: Survey }

export async function checkDisks(remote: Remote, found: Surveyed): Promise<readonly Finding[]> {
  return diskFindings(await diskForecasts(remote), found)
}

/** A disk that its broker reports as full is left out, because it is among the causes. */
export function diskFindings(disks: readonly DiskForecast[], { nodes, survey }: Surveyed): readonly Finding[] {
  const full = statusesOf(survey).flatMap(({ nodeId, fullDirectories }) =>
    fullDirectories.map(({ directory }) => ({ nodeId, directory }))
  )
  const isFull = ({ broker, directory }: DiskForecast): boolean =>
    full.some(each => each.nodeId === broker && (directory ?? each.directory) === each.directory)
  const found = disks.filter(each => !isFull(each)).map(diskFinding)
  const bad = found.filter(each => each.level !== 'ok')
  const [fine] = found
  // The forecast presumes that tiered topics go on leaving the disks.
  const uploadsFail = statusesOf(survey).some(({ store: [store] }) => store && (store.failure || store.uploadFailure))
  if (bad.length > 0 || full.length > 0 || uploadsFail || fine === undefined) return bad
  const seen = [...new Set(disks.map(each => each.broker))].sort((a, b) => a - b)
  if (nodes.every(each => !each.isBroker || seen.includes(each.id))) return [fine]
  return [{ ...fine, text: `on ${seen.length === 1 ? 'broker' : 'brokers'} ${listed(seen.map(String))}, ${fine.text}` }]
}

/** Brokers that do not respond are left out, because the causes name them. */
export async function diskForecasts(remote: Remote): Promise<readonly DiskForecast[]> {
  const { brokers } = await remote.metadata([])
  const disks = (await Promise.all(brokers.map(each => disksOf(remote, each.nodeId)))).flat()
  const largest = new Map<string, ReplicaSize>()
  for (const each of disks.flatMap(disk => disk.replicas)) {
    if (each.growth === undefined && each.bytes > (largest.get(keyOf(each))?.bytes ?? 0)) largest.set(keyOf(each), each)
  }
  const growing = [...largest.values()].sort((a, b) => b.bytes - a.bytes).slice(0, GROWING_MAX)
  const growth = await growthOf(remote, growing).catch(error => {
    if (isDenied(error)) return 'denied' as const
    if (mayPass(error)) return 'failed' as const
    throw error
  })
  return disks.map(({ replicas, ...disk }) => {
    const logs = replicas.flatMap(each => {
      const known = each.growth ?? (typeof growth === 'string' ? undefined : growth.get(keyOf(each)))
      return known === undefined ? [] : [{ ...known, bytes: each.bytes }]
    })
    return {
      ...disk,
      daysUntilFull: disk.isOffline ? null : daysUntilFull(disk.freeBytes, logs),
      lacksPermissions: growth === 'denied',
      lacksLeader: growth === 'failed'
    }
  })
}

interface ReplicaSize extends TopicPartition {
  readonly bytes: number
  /** Of a tiered log, from its broker. Its oldest record is in the store, and says nothing about the disk. */
  readonly growth?: Omit<LogGrowth, 'bytes'>
}

interface Disk extends Omit<DiskForecast, 'daysUntilFull'> {
  readonly replicas: readonly ReplicaSize[]
}

async function disksOf(remote: Remote, broker: BrokerId): Promise<Disk[]> {
  const response = await remote.to(broker, describeLogDirs, { topics: null, includeTiers: true }).catch(ignoreFailure)
  const results = response?.results ?? []
  return results.flatMap(({ errorCode, logDir, isCordoned, topics, usableBytes: freeBytes, totalBytes }) => {
    const isOffline = errorCode === ErrorCode.KAFKA_STORAGE_ERROR
    if (freeBytes < 0 && !isOffline) return []
    const replicas = flattenNamed(topics).map(({ topic, partition, partitionSize: bytes, tiers: [tiers] }) => {
      const growth = tiers && {
        ageMs: (Math.max(1, bytes) / Math.max(1, tiers.bytesPerDay)) * DAY_MS,
        retentionMs: tiers.localRetentionMs,
        retentionBytes: tiers.localRetentionBytes
      }
      return { topic, partition, bytes, ...(growth && { growth }) }
    })
    return [
      {
        broker,
        ...(results.length > 1 ? { directory: logDir } : {}),
        isOffline,
        isCordoned,
        freeBytes,
        totalBytes,
        replicas
      }
    ]
  })
}

function diskFinding({
  broker: nodeId,
  directory,
  isOffline,
  freeBytes,
  totalBytes,
  daysUntilFull: days,
  lacksPermissions,
  lacksLeader
}: DiskForecast): Finding {
  const disk = `${directory === undefined ? 'the disk' : `log directory ${directory}`} of broker ${nodeId}`
  if (isOffline) {
    const advice = 'repair or replace the disk, or remove it from log.dirs; then restart the broker'
    return { level: 'problem', text: `${disk} has failed, and its replicas are offline`, advice }
  }
  const free = `${bytesText(freeBytes)} of ${bytesText(totalBytes)} free`
  const advice = ROOM_ADVICE
  if (freeBytes < totalBytes * NEARLY_FULL) {
    return { level: 'problem', text: `${disk} is nearly full: ${free}`, advice }
  }
  if (days !== null && days <= WARNED_DAYS) {
    const text = `${disk} will be full in about ${plural(Math.max(1, Math.round(days)), 'day')}: ${free}`
    return { level: 'warning', text, advice }
  }
  if (lacksLeader) return { level: 'ok', text: 'no disk is nearly full' }
  if (lacksPermissions)
    return { level: 'ok', text: 'no disk is nearly full; a forecast needs DescribeConfigs on the topics' }
  return { level: 'ok', text: `no disk will be full within ${WARNED_DAYS} days at the current throughput` }
}

/** Returns the number of days until the disk is full, or null if that takes longer than HORIZON_DAYS. Each log grows at
 *  the average rate since its oldest record, until retention deletes as much as is written. */
export function daysUntilFull(freeBytes: number, logs: readonly LogGrowth[]): number | null {
  const growthAfter = (days: number): number => {
    let sum = 0
    for (const { bytes, ageMs, retentionMs, retentionBytes } of logs) {
      const rate = bytes / Math.max(ageMs, SHORTEST_AGE_MS)
      let largest = bytes + rate * days * DAY_MS
      if (retentionMs >= 0) largest = Math.min(largest, Math.max(bytes, rate * retentionMs))
      if (retentionBytes >= 0) largest = Math.min(largest, Math.max(bytes, retentionBytes))
      sum += largest - bytes
    }
    return sum
  }
  if (growthAfter(HORIZON_DAYS) < freeBytes) return null
  let low = 0
  let high = HORIZON_DAYS
  while (high - low > 0.1) {
    const middle = (low + high) / 2
    if (growthAfter(middle) < freeBytes) low = middle
    else high = middle
  }
  return high
}

/** Returns the age and the retention limits of each partition, keyed by `keyOf`. */
async function growthOf(
  remote: Remote,
  partitions: readonly TopicPartition[]
): Promise<ReadonlyMap<string, Omit<LogGrowth, 'bytes'>>> {
  const led = await ledPartitions(remote, partitions)
  const names = [...new Set(led.map(each => each.topic))]
  const [oldest, settings] = await Promise.all([
    offsetsAt(remote, queriesAt(led, 0)),
    settingsOf(remote, names.map(ofTopic), SETTINGS)
  ])
  const byTopic = new Map(
    names.map((name, index) => {
      const value = (key: string): string => settings[index]?.find(each => each.name === key)?.value ?? ''
      const deletes = value('cleanup.policy').includes('delete')
      const limit = (key: string): number => (deletes ? Number(value(key) || -1) : -1)
      return [name, { retentionMs: limit('retention.ms'), retentionBytes: limit('retention.bytes') }]
    })
  )
  const nowMs = Date.now()
  return new Map(
    oldest
      .filter(each => each.timestamp > 0)
      .map(each => {
        const { retentionMs = -1, retentionBytes = -1 } = byTopic.get(each.topic) ?? {}
        return [keyOf(each), { ageMs: nowMs - each.timestamp, retentionMs, retentionBytes }]
      })
  )
}
