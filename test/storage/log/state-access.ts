// What tests outside of test/storage/ do to a log beyond the methods of Log. They may not use its state themselves.
import type { TimestampMs } from '../../../protocol/types.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import type { Log, LogOptions } from '../../../storage/log/log.ts'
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

/** Makes the next reads use the files. */
export function clearTail(log: Log | undefined): void {
  log?.state.tail.clear()
}

export function onReadFailure(log: Log, listener: () => void): void {
  log.state.options = { ...log.state.options, onReadFailure: listener }
}

export function forgetProducers(log: Log): void {
  log.state.producers.clear()
}

export function optionsOf(log: Log): LogOptions {
  return log.state.options
}
