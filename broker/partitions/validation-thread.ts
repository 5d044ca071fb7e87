// The thread that validates large compressed batches. The thread starts on first use and ends after some idle time. It
// validates one batch at a time, so that only one decompressed batch is in memory.

import { latestMs } from '../../storage/files/storage-clock.ts'
import type { LogConfig } from '../../storage/log/segments/config.ts'
import { type Refusal, type ValidBatch, validateClientBatch } from '../../storage/log/write/validate.ts'
import type { Clock } from '../runtime/clock.ts'
import { JobThread, NoResult } from '../runtime/job-thread.ts'
import type { ToValidate, Validated } from './validation-worker.ts'

const IDLE_MS = 10_000
const PROGRAM = new URL('./validation-worker.js', import.meta.url)

/** The brokers of one process share it. It uses the clock of the one that has started it. */
let thread: JobThread<ToValidate, Validated> | null = null

/** Validates a batch in the thread, or here if the thread cannot start or has failed. `records` should have an
 *  ArrayBuffer of its own, because the whole ArrayBuffer is copied to the thread. The bytes must not change before the
 *  promise resolves. */
export async function validateInThread(
  records: Buffer,
  config: LogConfig,
  clock: Clock
): Promise<ValidBatch | Refusal> {
  if (!thread?.isRunning)
    thread = new JobThread({ program: PROGRAM, inheritsFlags: true, clock, idleMs: IDLE_MS, stuckMs: Infinity })
  const nowMs = validationMs(config, clock)
  const validated = await thread.run({ records, config, nowMs })
  if (validated instanceof NoResult) return validateClientBatch(records, config, nowMs)
  return validated.kind === 'refused' ? validated : { ...validated, batch: asBuffer(validated.batch) }
}

/** The time against which a batch is validated. Where it only limits how far timestamps lie ahead, a clock that may be
 *  behind must not refuse them: producers do not repeat such a batch. */
export function validationMs(config: LogConfig, clock: Clock): number {
  const isOnlyUpperLimit =
    config.messageTimestampType === 'CreateTime' && config.messageTimestampBeforeMaxMs === Infinity
  return isOnlyUpperLimit ? latestMs(clock) : clock.nowMs()
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
