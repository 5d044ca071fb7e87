// The program of validation-thread.ts.

import { parentPort } from 'node:worker_threads'
import { BATCH_HEADER_BYTES, type Codec } from '../../protocol/records/batch.ts'
import { withCodec } from '../../protocol/records/builder.ts'
import { isBadBatch } from '../../protocol/records/records.ts'
import type { LogConfig } from '../../storage/log/segments/config.ts'
import { type Refusal, type ValidBatch, validateClientBatch } from '../../storage/log/write/validate.ts'

export type Job =
  | { readonly kind: 'validate'; readonly records: Uint8Array; readonly config: LogConfig; readonly nowMs: number }
  | { readonly kind: 'codec'; readonly records: Uint8Array; readonly codec: Codec }

/** A valid batch of which only the header may have changed, so that its records need not be copied back. */
interface ValidHeader {
  readonly kind: 'header'
  readonly header: Uint8Array
  readonly logAppendTimeMs: number
}

/** Sent in the order of the jobs. Buffers arrive as plain Uint8Arrays. */
export interface Results {
  readonly validate: Refusal | ValidBatch | ValidHeader
  /** Null if the batch is damaged. */
  readonly codec: Uint8Array | null
}

function validate(records: Buffer, config: LogConfig, nowMs: number): Results['validate'] {
  const valid = validateClientBatch(records, config, nowMs)
  if (valid.kind === 'refused' || valid.batch.buffer !== records.buffer) return valid
  const header = new Uint8Array(records.subarray(0, BATCH_HEADER_BYTES))
  return { kind: 'header', header, logAppendTimeMs: valid.logAppendTimeMs }
}

function changeCodec(batch: Buffer, codec: Codec): Results['codec'] {
  try {
    return withCodec(batch, codec)
  } catch (error) {
    if (isBadBatch(error)) return null
    throw error
  }
}

parentPort?.on('message', (job: Job) => {
  const records = Buffer.from(job.records.buffer, job.records.byteOffset, job.records.byteLength)
  if (job.kind === 'validate') parentPort?.postMessage(validate(records, job.config, job.nowMs))
  else {
    const batch = changeCodec(records, job.codec)
    const ownsMemory = batch !== null && batch.length === batch.buffer.byteLength
    parentPort?.postMessage(batch, ownsMemory ? [batch.buffer as ArrayBuffer] : [])
  }
})
