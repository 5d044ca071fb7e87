// Has the brokers take a backup snapshot, and tells the user what a slow one waits for.

import { type Clock, systemClock } from '../../../broker/runtime/clock.ts'
import type { StoreReports } from '../../../protocol/calls/store.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { ageText } from '../quantities.ts'
import type { Remote } from '../requests/remote.ts'
import { storeJob, type Watch } from './jobs.ts'

const FIRST_NOTE_MS = 10_000
const NOTE_EVERY_MS = 60_000

interface BackupOptions {
  readonly isFull: boolean
  readonly timeoutMs?: number | undefined
  readonly clock?: Pick<Clock, 'monotonicMs'>
}

export function takeSnapshot(
  remote: Remote,
  { isFull, timeoutMs = Number.POSITIVE_INFINITY, clock = systemClock }: BackupOptions,
  watch: Watch
): Promise<StoreReports['backup']> {
  const beganMs = clock.monotonicMs()
  let noteAtMs = FIRST_NOTE_MS
  const onProgress = (waitsFor: string): void => {
    // A job that has just begun names nothing.
    const text = `waiting for ${waitsFor || 'the brokers'}`
    const waitedMs = clock.monotonicMs() - beganMs
    const late = `the snapshot is not complete after ${ageText(waitedMs)}, and is ${text}`
    if (waitedMs >= timeoutMs) throw new MoldauError('ERR_REQUEST_FAILED', late)
    watch.onProgress?.(text)
    if (waitedMs < noteAtMs) return
    noteAtMs = waitedMs + NOTE_EVERY_MS
    watch.onWait?.(late)
  }
  return storeJob(remote, { action: 'backup', isFull }, { ...watch, onProgress })
}
