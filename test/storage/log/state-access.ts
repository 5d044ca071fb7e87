// What tests outside of test/storage/ do to a log beyond the methods of Log. They may not use its state themselves.
import type { TimestampMs } from '../../../protocol/types.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import type { Log } from '../../../storage/log/log.ts'
import { roll } from '../../../storage/log/segment-life.ts'

export function rollSegment(log: Log, nowMs: TimestampMs): void {
  roll(log.state, nowMs)
}

export async function takeCheckpoint(log: Log): Promise<void> {
  await checkpoint(log.state)
}

/** Makes every later attempt to read a span fail, as if too many files were pinned. */
export function refuseSpans(log: Log): void {
  Object.defineProperty(log.state.options.openFiles, 'hasPinsToSpare', { value: false })
}
