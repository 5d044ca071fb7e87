// The thread that validates large compressed batches, and decompresses and compresses them for the cleaner. It starts on
// first use and ends after some idle time. It takes one batch at a time, so that only one decompressed batch is in memory.

import { type Codec, sizeInBytes } from '../../protocol/records/batch.ts'
import { withCodec } from '../../protocol/records/builder.ts'
import { Limiter } from '../../storage/files/limiter.ts'
import { latestMs } from '../../storage/files/storage-clock.ts'
import type { LogConfig } from '../../storage/log/segments/config.ts'
import { type Refusal, type ValidBatch, validateClientBatch } from '../../storage/log/write/validate.ts'
import type { Clock } from '../runtime/clock.ts'
import { JobThread, NoResult } from '../runtime/job-thread.ts'
import { threadProgram } from '../runtime/thread.ts'
import type { Job, Results } from './validation-worker.ts'

const IDLE_MS = 10_000
const PROGRAM = threadProgram('validation-worker', import.meta.url)

/** The brokers of one process share it. It uses the clock of the one that has started it. */
let thread: JobThread<Job, unknown> | null = null
/** The thread gets a copy of each batch, and cannot drop one. So only one waits there, which keeps the thread busy. */
const slots = new Limiter(2)

/** Validates a batch in the thread, or here if the thread cannot start or has failed. Resolves with null if the batch is
 *  not wanted when its turn comes. `records` should have an ArrayBuffer of its own, because the whole ArrayBuffer is
 *  copied to the thread. The bytes must not change before the promise resolves. */
export function validateInThread(
  records: Buffer,
  config: LogConfig,
  clock: Clock,
  isWanted: () => boolean
): Promise<ValidBatch | Refusal | null> {
  return slots.run(async () => {
    if (!isWanted()) return null
    const nowMs = validationMs(config, clock)
    const validated = await run({ kind: 'validate', records, config, nowMs }, clock)
    if (validated instanceof NoResult) return validateClientBatch(records, config, nowMs)
    if (validated.kind === 'refused') return validated
    if (validated.kind === 'valid') return { ...validated, batch: asBuffer(validated.batch) }
    records.set(validated.header)
    const batch = records.subarray(0, sizeInBytes(records, 0))
    return { kind: 'valid', batch, logAppendTimeMs: validated.logAppendTimeMs }
  })
}

/** `withCodec` for the cleaner. After a failure it runs here, so that the caller gets the error. */
export async function withCodecInThread(batch: Buffer, codec: Codec, clock: Clock): Promise<Buffer> {
  const result = await run({ kind: 'codec', records: batch, codec }, clock)
  return result instanceof Uint8Array ? asBuffer(result) : withCodec(batch, codec)
}

function run<J extends Job>(job: J, clock: Clock): Promise<Results[J['kind']] | NoResult> {
  if (!thread?.isRunning)
    thread = new JobThread({ program: PROGRAM, inheritsFlags: true, clock, idleMs: IDLE_MS, stuckMs: Infinity })
  return thread.run(job) as Promise<Results[J['kind']] | NoResult>
}

/** The time against which a batch is validated. Where it only limits how far timestamps lie ahead, a clock that may be
 *  behind must not refuse them: producers do not repeat such a batch. */
export function validationMs(config: LogConfig, clock: Clock): number {
  const isOnlyUpperLimit =
    config.messageTimestampType === 'CreateTime' && config.messageTimestampBeforeMaxMs === Infinity
  return isOnlyUpperLimit ? latestMs(clock) : clock.nowMs()
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
