// What a broker knows about its object store, for `moldau doctor` and the console.

import { groupedBy } from '../../../protocol/grouped.ts'
import { uncoveredTopics } from '../../features/backup/coverage.ts'
import { inSlices } from '../../runtime/slices.ts'
import type { Services } from '../base/services.ts'

export type StoreNeeds = Pick<Services, 'tiering' | 'backup' | 'catalog' | 'clock'>

const LATE_INTERVALS = 3
/** With a short interval, one large table takes longer than a few of them. */
const LATE_MS_MIN = 60_000
const NAMES_SHOWN = 10
const YEAR_MS = 365 * 86_400_000

/** Empty without a store. */
export async function storeStatusOf({ tiering, backup, catalog, clock }: StoreNeeds, isBeingChecked: boolean) {
  const { access, figures } = tiering
  const { health } = access
  if (health === null) return []
  const uploads = { tieredReplicas: 0, pendingBytes: 0, pendingMs: 0, failingPartitions: 0 }
  let uploadFailure: string | null = null
  await inSlices(clock, [...figures.tiered()], partition => {
    const { pendingBytes = 0, pendingMs = 0, failure = null } = figures.of(partition) ?? {}
    uploads.tieredReplicas++
    uploads.pendingBytes += pendingBytes
    uploads.pendingMs = Math.max(uploads.pendingMs, pendingMs)
    uploads.failingPartitions += Number(failure !== null)
    uploadFailure ??= failure
  })
  const { roomBytes = 0, fullInMs = Infinity } = figures.diskOutlook(catalog.online) ?? {}
  const { status } = backup
  const backupAgeMs = status === null ? 0 : backupAgeOf(status, clock.nowMs())
  const isLate = status !== null && backupAgeMs > Math.max(LATE_MS_MIN, LATE_INTERVALS * status.intervalMs)
  return [
    {
      place: health.place,
      failure: health.failure?.message ?? null,
      failedMs: Math.max(0, Math.round(clock.nowMs() - (health.failure?.sinceMs ?? Infinity))),
      isBeingChecked,
      ...uploads,
      uploadFailure,
      roomBytes,
      fullInMs: fullInMs < YEAR_MS ? Math.round(fullInMs) : -1,
      backupAgeMs,
      isBackupLate: isLate,
      backupFailure: status?.failure ?? null,
      isRestoring: status?.isRestoring ?? false,
      coverage: [
        {
          isRefused: health.failure?.isRefusal ?? false,
          snapshotAgeMs:
            status === null || status.cutMs < 0 ? -1 : Math.max(0, Math.round(clock.nowMs() - status.cutMs)),
          fillingFailure: backup.parts.partitions.preparationFailure,
          deletionFailure: status?.deletionFailure ?? null,
          uncovered: Array.from(
            groupedBy(uncoveredTopics(backup.parts), each => each.reason),
            ([reason, topics]) => ({
              reason,
              count: topics.length,
              names: topics.slice(0, NAMES_SHOWN).map(each => each.name)
            })
          )
        }
      ]
    }
  ]
}

/** 0 while back-ups are turned off. */
export function backupAgeOf(status: NonNullable<Services['backup']['status']>, nowMs: number): number {
  return status.intervalMs < 0 ? 0 : Math.max(0, Math.round(nowMs - Math.max(status.succeededMs, status.sinceMs)))
}
